# SPDX-License-Identifier: Apache-2.0
"""Tests that only a matching note from a publisher confirms a policy, a revocation, or a hold."""

from collections.abc import Callable
from datetime import datetime

import pytest

from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.log_state import append_entry, read_snapshot, start_log, write_snapshot
from quorumseal.replay.log_store import MemoryStore
from quorumseal.statements.notes import PublisherConfirmation
from tests.harness.agents import branch_of
from tests.harness.documents import MINUTE, sign, signer
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg, witnessed_log
from tests.harness.publishers import PYPI, confirm, seen_in, with_targets
from tests.kernel.results import OK
from tests.rules.delivery_helpers import report
from tests.rules.submission_helpers import declares

Event = Callable[[InMemoryOrg], object]
EVENTS: dict[str, Event] = {
    "revocation": lambda org: org.release(action="revoke"),
    "hold": lambda org: org.release(action="hold"),
    "policy": lambda org: org.change(),
    "root of trust": lambda org: org.change(root=ROOT),
    "new log": lambda org: org.change(log=witnessed_log(origin="log.acme.example/2")),
    "removal of the last target": lambda org: org.change(**with_targets()),
}
each_event = pytest.mark.parametrize("event", EVENTS.values(), ids=[*EVENTS])


@pytest.fixture
def org() -> InMemoryOrg:
    org = InMemoryOrg(**with_targets(PYPI))
    org.release("0.9")
    org.release()
    return org


def due(org: InMemoryOrg) -> dict[str, datetime]:
    return {pending.publisher: pending.due for pending in org.state.unconfirmed}


def test_the_first_policy_and_ordinary_releases_need_no_confirmation(org: InMemoryOrg) -> None:
    assert declares(org, PublisherConfirmation, "pub", **seen_in(org)) == "confirmation.stale not_due"


def test_a_person_with_the_role_is_not_a_publisher() -> None:
    org = InMemoryOrg(signers=(*POLICY.signers, signer("pat", "publishers")))
    org.release()
    org.release(action="hold")
    org.change()
    assert due(org) == {}


@each_event
def test_each_event_is_confirmed_exactly_once(org: InMemoryOrg, event: Event) -> None:
    event(org)
    assert due(org) == {"pub": org.now + 15 * MINUTE}
    assert declares(org, PublisherConfirmation, "pub", **seen_in(org)) == OK
    assert due(org) == {}
    org.now += MINUTE
    assert declares(org, PublisherConfirmation, "pub", **seen_in(org)) == "confirmation.stale not_due"


@each_event
def test_a_confirmation_from_a_log_that_hides_the_event_has_no_effect(org: InMemoryOrg, event: Event) -> None:
    shown_to_publisher = branch_of(org)
    event(org)
    expected, seen = due(org), seen_in(shown_to_publisher)
    assert declares(org, PublisherConfirmation, "pub", **seen) == "confirmation.stale mismatch"
    org.force("note", sign(PublisherConfirmation(signer="pub", signed_at=org.now, **seen), "pub").to_json())
    assert due(org) == expected != {}


@pytest.mark.parametrize("field", ["policy", "head"])
def test_a_confirmation_of_the_right_tree_with_another_policy_or_head_is_refused(
    org: InMemoryOrg, field: str
) -> None:
    org.release(action="revoke")
    seen = seen_in(org) | {field: digest_of(b"another")}
    assert declares(org, PublisherConfirmation, "pub", **seen) == "confirmation.stale mismatch"


def test_confirming_a_hold_does_not_confirm_a_revocation_that_was_hidden_from_the_publisher(
    org: InMemoryOrg,
) -> None:
    shown_to_publisher = branch_of(org)
    org.release(action="revoke")
    for log in org, shown_to_publisher:
        log.release("0.9", "hold")
    assert (
        declares(org, PublisherConfirmation, "pub", **seen_in(shown_to_publisher))
        == "confirmation.stale mismatch"
    )


@pytest.mark.parametrize("name", ["alice", "ci"])
def test_no_one_else_can_confirm_for_a_publisher(org: InMemoryOrg, name: str) -> None:
    org.change()
    assert declares(org, PublisherConfirmation, name, **seen_in(org)) == "confirmation.stale not_due"
    forged = PublisherConfirmation(signer="pub", signed_at=org.now, **seen_in(org))
    org.force("note", sign(forged, name).to_json())
    assert [*due(org)] == ["pub"]


def test_a_blocked_key_and_unknown_notes_cannot_confirm(org: InMemoryOrg) -> None:
    org.change()
    assert (
        declares(org, PublisherConfirmation, "pub", notes={"x": 1}, **seen_in(org)) == "statement.unreadable"
    )
    org.block("pub", "alice bob")
    assert declares(org, PublisherConfirmation, "pub", **seen_in(org)) == "key.blocked"


def test_a_publisher_can_confirm_a_policy_whose_settings_it_cannot_read(org: InMemoryOrg) -> None:
    org.change_by_newer_version()
    assert declares(org, PublisherConfirmation, "pub", **seen_in(org)) == OK


@each_event
def test_later_events_do_not_postpone_the_finding(org: InMemoryOrg, event: Event) -> None:
    org.release("0.9", "hold")
    first = due(org)
    org.wait(10 * MINUTE)
    event(org)
    assert due(org) == first


def test_each_publisher_confirms_for_itself_until_it_is_removed(org: InMemoryOrg) -> None:
    second = signer("deployer", "publishers", machine=True)
    org.change(signers=(*org.state.policy.signers, second))
    confirm(org)
    assert [*due(org)] == ["deployer"]
    org.change(signers=(*with_targets()["signers"], replace(second, keys=())))
    assert [*due(org)] == ["pub"]


def test_a_snapshot_keeps_the_pending_confirmations(org: InMemoryOrg) -> None:
    org.change()
    assert read_snapshot(write_snapshot(org.state), org.store).unconfirmed == org.state.unconfirmed != ()


def test_a_reader_that_lacks_the_earlier_logs_expects_the_same_confirmation(org: InMemoryOrg) -> None:
    EVENTS["new log"](org)
    state = start_log(org.store.entries[org.state.first].entry, MemoryStore(), pinned=None, at=org.now)
    assert state.unconfirmed == org.state.unconfirmed


def copy_entries(source: InMemoryOrg, start: int, branch: InMemoryOrg) -> None:
    """Append a log's entries, except for its notes, to another branch of the log."""
    for stored in source.store.entries[start:]:
        if stored.entry.type != "note":
            branch.state = append_entry(branch.state, stored.entry, branch.store, at=source.now)
    branch.now = source.now


@pytest.mark.parametrize("hidden", ["receipts", "key block"])
def test_a_confirmation_from_a_log_with_other_notes_has_no_effect(org: InMemoryOrg, hidden: str) -> None:
    request, shown_to_publisher = org.release("1.1"), branch_of(org)
    if hidden == "receipts":
        assert report(shown_to_publisher, request, "started delivered", target=PYPI.name) == OK
    else:
        org.block("dan", "alice bob")
    org.now += MINUTE
    start = org.state.size
    org.release("1.1", "revoke")
    copy_entries(org, start, shown_to_publisher)
    assert shown_to_publisher.state.witness_state.head == org.state.witness_state.head
    seen = seen_in(shown_to_publisher)
    assert declares(org, PublisherConfirmation, "pub", **seen) == "confirmation.stale mismatch"
    org.force("note", sign(PublisherConfirmation(signer="pub", signed_at=org.now, **seen), "pub").to_json())
    assert [*due(org)] == ["pub"]


def test_receipts_that_overtake_a_confirmation_do_not_invalidate_it(org: InMemoryOrg) -> None:
    request = org.release("1.1")
    org.release("0.9", "hold")
    org.cosign_checkpoint()
    assert report(org, request, "started", target=PYPI.name) == OK
    seen = seen_in(org)
    assert report(org, request, "delivered", target=PYPI.name) == OK
    assert declares(org, PublisherConfirmation, "pub", **seen) == OK
