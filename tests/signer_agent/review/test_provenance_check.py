# SPDX-License-Identifier: Apache-2.0
from pathlib import Path
from unittest.mock import patch

import pytest

from quorumseal.evidence.pipeline_job import PipelineJob
from quorumseal.evidence.provenance import verify_provenance
from quorumseal.evidence.report import EvidenceFile, EvidenceReport, Topic
from quorumseal.rules.statements.statements import CheckOutcome
from quorumseal.value import replace
from signer_agent.review import evidence_reports
from signer_agent.review.evidence_reports import FetchedEvidence, judge_provenance
from tests.stage.table import for_each_row

DATA = (Path(__file__).parents[2] / "quorumseal/evidence/attestations/github.json").read_bytes()
BUILT = frozenset({"sha256:49a3aa6075e0f49f82843e74b5baa614ad2a588e6675612bf108a0a008c5ac25"})
REPOSITORY = "github.com/malancas/attest-demo"
COMMIT = "95baf27389e83e6a5c48f42e190d48d7abcea19e"
SOURCE = f"{REPOSITORY}@refs/heads/main"


def attestation(data: bytes = DATA, *, signed: bool = True) -> FetchedEvidence:
    report = EvidenceReport(digest="d", topic=Topic.PROVENANCE, text="", is_signed=signed)
    return FetchedEvidence(file=EvidenceFile(digest="d", name="a", kind="other", report=report), data=data)


@pytest.mark.slow  # it loads Sigstore's library
@for_each_row(
    "artifacts, source, outcome, text",
    [
        ({"a": BUILT}, SOURCE, CheckOutcome.PASS, f"built from {REPOSITORY} at branch main (95baf273)"),
        (
            {"a": BUILT},
            "github.com/acme/widget",
            CheckOutcome.FAIL,
            "the policy names github.com/acme/widget",
        ),
        ({"a": BUILT}, REPOSITORY, CheckOutcome.FAIL, "built from branch main"),
        ({"a": BUILT}, None, CheckOutcome.UNKNOWN, "the policy names no source"),
        ({"a": BUILT, "b": {"sha256:b"}}, SOURCE, CheckOutcome.UNKNOWN, "nothing shows who built b"),
    ],
)
def test_provenance_passes_only_if_the_policys_repository_built_every_artifact(
    artifacts: dict[str, frozenset[str]], source: str | None, outcome: CheckOutcome, text: str
) -> None:
    result = judge_provenance([attestation()], artifacts, source, version="1.0")
    assert result is not None
    assert result.outcome is outcome
    assert text in result.text


def test_provenance_that_takes_too_long_to_verify_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(evidence_reports, "MAX_PROVENANCE_SECONDS", -1)
    result = judge_provenance([attestation()], {"a": BUILT}, SOURCE, version="1.0")
    assert result is not None
    assert (result.outcome, result.text) == (
        CheckOutcome.UNKNOWN,
        "verifying all provenance takes too much time",
    )


def test_provenance_that_no_build_signed_is_none() -> None:
    assert judge_provenance([attestation(signed=False)], {"a": BUILT}, SOURCE, version="1.0") is None
    assert judge_provenance([], {"a": BUILT}, SOURCE, version="1.0") is None


@pytest.mark.slow
@for_each_row(
    "ref, commit, text",
    [
        ("refs/tags/v1.0", COMMIT, "built from github.com"),
        ("refs/tags/widget@1.0", COMMIT, "built from github.com"),
        ("refs/heads/main", COMMIT, "built from github.com"),
        ("refs/tags/v0.9", COMMIT, "this is version 1.0"),
        ("refs/tags/v11.0", COMMIT, "this is version 1.0"),
        ("refs/tags/v2.1.0", COMMIT, "this is version 1.0"),
        ("refs/tags/v1.0-rc1", COMMIT, "this is version 1.0"),
        ("refs/tags/v1.0", "b" * 40, "the job that publishes it runs bbbbbbbb"),
    ],
)
def test_provenance_passes_only_for_this_version_and_the_commit_of_its_job(
    ref: str, commit: str, text: str
) -> None:
    (build,) = verify_provenance(DATA, BUILT, SOURCE)
    job = PipelineJob(repository=REPOSITORY, commit=commit, workflow="w", workflow_digest="", environment="e")
    report = EvidenceReport(topic=Topic.JOB, text="", job=job)
    named = FetchedEvidence(file=EvidenceFile(digest="j", name="job.json", kind="job", report=report))
    with patch.object(evidence_reports, "verify_provenance", return_value=(replace(build, ref=ref),)):
        result = judge_provenance([attestation(), named], {"a": BUILT}, SOURCE, version="1.0")
    assert result is not None
    assert text in result.text
    assert result.outcome is (CheckOutcome.PASS if text.startswith("built") else CheckOutcome.FAIL)
