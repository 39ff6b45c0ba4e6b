# SPDX-License-Identifier: Apache-2.0
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

import pytest

from quorumseal.kernel.files import File
from quorumseal.kernel.verifier import Question, verify
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.cases import Ending
from quorumseal.rules.standing import Condition
from quorumseal.value import replace
from quorumseal_addons.forges.answer import (
    AnswerKind,
    JobRelease,
    SeenRequest,
    answer_job,
    find_requester,
    read_version,
)
from quorumseal_addons.forges.held_job import HeldJob, RejectedError
from quorumseal_addons.forges.pipeline_job import PipelineJob
from tests.stage.documents import ARTIFACT, START, subject
from tests.stage.office import POLICY, Office
from tests.stage.table import for_each_row

OFFICE = Office()
ASKED = OFFICE.release()
QUESTION = Question(files=(File(path=ARTIFACT, sha256=subject().digest.sha256),))
PROOF = verify(OFFICE.bundle(ASKED), OFFICE.trust, QUESTION, status=None, at=OFFICE.now)
RELEASE = JobRelease(
    product="widget", version="1.0", artifacts=frozenset({subject()}), job=b"job", started_at=START
)
WORM, EARLIER = (subject(content=b"worm"),), START - timedelta(hours=1)
OWN = OFFICE.draft("ci", on_behalf_of="rita")
OWN_WORM = OFFICE.draft("ci", on_behalf_of="rita", artifacts=WORM)
GLASS, GLASS_WORM = OFFICE.draft(action="break-glass"), OFFICE.draft(action="break-glass", artifacts=WORM)
REQUEST, HOLD, RUN, REJECT = AnswerKind


def seen(**fields: Any) -> SeenRequest:
    return SeenRequest(**{"request": ASKED, "job": b"job", **fields})


def committed(condition: Condition = Condition.GOOD, **fields: Any) -> SeenRequest:
    return seen(ending=Ending.COMMITTED, ended_at=START, condition=condition, **fields)


def ended(ending: Ending, **fields: Any) -> SeenRequest:
    return seen(**{"ending": ending, "ended_at": START, **fields})


@for_each_row(
    "requests, kind, says",
    [
        ([], REQUEST, ""),
        ([committed(proof=PROOF)], RUN, "engineering: alice; security: carol"),
        ([ended(Ending.REJECTED), committed(proof=PROOF)], RUN, "is approved"),
        ([committed(Condition.REVOKED), committed(Condition.HELD), committed(proof=PROOF)], RUN, ""),
        ([seen(awaits={"security": ("carol",)}, proof=PROOF)], HOLD, "security: carol"),
        # a coordinator that lies, or is silent
        ([committed()], HOLD, "no bundle proves it"),
        ([committed(request=OWN, proof=PROOF)], HOLD, "another request's"),
        ([committed(job=None, proof=PROOF)], HOLD, "for which job"),
        ([committed(Condition.AWAITS_WITNESS)], HOLD, "witness"),
        # the version is taken
        ([committed(job=b"moved", proof=PROOF)], REJECT, "another commit"),
        ([committed(job=b"", proof=PROOF)], REJECT, "another commit"),
        ([committed(request=OWN_WORM, job=None)], REJECT, "other files"),
        ([committed(Condition.PROVISIONAL, request=GLASS_WORM)], REJECT, "other files"),
        # it counts no more, or not fully
        ([committed(Condition.PROVISIONAL, request=GLASS)], REQUEST, ""),
        ([committed(Condition.HELD, proof=PROOF)], HOLD, "is held"),
        ([committed(Condition.REVOKED, proof=PROOF)], REJECT, "is revoked"),
        ([committed(Condition.REVOKED), seen()], HOLD, "waits for its quorum"),
        ([committed(Condition.REVOKED_KEY, proof=PROOF)], REQUEST, ""),
        ([committed(Condition.UNWITNESSED)], REQUEST, ""),
        # people decided against it, or not at all
        ([ended(Ending.REJECTED, rejected_by=("carol",))], REJECT, "rejected by carol"),
        ([ended(Ending.EXPIRED)], REJECT, "not approved in time"),
        ([ended(Ending.CANCELLED)], REJECT, "cancelled"),
        ([ended(Ending.VOID)], REQUEST, ""),
        ([ended(Ending.REJECTED, ended_at=EARLIER)], REQUEST, ""),
        ([ended(Ending.REJECTED), seen()], HOLD, "waits for its quorum"),
        # the files or the commit changed while the request was open
        ([seen(request=OWN_WORM)], REJECT, "replaced"),
        ([seen(request=replace(OWN_WORM, signed_at=EARLIER))], REQUEST, ""),
        ([seen(request=OWN, job=b"moved")], REQUEST, ""),
        ([seen(request=OFFICE.draft(artifacts=WORM))], REQUEST, ""),
    ],
)
def test_a_job_is_released_only_by_proof_for_its_own_files_and_commit(
    requests: Sequence[SeenRequest], kind: AnswerKind, says: str
) -> None:
    answer = answer_job(RELEASE, requests, gate="ci")
    assert (answer.kind, says in answer.text) == (kind, True), answer.text


def test_a_new_request_replaces_the_gates_own_and_no_other() -> None:
    requests = [seen(request=OWN, job=b"moved"), seen(job=b"moved")]
    assert answer_job(RELEASE, requests, gate="ci").supersedes == OWN.digest != ""


HELD = HeldJob(
    key="4711/1",
    tag="v1.0",
    account="Alice-at-Acme",
    title="Fix signing in",
    started_at=START,
    runs=PipelineJob(
        repository="github.com/acme/widget",
        commit="1f0c",
        workflow=".github/workflows/release.yml",
        workflow_digest=digest_of(b"on: push"),
        environment="release",
    ),
)


@for_each_row("tag", ["", "1.0", "main", "v", "vnext", "v1.0/../2", "v1.0 ", "release-v1.0"])
def test_only_a_pushed_tag_with_a_version_is_released(tag: str) -> None:
    assert read_version(HELD) == "1.0"
    with pytest.raises(RejectedError):
        read_version(replace(HELD, tag=tag))


@for_each_row(
    "account, people",
    [
        ("mallory", {"Alice-at-Acme": "alice"}),
        ("", {"Alice-at-Acme": "alice"}),
        ("Alice-at-Acme", {"Alice-at-Acme": "alicia"}),
        ("Alice-at-Acme", {"Alice-at-Acme": "ci"}),
    ],
)
def test_an_account_has_to_belong_to_a_person_of_the_policy(account: str, people: dict[str, str]) -> None:
    assert find_requester(HELD, {"alice-at-acme": "alice"}, POLICY) == "alice"  # GitHub ignores case
    with pytest.raises(RejectedError):
        find_requester(replace(HELD, account=account), people, POLICY)
