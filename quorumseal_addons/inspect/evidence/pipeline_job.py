# SPDX-License-Identifier: Apache-2.0
"""Reads ``job.json``, in which a gate says what a release job will run."""

import re
from typing import Final

from quorumseal.value import Value
from quorumseal_addons.inspect.evidence.document import JsonPart, UnreadableEvidenceError, find_digest

FORMAT: Final = "quorumseal-pipeline-job-"
"""How the value of ``format`` begins, by which the file is known as evidence."""
JOB_FILE: Final = "job.json"
_COMMIT: Final = re.compile("[0-9a-f]{40}|[0-9a-f]{64}")


class ClaimedJob(Value):
    """The code of a job that a forge holds."""

    repository: str
    """With its forge, such as ``github.com/acme/widget``."""
    commit: str
    workflow: str
    """The file that defines the job, such as ``.github/workflows/release.yml``."""
    workflow_digest: str
    """Of that file's bytes at that commit."""
    environment: str


def read_pipeline_job(document: JsonPart) -> ClaimedJob:
    """Read what a requester says about a job: only a gate knows whether the job that it holds is this one."""
    fields = {name: document.text(name) for name in ClaimedJob.__fields__}
    if missing := [name for name, text in fields.items() if not text]:
        raise UnreadableEvidenceError(f"it names no {missing[0]}")
    job = ClaimedJob(**fields)
    if not _COMMIT.fullmatch(job.commit) or not find_digest(job.workflow_digest):
        raise UnreadableEvidenceError("its commit or workflow_digest is none")
    return job
