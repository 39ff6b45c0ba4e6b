# SPDX-License-Identifier: Apache-2.0
"""The status file and every bundle stay readable, and a full status file never blocks the way out."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, Revocation
from quorumseal.kernel.policy import Action
from quorumseal.kernel.status_file import open_status
from quorumseal.messages.status_size import find_size_warning
from quorumseal.proofs.signatures import authenticators, mldsa44
from quorumseal.proofs.signatures.dsse import Signature
from quorumseal.proofs.strict_json.parser_and_writer import MAX_VALUES, canonical_json
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.log_state import outcomes_of
from quorumseal.replay.policy_lookup import is_planned_log
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.rules import admission
from quorumseal.rules.bundle_builder import make_status
from quorumseal.statements import size_limits
from quorumseal.statements.size_limits import MIB, RELEASE_BYTES, outcome_bytes, request_bytes
from tests.harness.documents import DAY, names, need, rejection, rule, signer
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES, ROOT, InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.kernel.results import OK
from tests.rules.submission_helpers import approves, asks, attempt, sends


def pretend_size(org: InMemoryOrg, status_bytes: int) -> None:
    org.state = replace(org.state, outcome_bytes=status_bytes - org.state.policy_bytes)


@pytest.mark.parametrize(
    ("action", "version", "mib"),
    [("release", "2.0", 5), ("break-glass", "2.0", 5), ("hold", "1.0", 5.5), ("revoke", "1.0", 7)],
)
def test_a_request_is_refused_if_its_outcome_would_exceed_the_status_file_limit(
    action: str, version: str, mib: float
) -> None:
    org = InMemoryOrg()
    org.release()
    fullest = int(mib * MIB) - request_bytes(org.draft("rita", action, version))
    pretend_size(org, fullest + 1)
    assert asks(org, "rita", action, version) == "status.full request"
    pretend_size(org, fullest)
    assert org.ceremony_state_of(org.release(version, action)).is_committed
    assert org.state.status_bytes == mib * MIB


def test_a_commit_that_fills_the_status_file_ends_open_release_requests_but_not_revocations() -> None:
    org = InMemoryOrg()
    org.release()
    pretend_size(org, 5 * MIB - RELEASE_BYTES)
    waiting = org.submit_request(version="2.0")
    revocation = org.submit_request(action="revoke")
    org.release("3.0")
    assert org.ceremony_state_of(waiting).ending is EndReason.NO_ROOM
    assert approves(org, waiting, "alice") == "status.full ceremony"
    assert org.ceremony_state_of(org.approve(revocation)).is_committed


def test_revocations_have_a_quota_that_only_a_new_policy_restores() -> None:
    org = InMemoryOrg()
    for version in "123":
        org.release(version)
    size = request_bytes(org.draft("rita", "revoke", "1"))
    org.state = replace(org.state, revocation_bytes=MIB - size)
    waiting = org.submit_request(action="revoke", version="2")
    org.release("1", "revoke")
    assert org.ceremony_state_of(waiting).ending is EndReason.NO_ROOM
    assert read_snapshot(write_snapshot(org.state), org.store).revocation_bytes == MIB
    assert asks(org, "rita", "revoke", "3") == "request.quota revocations"
    assert getattr(find_size_warning(org.state), "code", None) == "status.revocations_refused"
    assert asks(org, "rita", "hold", "3") == OK
    org.change(expires=org.now + 400 * DAY)
    assert find_size_warning(org.state) is None
    assert asks(org, "rita", "revoke", "3") == OK


def test_the_running_total_matches_the_outcomes_also_after_a_new_log_and_a_snapshot() -> None:
    org = InMemoryOrg()
    for version, action in (("1.0", "release"), ("1.0", "hold"), ("1.0", "revoke"), ("2.0", "break-glass")):
        org.release(version, action)
    org.change(log=witnessed_log(origin="acme/2"))
    release = org.release("3.0")
    assert org.state.outcome_bytes == outcome_bytes(outcomes_of(org.state, org.store))
    assert len(org.status_file()) <= org.state.status_bytes
    chain = org.ceremony_state_of(release).chain
    assert len(org.bundle(release)) <= org.state.policy_bytes + sum(len(link.entry.data) for link in chain)
    assert read_snapshot(write_snapshot(org.state), org.store) == org.state


def test_the_estimate_covers_the_largest_signature() -> None:
    second = bytes(mldsa44.RAW_BYTES + mldsa44.SIGNATURE_BYTES)
    largest = Signature(keyid=FIRST_HEAD, sig=bytes(authenticators.MAX_SIGNATURE_BYTES), mldsa44=second)
    assert len(canonical_json(largest.to_json())) < size_limits.MAX_SIGNATURE_BYTES


def test_the_smallest_revocations_cannot_exceed_the_limit_on_commas_and_brackets() -> None:
    smallest = Outcome(
        commit=FIRST_HEAD, revocation=Revocation(product="w", version="1", artifacts=frozenset())
    )
    data = canonical_json(smallest.to_json()) + b","
    marks = data.count(b",") + data.count(b"[") + data.count(b"{")
    assert size_limits.MAX_STATUS_BYTES[Action.REVOKE] // (len(data) * 4 / 3) * marks > MAX_VALUES
    assert MAX_DOCUMENT_BYTES // outcome_bytes([smallest]) * marks < MAX_VALUES


def test_a_nearly_full_status_file_includes_only_the_unwitnessed_revocations_that_fit() -> None:
    org = InMemoryOrg()
    for version in "12":
        org.release(version)
    for version in "12":
        org.release(version, "revoke", witness="")
    assert len(open_status(org.status_file(), org.trust).revocations) == 2
    pretend_size(org, MAX_DOCUMENT_BYTES - 7000)
    made = make_status(org.state, org.store, org.prove, at=org.now)
    assert made is not None
    assert len(made[1].recent) == 1


@pytest.mark.parametrize("mib", [7.5, 9])
def test_a_full_status_file_refuses_a_larger_policy_but_never_a_renewal_or_a_new_log(mib: float) -> None:
    org = InMemoryOrg()
    pretend_size(org, int(mib * MIB))
    newcomers = tuple(signer(f"newcomer{number}", "engineering") for number in range(10))
    assert attempt(org, org.change, signers=(*POLICY.signers, *newcomers)) == "status.full proposal"
    assert attempt(org, org.change, root=ROOT) == "status.full proposal"
    org.change("alice bob carol", expires=org.now + 400 * DAY)
    org.change(log=witnessed_log(origin="acme/2"))
    assert attempt(org, org.change, root=ROOT) == OK


@pytest.mark.parametrize(("newcomers", "expected"), [(0, OK), (10, "status.full proposal")])
def test_a_nearly_full_status_file_must_have_room_for_the_signatures_of_new_administrators(
    newcomers: int, expected: str
) -> None:
    org = InMemoryOrg()
    pretend_size(org, size_limits.MAX_STATUS_BYTES_FOR_POLICY - 50_000)
    added = (signer(f"newcomer{number}", "root") for number in range(newcomers))
    root = replace(ROOT, signers=(*ROOT.signers, *added))

    assert attempt(org, org.change, root=root) == expected


def test_a_new_log_makes_room_for_a_larger_policy_only_by_retiring_releases(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(size_limits, "RELEASE_BYTES", MIB)
    monkeypatch.setattr(size_limits, "MAX_STATUS_BYTES_FOR_POLICY", MIB)
    org = InMemoryOrg()
    org.release()
    org.change()
    newcomers = tuple(signer(f"newcomer{number}", "engineering") for number in range(10))
    larger: dict[str, Any] = {"log": witnessed_log(origin="acme/2"), "signers": (*POLICY.signers, *newcomers)}

    keeping = org.propose(**larger)
    retiring = replace(org.propose(seen=FIRST_HEAD, **larger), inherited=())

    assert attempt(org, org.adopt, keeping) == "status.full proposal"
    assert attempt(org, org.adopt, retiring) == OK


def large_team() -> InMemoryOrg:
    """Return an organization in which many people can reject without a veto, and carol can veto."""
    engineers = tuple(signer(f"engineer{number}", "engineering") for number in range(20))
    rules = (rule("release", (need("engineering", 2),), REQUESTER_ROLES, veto=names("security")),)
    return InMemoryOrg(signers=(*POLICY.signers, *engineers), rules=rules)


@pytest.mark.parametrize("limit", ["MAX_DOCUMENT_BYTES", "MAX_CEREMONY_ENTRIES"])
@pytest.mark.parametrize("ending", [EndReason.COMMITTED, EndReason.REJECTED])
def test_a_flood_of_rejections_leaves_room_for_the_quorum_and_for_a_veto(
    monkeypatch: pytest.MonkeyPatch, limit: str, ending: EndReason
) -> None:
    org = large_team()
    monkeypatch.setattr(admission, limit, org.state.policy_bytes + 50_000 if "BYTES" in limit else 12)
    asked = org.submit_request()
    engineers = (f"engineer{number}" for number in range(15))
    answers = [sends(org, rejection(name, asked, org.now, "engineering"), key(name)) for name in engineers]
    assert answers[:3] == [OK] * 3
    assert answers[-1] == "ceremony.full bundle_size"
    org.approve(asked, "alice", "engineering")
    if ending is EndReason.COMMITTED:
        org.approve(asked, "bob", "engineering")
    else:
        org.reject(asked, "carol", "security")
    assert org.ceremony_state_of(asked).ending is ending


def test_the_roots_count_toward_the_size_of_a_bundle(monkeypatch: pytest.MonkeyPatch) -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    monkeypatch.setattr(admission, "MAX_DOCUMENT_BYTES", org.state.policy_bytes + 10_000)
    assert asks(org, version="2.0") == "request.too_large"
    assert approves(org, asked, "alice") == "ceremony.full bundle_size"


def test_a_log_change_is_classified_as_planned_only_with_a_new_origin_and_the_same_key() -> None:
    logs = (POLICY.log, witnessed_log(origin="acme/2"), witnessed_log(origin="acme/2", by="log/2"))
    assert [is_planned_log(POLICY, replace(POLICY, log=log)) for log in logs] == [False, True, False]
