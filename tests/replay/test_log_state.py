# SPDX-License-Identifier: Apache-2.0
"""Tests for replaying a log, including logs that a hostile coordinator wrote."""

from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType, Outcome, heads_of, read_entry
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.proofs.strict_json.values import read_instant
from quorumseal.replay import index_keys
from quorumseal.replay.appending import append_entry, start_log
from quorumseal.replay.ceremony_state import (
    EndReason,
    ceremonies_of,
    load_ceremony,
    newest_releases,
    update_ceremony,
)
from quorumseal.replay.log_state import LogState, outcomes_of
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.policy_lookup import all_logs, all_policies, load_policy
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.replay.statement_checks import is_logged
from quorumseal.rules.proposals import build_signed_policy
from quorumseal.statements.notes import Extension, KeyBlock, Report, Unreadable
from quorumseal.statements.policy_settings import agent_keys_of
from tests.harness.conformance import LOGS
from tests.harness.documents import DAY, HOUR, START, PolicyFixture, rejection, sign
from tests.harness.in_memory_org import POLICY, ROLES, ROOT, InMemoryOrg, first_proposal, witnessed_log
from tests.harness.keys import key
from tests.harness.unchecked_log import UncheckedLog
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer
from tests.rules.submission_helpers import attempt

STARTING_AT_A_LATER_LOG = (
    "W2-new-witness-pins-second-root-of-first-entry",
    "W5-witness-begins-with-log-that-inherits",
)
"""The specification lets a witness start at a later log, but this product's readers refuse to."""


def reread(state: LogState, store: MemoryStore) -> LogState:
    again = read_snapshot(write_snapshot(state), store)
    assert again == state
    return again


@pytest.mark.slow
@pytest.mark.parametrize("name", LOGS)
def test_replay_with_a_snapshot_reload_after_each_entry_matches_the_conformance_cases(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The seal is not part of the specification, so the cases have none. test_seals.py covers it.
    monkeypatch.setattr("quorumseal.replay.appending._check_new_log", lambda *_: None)
    told = LOGS[name]
    store = MemoryStore()
    at = read_instant(told["at"])
    state = None
    try:
        for line in told["entries"]:
            entry = read_entry(line.encode())
            state = reread(
                append_entry(state, entry, store, at=at)
                if state
                else start_log(entry, store, pinned=told["root"], at=at),
                store,
            )
    except QuorumsealError as error:
        found: dict[str, Any] = {"refused": {"index": len(store.entries), "code": error.code}}
    else:
        assert state is not None
        found = {
            "accepted": {"head": heads_of(outcomes_of(state, store))[-1], "checkpoint": state.checkpoint.text}
        }
    is_later_log = name in STARTING_AT_A_LATER_LOG
    expected = {"refused": {"index": 0, "code": "log.missing"}} if is_later_log else told
    assert found.items() <= expected.items()


def busy_org() -> InMemoryOrg:
    org = InMemoryOrg(log=witnessed_log(threshold=2))
    org.release(witness="alice bob")
    org.change(root=replace(ROOT, signers=ROOT.signers[:2]))
    org.release(action="revoke", witness="alice bob")
    org.change(log=witnessed_log(threshold=2, origin="log.acme.example/2"))
    org.release("2.0", witness="alice bob")
    org.release("2.0", product="gadget")
    asked = org.approve(org.submit_request(version="3.0"), "alice")
    org.declare(Extension, "bob", request=asked.digest, deadline=org.now + 4 * DAY)
    org.block("dan", "alice bob")
    return org


def test_replaying_the_log_or_loading_a_snapshot_gives_the_same_state_as_the_writer() -> None:
    org = busy_org()
    store = MemoryStore()
    first, *others = (stored.entry for stored in org.store.entries)
    state = start_log(first, store, pinned=None, at=org.now)
    assert org.state.root.digest not in state.signed.root_digests
    for entry in others:
        state = append_entry(state, entry, store, at=org.now)
    assert org.state.root.digest in state.signed.root_digests
    assert reread(state, store) == org.state
    assert state.witness_state.outcomes == ()
    assert state.witness_state.opened == {}
    assert answer(read_snapshot, write_snapshot(state), MemoryStore()) == "policy.unknown"
    assert (
        answer(
            read_snapshot, write_snapshot(state).replace(b'"edge":[', b'"edge":["%b",' % (b"0" * 64)), store
        )
        == MALFORMED
    )


def test_log_store_queries_find_releases_policies_and_logs() -> None:
    store = busy_org().store
    newest = newest_releases(store, 3)
    assert [release[1:] for release in newest] == [("widget", "3.0"), ("gadget", "2.0"), ("widget", "2.0")]
    assert [release[2] for release in newest_releases(store, 9, product="widget", before=newest[0][0])] == [
        "2.0",
        "1.0",
    ]
    assert [ceremony_state.request.action for ceremony_state in ceremonies_of(store, "widget", "1.0")] == [
        "release",
        "revoke",
    ]
    policies = all_policies(store)
    assert [len(policy.root.signers) for policy in policies] == [3, 2, 2]
    assert all_logs(store) == [policies[0], load_policy(store, policies[2].policy.digest)]


def test_a_first_root_that_claims_a_previous_root_is_refused() -> None:
    true = InMemoryOrg().state.root.digest
    posing = UncheckedLog(
        PolicyFixture.create_first(replace(ROOT, previous=true), POLICY, "alice bob"), START
    )
    assert answer(start_log, posing.entries[0], MemoryStore(), pinned=None, at=START) == "root.chain"


def test_a_new_log_cannot_reuse_the_origin_of_an_earlier_log() -> None:
    org = InMemoryOrg()
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    back = org.propose(log=witnessed_log())
    body = PolicyEntryBody(signed=build_signed_policy(back, org.state), inherited=()).to_json()
    entry = Entry(type=EntryType.POLICY, at=START, policy=back.policy.digest, body=body)
    assert attempt(org, append_entry, org.state, entry, org.store, at=START) == "log.origin"
    assert attempt(org, org.adopt, back) == "log.origin"


def test_a_log_with_unreadable_policy_settings_can_still_be_replayed() -> None:
    first = UncheckedLog(
        PolicyFixture.create_first(ROOT, replace(POLICY, notes={"agents": 1}), "alice bob"), START
    ).entries[0]
    state = start_log(first, MemoryStore(), pinned=None, at=START)
    assert isinstance(state.settings, Unreadable)
    assert agent_keys_of(state.policy) == ()


def test_an_unknown_forged_misplaced_or_invalid_note_does_not_change_the_state() -> None:
    org = InMemoryOrg()
    other = org.submit_request(version="2.0")
    asked = org.submit_request()
    longer = Extension(signer="rita", signed_at=START, request=asked.digest, deadline=asked.expires)
    block = KeyBlock(
        signer="carol", signed_at=START, policy=asked.policy, owner="carol", keys=frozenset({key("carol").id})
    )
    before = org.state
    for body in None, {}, {"cosigned": 1}, {"payload": "?"}:
        org.force("note", body, asked)
        org.force("note", body)
    for envelope, about in (
        (rejection("carol", asked, START, ROLES), asked),  # a parked veto
        (sign(longer, "thief"), asked),
        (sign(longer, "alice"), asked),
        (sign(longer, "rita alice"), asked),
        (sign(longer, "rita"), other),
        (sign(longer, "rita"), None),
        (sign(replace(longer, signer="ci"), "ci"), asked),
        (sign(replace(longer, request=FOREIGN), "rita"), replace(asked, digest=FOREIGN)),
        (sign(block, "alice"), None),
        (sign(block, "carol"), asked),
    ):
        org.force("note", envelope.to_json(), about)
        assert not is_logged(envelope, org.store)
    assert replace(org.state, witness_state=before.witness_state, seal=before.seal) == before
    assert len(org.store.find(index_keys.ceremony(asked.digest))) == 1


def test_a_declaration_counts_once_however_often_it_is_logged() -> None:
    org = InMemoryOrg()
    asked = org.release(action="break-glass")
    report = sign(Report(signer="bob", signed_at=START, request=asked.digest, text=org.attach("x")), "bob")
    for _ in range(2):
        org.force("note", report.to_json(), asked)
        org.wait(2 * HOUR)
    assert len(org.ceremony_state_of(asked).declared) == 1


@pytest.mark.parametrize("body", [None, {"ending": "committed"}, {"ending": ["expired"]}])
def test_an_abort_entry_with_a_malformed_or_committed_ending_marks_the_request_invalid(body: Any) -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    org.force("abort", body, asked)
    assert org.ceremony_state_of(asked).ending is EndReason.VOID


def test_a_vetoed_request_does_not_open_again() -> None:
    org = InMemoryOrg()
    asked = org.reject(org.submit_request(), "carol")
    org.wait(DAY)
    assert attempt(org, org.force, "statement", sign(asked, "rita").to_json(), asked) == "log.ceremony"
    assert attempt(org, org.submit, sign(asked, "rita")) == OK
    assert not org.state.open_ceremonies


def test_updating_a_ceremony_state_from_any_position_equals_loading_it_in_full() -> None:
    org = InMemoryOrg()
    asked = org.release()
    whole = load_ceremony(org.store, asked.digest)
    for position in range(whole.chain[0].position + 1, org.state.size + 1):
        earlier = load_ceremony(org.store, asked.digest, before=position)
        assert update_ceremony(org.store, earlier, position) == whole


def test_an_organizations_first_log_cannot_inherit_outcomes() -> None:
    inherited = (Outcome(commit=FOREIGN),)
    proposal = first_proposal(seen=heads_of(inherited)[-1])
    body = PolicyEntryBody(signed=build_signed_policy(proposal, None), inherited=inherited)
    entry = Entry(type=EntryType.POLICY, at=START, policy=proposal.policy.digest, body=body.to_json())
    assert answer(start_log, entry, MemoryStore(), pinned=None, at=START) == "log.missing"
