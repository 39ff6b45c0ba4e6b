# SPDX-License-Identifier: Apache-2.0
"""Tests for which requests and decisions the coordinator accepts."""

from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel import signers
from quorumseal.kernel.statements import Statement
from quorumseal.replay import policy_lookup
from quorumseal.replay.statement_checks import find_decided_request
from quorumseal.rules import admission
from quorumseal.rules.admission import check_admissible
from quorumseal.statements.notes import Evidence, RequestNotes
from tests.harness.documents import (
    DAY,
    MINUTE,
    START,
    approval,
    names,
    need,
    rejection,
    revoked_keys,
    rule,
    sign,
    signer,
    subject,
)
from tests.harness.in_memory_org import POLICY, QUORUM, ROLES, InMemoryOrg
from tests.harness.keys import key
from tests.kernel.results import FOREIGN, MALFORMED, OK, SKEW, TICK, answer
from tests.rules.submission_helpers import approves, asks, attempt, org_releasing, rejects, sends

SCAN = Evidence(name="scan.json", attachment=FOREIGN)
TWO_AND_A_SCAN = (need("engineering", 2), need("security", 1, "scan"))


def notes(**changes: Any) -> dict[str, Any]:
    return {"notes": RequestNotes(**{"deadline": START + DAY, **changes}).to_json()}


def files(count: int) -> dict[str, Any]:
    return {"artifacts": tuple(subject(f"{number}/{'x' * 200}") for number in range(count))}


@pytest.mark.parametrize(
    ("by", "changes", "expected"),
    [
        ("rita", {"notes": None, "signed_at": START + SKEW}, OK),
        ("ci", {"on_behalf_of": "rita"}, OK),
        ("ci", {}, "request.invalid"),
        ("bob/phone", {}, "statement.passkey"),
        ("rita", {"signed_at": START + SKEW + TICK}, "statement.time"),
        ("rita", {"product": "gizmo"}, "request.no_rule"),
        ("rita", {"waivers": names("scan")}, "request.not_allowed waiver"),
        ("rita", {"lifts": frozenset({FOREIGN})}, "request.mismatch lifts"),
        ("rita", {"notes": {"deadline": "soon"}}, "statement.unreadable"),
        ("rita", {"notes": notes()["notes"] | {"unknown": 1}}, "statement.unreadable"),
        ("rita", notes(deadline=START), "request.expired"),
        ("rita", {"signed_at": START - DAY, "expires": START}, "request.expired"),
        ("rita", {"action": "break-glass", "signed_at": START - 3 * DAY}, "request.expired"),
        ("rita", notes(deadline=START + 8 * DAY), "request.deadline"),
        (
            "rita",
            notes(evidence=tuple(replace(SCAN, name=str(number)) for number in range(33))),
            "request.too_large evidence",
        ),
        ("rita", notes(evidence=(SCAN, SCAN)), "request.file_name duplicate"),
        ("rita", {"artifacts": (subject("a;b"),)}, "request.file_name character"),
        ("rita", files(1000), "statement.too_large"),
        ("rita", files(870), "statement.too_large files"),
    ],
)
def test_a_valid_request_is_admitted_and_each_invalid_one_gets_its_error_code(
    by: str, changes: dict[str, Any], expected: str
) -> None:
    assert asks(InMemoryOrg(), by, **changes) == expected


def test_the_error_for_a_revocation_that_cannot_reach_its_quorum_names_the_release() -> None:
    org = InMemoryOrg()
    org.release()
    for name in "carol", "dan":
        org.block(name, "alice bob")

    with pytest.raises(QuorumsealError) as raised:
        org.submit_request(action="revoke")
    assert raised.value.code == "request.unreachable"
    assert raised.value.facts["release"] == "widget@1.0"


@pytest.mark.parametrize(
    ("rule", "by", "expected"),
    [
        ({"requesters": names("managers")}, "alice", "request.not_allowed"),
        ({"quorum": TWO_AND_A_SCAN}, "alice", "request.unreachable"),
        ({"quorum": TWO_AND_A_SCAN, "requester_counts": True}, "alice", OK),
    ],
)
def test_the_policy_rule_decides_who_may_request_a_release(
    rule: dict[str, Any], by: str, expected: str
) -> None:
    assert asks(org_releasing(**rule), by) == expected


def test_a_request_is_refused_if_its_required_approvals_would_exceed_the_size_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_QUORUM_BYTES", 20_000)
    assert asks(InMemoryOrg(), **files(5)) == OK
    assert asks(InMemoryOrg(), **files(15)) == "request.too_large"


@pytest.mark.slow
@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_a_large_release_can_be_stopped_by_a_much_larger_quorum(action: str) -> None:
    people = [f"person{number}" for number in range(30)]
    rules = (rule("release", QUORUM, "managers"), rule(action, (need("staff", 30),), "managers"))
    org = InMemoryOrg(signers=(*POLICY.signers, *(signer(name, "staff") for name in people)), rules=rules)
    org.release(**files(865))

    stop = org.submit_request(action=action, **files(865), **notes(reason=FOREIGN, ticket="T" * 200))
    org.approve(stop, " ".join(people), "staff")
    assert org.ceremony_state_of(stop).is_committed


def test_a_signers_requests_for_one_version_and_action_have_a_quota(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admission, "MAX_SIGNED_BYTES", 12_000)
    org = InMemoryOrg()
    for version in "1.0-rc", "1.0-RC":  # A veto loads the requests for every spelling of its version.
        org.cancel(org.submit_request(version=version, **files(15)), "rita")

    assert attempt(org, org.submit_request, version="1.0-rc") == "request.quota size"
    assert attempt(org, org.submit_request, "alice", version="1.0-rc") == OK
    assert attempt(org, org.submit_request, action="break-glass", version="1.0-rc") == OK
    assert attempt(org, org.submit_request, version="2.0") == OK


def test_the_requests_of_a_revoked_key_do_not_count_toward_that_quota(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_SIGNED_BYTES", 12_000)
    org = InMemoryOrg()
    for _ in range(2):
        org.cancel(org.submit_request("dan", **files(15)), "dan")
    assert attempt(org, org.submit_request, "dan/spare") == "request.quota size"

    others = tuple(member for member in POLICY.signers if member.name != "dan")
    org.change(signers=(*others, signer("dan/spare", "security")), revoked_keys=revoked_keys("dan"))
    assert attempt(org, org.submit_request, "dan/spare") == OK


def test_a_signers_open_requests_count_toward_that_quota(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admission, "MAX_SIGNED_BYTES", 12_000)
    org = InMemoryOrg()
    first, _ = (org.submit_request(version=version, **files(15)) for version in ("1.0", "2.0"))
    assert attempt(org, org.submit_request, version="3.0") == "request.quota size"

    org.cancel(first, "rita")
    assert attempt(org, org.submit_request, version="3.0") == OK


def test_neither_a_proposed_policy_nor_a_long_key_enters_a_shared_cache() -> None:
    org = InMemoryOrg()
    long_key = replace(key("erin"), public="A" * 2000)
    proposal = org.propose(signers=(*POLICY.signers, replace(signer("erin", "managers"), keys=(long_key,))))

    caches = (policy_lookup.read_policy, signers._load_cached_key)
    before = [cache.cache_info() for cache in caches]
    assert replace(proposal, policy_signatures=()).policy.signers[-1].keys == (long_key,)
    assert signers.load_key(long_key) is None
    assert [cache.cache_info() for cache in caches] == before


def test_an_unsigned_draft_gets_the_same_admission_errors_as_a_signed_statement() -> None:
    org = InMemoryOrg()

    def foresee(draft: Statement, by: str = "rita") -> str:
        return answer(check_admissible, draft, key(by), org.state, org.store, at=org.now)

    assert foresee(org.draft(), "alice") == "key.unlisted"
    assert foresee(org.draft(artifacts=())) == MALFORMED
    assert foresee(org.submit_request()) == "statement.repeated"
    assert (
        foresee(type("Later", (Statement,), {"TYPE": "later"})(signer="rita", signed_at=START))
        == "format.unknown"
    )


def test_a_decision_that_is_already_logged_is_refused_as_repeated() -> None:
    org = InMemoryOrg()
    said = org.submit(approval("alice", org.submit_request(), org.now, ROLES))
    assert (
        answer(check_admissible, said, key("alice"), org.state, org.store, at=org.now) == "statement.repeated"
    )


def test_a_request_under_an_earlier_policy_must_be_signed_again() -> None:
    org = InMemoryOrg()
    draft = org.draft()
    org.change()
    assert sends(org, sign(draft, "rita"), key("rita")) == "statement.policy"


def test_an_expired_policy_refuses_releases_but_allows_revocations() -> None:
    org = InMemoryOrg(expires=START + DAY)
    org.release()
    org.wait(DAY)
    assert asks(org, version="2.0") == "policy.expired"
    assert org.ceremony_state_of(org.release(action="revoke")).is_witnessed


def test_a_requester_has_one_open_request_for_a_version_but_cannot_keep_others_from_requesting_it() -> None:
    org = InMemoryOrg()
    first = org.submit_request()
    assert asks(org, expires=START + 5 * DAY) == "request.open_exists"
    assert asks(org, "bob", artifacts=(subject(content=b"evil"),)) == OK
    assert org.ceremony_state_of(first).ending is None


def test_the_limit_on_open_requests_applies_to_each_key_separately(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(admission, "MAX_OPEN_REQUESTS_PER_KEY", 2)
    org = InMemoryOrg()
    org.release()
    assert [asks(org, "dan", version=version) for version in "234"] == [OK, OK, "request.quota open_requests"]
    assert asks(org, "dan/spare", version="4") == OK
    assert asks(org, version="4") == OK
    assert asks(org, "dan", "hold") == OK


def test_repeatedly_requesting_and_canceling_hits_a_daily_limit_per_requester(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_FAILURES_PER_DAY", 2)
    org = InMemoryOrg()
    for _ in range(2):
        org.reject(org.submit_request(), "rita")
    assert asks(org, version="2") == "request.quota failed_requests"
    assert asks(org, "bob", version="2") == OK
    org.wait(DAY - MINUTE)
    assert asks(org, version="2") == OK


def test_a_requester_who_hit_the_daily_limit_can_request_again_days_later(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_FAILURES_PER_DAY", 1)
    org = InMemoryOrg()
    org.cancel(org.submit_request(), "rita")
    assert asks(org, version="2") == "request.quota failed_requests"

    org.wait(2 * DAY)
    assert asks(org, version="2") == OK


def org_ready_for(action: str) -> InMemoryOrg:
    """Return an organization in which the action can be requested for the versions 3 and 4."""
    org = InMemoryOrg()
    if action != "break-glass":
        org.release(version="3")
        org.release(version="4")
    return org


@pytest.mark.parametrize("action", ["break-glass", "hold", "revoke"])
def test_each_action_has_its_own_limit_on_failures(monkeypatch: pytest.MonkeyPatch, action: str) -> None:
    monkeypatch.setattr(admission, "MAX_FAILURES_PER_DAY", 1)
    org = org_ready_for(action)
    org.reject(org.submit_request("dan"), "dan")
    assert asks(org, "dan", version="2") == "request.quota failed_requests"

    org.reject(org.submit_request("dan", action, version="3"), "dan")
    assert asks(org, "dan", action, version="4") == "request.quota failed_requests"


@pytest.mark.parametrize("action", ["break-glass", "hold", "revoke"])
def test_each_action_has_its_own_limit_on_open_requests(monkeypatch: pytest.MonkeyPatch, action: str) -> None:
    monkeypatch.setattr(admission, "MAX_OPEN_REQUESTS_PER_KEY", 1)
    org = org_ready_for(action)
    org.submit_request("dan")
    assert asks(org, "dan", version="2") == "request.quota open_requests"

    assert asks(org, "dan", action, version="3") == OK
    assert asks(org, "dan", action, version="4") == "request.quota open_requests"


def test_new_release_requests_are_refused_while_too_many_commits_are_unwitnessed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_UNWITNESSED_COMMITS", 1)
    org = InMemoryOrg()
    org.release(witness="")
    assert asks(org, version="2") == "request.no_witness"
    assert asks(org, action="hold") == OK
    org.cosign_checkpoint()
    assert asks(org, version="2") == OK


@pytest.mark.parametrize(
    ("by", "changes", "expected"),
    [
        ("carol", {"checks": "scan"}, OK),
        ("carol", {}, "decision.checks"),
        ("bob/phone", {}, "decision.unreviewed"),
        ("dan", {"checks": "scan"}, "decision.not_allowed requester"),
        ("rita", {}, "decision.not_allowed no_role"),
        ("alice", {"roles": "security"}, "decision.not_allowed no_role"),
        ("alice", {"notes": {"unknown": 1}}, "statement.unreadable"),
        ("alice", {"checks": " ".join(f"check{number}" for number in range(500))}, "statement.too_large"),
    ],
)
def test_an_approval_is_admitted_only_if_it_can_count_toward_the_quorum(
    by: str, changes: dict[str, Any], expected: str
) -> None:
    org = org_releasing(quorum=TWO_AND_A_SCAN)
    assert approves(org, org.submit_request("dan"), by, **changes) == expected


def test_an_approval_without_a_waived_check_is_admitted() -> None:
    org = org_releasing(quorum=TWO_AND_A_SCAN, waivable=names("scan"))
    assert approves(org, org.submit_request(waivers=names("scan")), "carol") == OK


def test_a_passkey_can_approve_in_a_role_with_checks_after_a_colleague_ran_them() -> None:
    org = org_releasing(quorum=(need("engineering", 2, "scan"),))
    asked = org.approve(org.submit_request(), "alice", checks="scan")

    assert approves(org, asked, "bob/phone") == OK
    assert org.ceremony_state_of(asked).is_committed


def test_an_approver_with_two_roles_needs_the_checks_of_only_one() -> None:
    org = org_releasing(quorum=TWO_AND_A_SCAN)
    org.change(signers=(*POLICY.signers, signer("erin", "engineering security")))

    assert approves(org, org.submit_request(), "erin", "engineering security") == OK


def test_a_signer_whose_key_was_blocked_can_add_a_surplus_approval_with_a_spare_key() -> None:
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "dan carol")
    org.block("dan", "dan", keys=frozenset({key("dan").id}))
    org.wait(MINUTE)

    assert approves(org, asked, "dan/spare") == OK


def test_a_second_approval_by_a_signer_is_refused_unless_it_upgrades_a_passkey_approval() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    answers = []
    for by in ("alice", "alice", "bob/phone", "bob/phone", "bob", "bob", "bob/phone"):
        org.wait(MINUTE)
        answers.append(approves(org, asked, by))
    assert answers == [OK, "decision.repeated"] * 3 + ["decision.repeated"]


def test_spare_approvals_do_not_crowd_out_a_needed_one_or_a_rejection(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_SPARE_DECISIONS", 1)
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "alice")
    assert approves(org, asked, "bob") == "ceremony.full"
    assert rejects(org, asked, "bob") == OK
    assert approves(org, asked, "carol") == OK


def test_a_surplus_approval_stays_refused_after_needed_ones_have_exceeded_the_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_SPARE_DECISIONS", 1)
    org = org_releasing(quorum=TWO_AND_A_SCAN)
    asked = org.approve(org.submit_request(), "alice carol", checks="scan")

    assert approves(org, asked, "dan", checks="scan") == "ceremony.full"


def test_a_rejection_is_final_and_only_a_veto_may_follow_it() -> None:
    org = InMemoryOrg()
    asked = org.reject(org.submit_request(), "carol", "")
    assert approves(org, asked, "carol") == "decision.final"
    assert rejects(org, asked, "carol", "managers") == "decision.final"
    assert rejects(org, asked, "ci") == "decision.not_allowed no_role"
    assert rejects(org, asked, "carol") == OK
    assert approves(org, asked, "dan") == "ceremony.vetoed"


def test_a_veto_dated_in_the_future_is_still_admitted() -> None:
    org = InMemoryOrg()
    assert attempt(org, org.submit, rejection("carol", org.submit_request(), START + DAY, ROLES)) == OK


def test_a_passkey_can_veto_but_not_approve_a_break_glass_request() -> None:
    org = InMemoryOrg()
    asked = org.submit_request(action="break-glass")
    assert approves(org, asked, "bob/phone") == "statement.passkey"
    assert rejects(org, asked, "bob/phone") == OK


def test_a_statement_with_the_wrong_signer_or_for_an_unknown_request_is_refused() -> None:
    org = InMemoryOrg()
    assert attempt(org, org.submit, sign(org.draft("alice"), "rita")) == "statement.signature"
    assert approves(org, org.draft(), "alice") == "ceremony.unknown"


def test_a_ceremony_with_many_bytes_accepts_only_approvals_that_add_to_the_quorum(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(admission, "MAX_SPARE_BYTES", 1)
    org = InMemoryOrg()
    asked = org.approve(org.submit_request(), "alice")

    assert approves(org, asked, "bob") == "ceremony.full"
    assert approves(org, asked, "carol") == OK


def test_a_payload_that_is_not_an_object_is_not_a_decision() -> None:
    assert find_decided_request(b"[]") is None


@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_a_stop_may_repeat_a_forbidden_name_of_its_release_but_may_not_introduce_one(action: str) -> None:
    org = InMemoryOrg()
    forbidden = (subject("notes-\U000323b0.txt"),)
    org.approve(org.force_request(artifacts=forbidden))

    assert asks(org, "rita", action=action, artifacts=(subject("a;b"),)) == "request.file_name character"
    assert asks(org, "rita", version="2.0", artifacts=forbidden) == "request.file_name unicode"
    assert asks(org, "rita", action=action, artifacts=forbidden) == OK
