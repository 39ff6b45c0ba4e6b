# SPDX-License-Identifier: Apache-2.0
"""What a run has built, as a release that a quorum can approve."""

from pathlib import Path
from typing import Final

from quorumseal.artifacts.digests import hash_files
from quorumseal.evidence.pipeline_job import FORMAT, JOB_FILE, write_pipeline_job
from quorumseal.evidence.report import list_jobs
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import FileError
from quorumseal.rules.statements.statements import Subject
from quorumseal.terminal.foreign_text import MAX_FOREIGN_CHARS, quoted
from signer_agent.gate.answer import JobRelease
from signer_agent.gate.held_job import BuiltFiles, GuardedJob, HeldJob, RejectedError
from signer_agent.releases.attached_files import AttachedFile, find_repository_indexes, read_attached_files
from signer_agent.releases.request import fetch_images

IMAGES_FILE: Final = "images.txt"
_MAX_IMAGES_BYTES: Final = 64 << 10
_MAX_IMAGES_SECONDS: Final = 120.0
"""For all images together: the build chose their registries."""


def read_release(guarded: GuardedJob, held: HeldJob, files: BuiltFiles, version: str) -> JobRelease:
    """Return what a held job would publish."""
    subjects = {Subject(name=name, digest=found) for name, found in hash_files(files.artifacts).items()}
    return JobRelease(
        product=guarded.product,
        version=version,
        subjects=frozenset(subjects | _find_images(files)),
        job=digest_of(write_pipeline_job(held.runs)),
        started_at=held.started_at,
        why=_write_why(held),
        is_reversible=guarded.is_reversible,
    )


def _write_why(held: HeldJob) -> str:
    """Return what approvers read of a job; the last line has the words of the commit's author, and no others.

    Screens make them safe to show.  So only what no request takes is replaced here.
    """
    says = f"{held.account} started the pipeline of {held.tag}. Its commit says:"
    title = "".join(each if each.isprintable() else "\ufffd" for each in held.title[:MAX_FOREIGN_CHARS])
    return f"{says}\n{title}"


def collect_evidence(held: HeldJob, files: BuiltFiles, folder: Path) -> tuple[AttachedFile, ...]:
    """Write the description of a job into its folder, and return it with the build's reports."""
    data = write_pipeline_job(held.runs)
    (folder / JOB_FILE).write_bytes(data)
    try:
        indexes = find_repository_indexes(files.artifacts.values())
        attached = read_attached_files([folder / JOB_FILE, *files.evidence, *indexes])
    except FileError as reason:
        raise RejectedError(f"The evidence of this run can't be attached: {reason}.") from None
    jobs = list_jobs(each.says for each in attached if each.says)
    if any(job != held.runs for job in jobs) or any(
        FORMAT.encode() in each.data and (each.data, each.evidence.name) != (data, JOB_FILE)
        for each in attached
    ):
        # An approval would count for that other job, too.
        raise RejectedError("The evidence of this run describes another job.")
    return attached


def _find_images(files: BuiltFiles) -> set[Subject]:
    """Return the images that a build names in ``images.txt``, one to a line and each with its digest."""
    if IMAGES_FILE not in files.artifacts:
        return set()
    if files.artifacts[IMAGES_FILE].stat().st_size > _MAX_IMAGES_BYTES:
        raise RejectedError(f"{IMAGES_FILE} has more than {_MAX_IMAGES_BYTES >> 10} KiB.")
    lines = files.artifacts[IMAGES_FILE].read_text(errors="replace").split()
    if wrong := next((line for line in lines if "@sha256:" not in line), ""):
        raise RejectedError(f"{IMAGES_FILE} names {quoted(wrong)} without its digest: its tag can move.")
    return {
        subject for image in fetch_images(lines, seconds=_MAX_IMAGES_SECONDS) for subject in image.subjects
    }
