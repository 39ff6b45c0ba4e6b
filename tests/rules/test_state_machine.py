# SPDX-License-Identifier: Apache-2.0
"""Tests for the entries that the coordinator's state machine appends."""

from collections.abc import Sequence
from datetime import timedelta

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel import tally
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.replay.cosignatures import CosignatureTracker
from quorumseal.replay.log_store import MemoryStore, StoredEntry
from quorumseal.replay.statement_checks import is_logged
from quorumseal.rules.state_machine import CoordinatorStateMachine, next_timer_at
from quorumseal.statements.notes import Extension
from tests.harness.documents import DAY, HOUR, MINUTE, START, approval, sign
from tests.harness.in_memory_org import ROLES, InMemoryOrg, witnessed_log
from tests.kernel.results import TICK, answer


def written(org: InMemoryOrg, start: int = 0) -> str:
    return " ".join(stored.entry.type for stored in org.store.entries[start:])


def test_a_status_entry_is_logged_after_each_policy_each_commit_and_each_idle_day() -> None:
    org = InMemoryOrg()
    org.release()
    assert written(org) == "policy status statement statement statement commit status note"
    assert next_timer_at(org.state) == org.now + DAY
    org.wait(DAY - TICK)
    assert written(org, 8) == ""
    org.wait(TICK)
    assert written(org, 8) == "status"


@pytest.mark.parametrize(("witnesses", "interval"), [("alice ci", HOUR), ("alice bob", DAY)])
def test_a_status_is_logged_hourly_only_if_a_machine_is_a_witness(
    witnesses: str, interval: timedelta
) -> None:
    org = InMemoryOrg(log=witnessed_log(witnesses))
    for size in (2, 3):
        assert next_timer_at(org.state) == org.now + interval
        org.wait(interval - TICK)
        assert written(org, size) == ""
        org.wait(TICK)
        assert written(org, size) == "status"


def test_a_status_is_renewed_only_once_the_last_is_too_old() -> None:
    org = InMemoryOrg()
    written = []
    for minutes in (59, 1, 0):
        org.wait(minutes * MINUTE)
        with org.step() as state_machine:
            state_machine.refresh_status(60 * MINUTE)
        written.append(sum(stored.entry.type == "status" for stored in org.store.entries))
    assert written == [1, 2, 2]


def test_emergencies_of_two_products_that_are_due_together_are_committed_in_one_write() -> None:
    org = InMemoryOrg()
    widget = org.approve(org.submit_request(action="break-glass"))
    gadget = org.approve(org.submit_request(action="break-glass", product="gadget"))

    org.wait(org.settings.veto_window)

    assert org.ceremony_state_of(widget).is_committed
    assert org.ceremony_state_of(gadget).is_committed


def test_the_write_that_commits_an_emergency_ends_its_rivals_whether_or_not_they_are_due() -> None:
    org = InMemoryOrg()
    first = org.approve(org.submit_request("rita", "break-glass"))
    also_due = org.approve(org.submit_request("alice", "break-glass"))
    unapproved = org.submit_request("bob", "break-glass")

    org.wait(org.settings.veto_window)

    assert org.ceremony_state_of(first).is_committed
    assert org.ceremony_state_of(also_due).ending is EndReason.SUPERSEDED
    assert org.ceremony_state_of(unapproved).ending is EndReason.SUPERSEDED


def test_resubmitting_a_statement_logs_nothing_even_after_its_request_has_ended() -> None:
    org = InMemoryOrg()
    asked = org.submit_request()
    envelope = approval("carol", asked, org.now, ROLES)
    assert not is_logged(envelope, org.store)
    first = org.submit(envelope)
    org.approve(asked, "alice")
    size = org.state.size
    assert org.submit(envelope) == first
    assert org.state.size == size
    assert is_logged(envelope, org.store)


def test_the_state_machine_time_is_truncated_to_milliseconds_and_never_goes_backward() -> None:
    org = InMemoryOrg()
    assert CoordinatorStateMachine(org.state, org.store, at=START - DAY).at == START
    assert (
        CoordinatorStateMachine(org.state, org.store, at=START + timedelta(microseconds=1999)).at
        == START + TICK
    )


def test_nothing_is_logged_before_the_first_policy() -> None:
    state_machine = CoordinatorStateMachine(None, store := MemoryStore(), at=START)
    state_machine.process_timers()
    assert (
        answer(state_machine.submit, sign(InMemoryOrg().draft(), "rita"))
        == answer(state_machine.add_cosignature, b"")
        == "log.empty"
    )
    assert not store.entries


def test_each_signature_is_verified_once(monkeypatch: pytest.MonkeyPatch) -> None:
    org = InMemoryOrg()
    verified = []
    has_signed = Key.has_signed

    def counting(key: Key, envelope: Envelope) -> bool:
        verified.append(envelope)
        return has_signed(key, envelope)

    monkeypatch.setattr(Key, "has_signed", counting)
    asked = org.submit_request()
    org.declare(Extension, "bob", request=asked.digest, deadline=START + 4 * DAY)
    org.approve(asked)
    assert len(verified) == 4


def test_an_approval_short_of_the_quorum_triggers_no_full_tally_and_no_search_of_old_entries(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = InMemoryOrg()
    asked_for = []
    find = MemoryStore.find

    def noting(store: MemoryStore, index_key: str, **bounds: int | None) -> Sequence[StoredEntry]:
        asked_for.append((index_key.split()[0], bounds))
        return find(store, index_key, **bounds)

    asked = org.submit_request()
    assert org.state.open_ceremonies[asked.digest].opening.value.seats  # This is counted once, on first use.
    monkeypatch.setattr(MemoryStore, "find", noting)
    monkeypatch.delattr(tally, "fill_seats")
    org.approve(asked, "alice")
    # These lookups are the same for every approval and cover the whole log, so the coordinator caches them.
    assert [index_key for index_key, _ in asked_for] == ["vetoes", "released", "revocations", "vetoes"]
    assert all((bounds.get("before") or org.state.size) >= org.state.size - 1 for _, bounds in asked_for)


def test_a_status_is_due_at_once_in_a_log_that_has_none() -> None:
    org = InMemoryOrg()
    without_status = replace(org.state, cosignatures=CosignatureTracker())
    assert next_timer_at(without_status) == org.now
