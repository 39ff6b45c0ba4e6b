# SPDX-License-Identifier: Apache-2.0
"""What a release job will run: people approve it with the files that the job publishes."""

from typing import Final

from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.objects import Digest, JsonObject

FORMAT: Final = "quorumseal-pipeline-job-1"
JOB_FILE: Final = "job.json"
"""The evidence of this name counts, and no other: people could overlook that."""


class PipelineJob(JsonObject):
    """The code of a job that a forge holds."""

    repository: str
    """With its forge, such as ``github.com/acme/widget``."""
    commit: str
    workflow: str
    """The file that defines the job, such as ``.github/workflows/release.yml``."""
    workflow_digest: Digest
    """Of that file's bytes at that commit."""
    environment: str


def write_pipeline_job(job: PipelineJob) -> bytes:
    """The same job always gives the same bytes."""
    return canonical_json({"format": FORMAT, **job.to_json()})
