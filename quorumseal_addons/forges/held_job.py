# SPDX-License-Identifier: Apache-2.0
"""A job that a forge holds until the gate answers, and what the gate asks of each forge."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from enum import StrEnum, unique
from pathlib import Path
from typing import Final, Protocol

from quorumseal.value import Value, field
from quorumseal_addons.forges.pipeline_job import PipelineJob

MAX_ARCHIVE_BYTES: Final = 2 << 30
"""Of the built files: packed, and once more unpacked."""


class GuardedJob(Value):
    """A job that the gate guards: a table ``[[gate.jobs]]`` in ``agent.toml``."""

    product: str
    """The product that the job publishes, as the policy names it."""
    repository: str
    """With its forge, such as ``github.com/acme/widget``."""
    workflow: str
    """The only file whose jobs are released, such as ``.github/workflows/release.yml``."""
    environment: str = "release"
    is_reversible: bool = False
    """Whether a break-glass may pass: what npm or PyPI has got stays there."""


class HeldJob(Value):
    """A job that waits for the gate's answer, as its forge describes it."""

    key: str
    """Names this attempt of the run, such as ``4711/1``: a run that is started anew is another held job."""
    tag: str
    """The tag that was pushed, such as ``v1.0``; empty if something else started the run."""
    account: str
    """Who started this attempt of the run, by their name at the forge."""
    title: str
    """The first line that the commit's author wrote about it."""
    started_at: datetime
    """When this attempt began: a rejection of an earlier attempt does not end it."""
    runs: PipelineJob
    """The code that the job will run."""


class HeldJobs(Value):
    """The jobs that wait now for the gate."""

    jobs: Sequence[HeldJob]
    listed_count: int
    """How many jobs the forge has listed, also those that wait for something else."""


@unique
class Protection(StrEnum):
    """Whether the jobs of an environment wait for the gate, as far as its forge shows it."""

    GUARDING = "guarding"
    UNGUARDED = "unguarded"
    UNSURE = "unsure"


class SeenProtection(Value, kw_only=False):
    """What the gate saw of an environment, with what its operator should do."""

    protection: Protection
    text: str = ""


class BuiltFiles(Value):
    """The files that the run has built, fetched once and kept below one folder."""

    version: str
    """Changes with each upload, such as the forge's id and digest of the archive."""
    artifacts: Mapping[str, Path]
    """What the job will publish, by name; ``images.txt`` among them names its images."""
    evidence: Mapping[str, Path] = field(default_factory=dict)
    """Its test reports and scans, by name."""


class HeldError(Exception):
    """The job stays held, and the gate looks again: nothing is proved in either direction."""

    def __init__(self, text: str, *, pause_seconds: float = 0, note: str = "") -> None:
        super().__init__(text)
        self.pause_seconds = pause_seconds
        """How long the forge wants to be left alone, if it said so."""
        self.note = note
        """What people at the forge must read, whatever they were told before."""


class RejectedError(Exception):
    """The job is rejected: no decision of people could release it as it is."""


class Forge(Protocol):
    """What the gate asks of GitHub or GitLab, from several threads.  Each call may raise a ``HeldError``."""

    def fetch_protection(self, guarded: GuardedJob) -> SeenProtection:
        """Return whether the environment holds its jobs for the gate."""

    def find_held_jobs(self, guarded: GuardedJob) -> HeldJobs:
        """Return the jobs that wait now, of this repository, workflow and environment alone."""

    def fetch_files(self, guarded: GuardedJob, held: HeldJob, folder: Path) -> BuiltFiles:
        """Fetch what the run has built; no name in an archive is a path outside the folder."""

    def is_unchanged(self, guarded: GuardedJob, held: HeldJob, files: BuiltFiles) -> bool:
        """Whether this attempt still waits, for the same commit and the same files."""

    def explain(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        """Tell the people who look at the job why it waits.  This may get lost."""

    def release(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        """Let the job run."""

    def reject(self, guarded: GuardedJob, held: HeldJob, text: str) -> None:
        """End the job: people have decided against it, or it can't be released as it is."""
