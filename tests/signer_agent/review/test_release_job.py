# SPDX-License-Identifier: Apache-2.0
"""What signers hear of the job that will publish a release: its requester alone vouches for it."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from quorumseal.artifacts.contents.change import Weight
from quorumseal.evidence.pipeline_job import JOB_FILE, PipelineJob, write_pipeline_job
from quorumseal.evidence.report import EvidenceFile, EvidenceReport, Topic
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.value import replace
from signer_agent.review.release_job import compare_job, describe_jobs
from tests.stage.examined_product import CHECKING, Product, npm_package
from tests.stage.organisation import Organisation
from tests.stage.table import for_each_row

ACME = Organisation()
JOB = PipelineJob(
    repository="github.com/axios/axios",
    commit="1" * 40,
    workflow=".github/workflows/release.yml",
    workflow_digest=digest_of(b"on: push"),
    environment="release",
)
OLDER = replace(JOB, commit="0" * 40)


@for_each_row(
    "job, before, last, weight, text",
    [
        (JOB, [], "", Weight.QUESTION, "This job will publish it, says ci"),
        (
            JOB,
            [],
            "0.9",
            Weight.QUESTION,
            "This job will publish it, says ci, and nothing shows what published 0.9",
        ),
        (JOB, [OLDER], "0.9", Weight.RECORD, "The workflow that publishes it is that of 0.9, says ci"),
        (
            replace(JOB, repository="GitHub.com/Axios/axios"),
            [OLDER],
            "0.9",
            Weight.RECORD,
            "is that of 0.9, says ci",
        ),
        *(
            (replace(JOB, **{name: text}), [OLDER], "0.9", Weight.QUESTION, "changed since 0.9, says ci")
            for name, text in (
                ("repository", "github.com/axios/fork"),
                ("workflow", "release.yml"),
                ("workflow_digest", digest_of(b"on: fork")),
            )
        ),
    ],
)
def test_a_job_with_a_workflow_that_did_not_publish_the_last_release_is_a_question(
    job: PipelineJob, before: list[PipelineJob], last: str, weight: Weight, text: str
) -> None:
    found = compare_job(job, before, requester="ci", last=last)
    assert (found.weight, found.names[0]) == (weight, f"{job.repository} at {job.commit}")
    assert found.text.endswith(text)


def test_another_job_beside_one_that_cannot_be_read_does_not_stand_in_for_it() -> None:
    decoy = EvidenceReport(topic=Topic.JOB, text="", job=JOB)
    files = [
        EvidenceFile(digest="", name="notes.json", kind="other", report=decoy),
        EvidenceFile(digest="", name=JOB_FILE, kind="job", is_missing=True),
    ]
    review: Any = SimpleNamespace(
        request=ACME.sign_request(),
        ceremony=SimpleNamespace(policy=SimpleNamespace(source_of=lambda _: None)),
        evidence=files,
    )
    agent: Any = None
    unread, other = describe_jobs(agent, review, None)
    assert (unread.weight, unread.names) == (Weight.QUESTION, (JOB_FILE,))
    assert "can't be read here" in unread.text
    assert other.names[0] == f"{JOB.repository} at {JOB.commit}"


@pytest.mark.slow
def test_a_review_compares_the_job_with_the_last_release_and_with_the_policy(tmp_path: Path) -> None:
    organisation = replace(CHECKING, sources={"axios": f"{JOB.repository}@refs/tags/v*"}, role_checks={})
    product = Product(tmp_path, organisation)
    product.release("0.9", npm_package("0.9"), job=write_pipeline_job(OLDER))
    fork = replace(JOB, repository="github.com/axios/fork")
    for version, job, told in (
        ("1.0", JOB, ["is that of 0.9"]),
        ("1.1", fork, ["changed since 0.9", "The policy names github.com/axios/axios"]),
    ):
        ceremony = product.open(version, npm_package(version), job=write_pipeline_job(job))
        comparison = product.review("alice", ceremony).comparison
        assert comparison is not None
        changes = [each for each in comparison.changes if any(job.repository in name for name in each.names)]
        assert len(changes) == len(told)
        assert all(text in change.text for change, text in zip(changes, told, strict=True))
