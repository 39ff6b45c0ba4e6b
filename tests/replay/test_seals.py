# SPDX-License-Identifier: Apache-2.0
"""A new log continues exactly one history, whose end the administrators have sealed."""

from collections.abc import Callable
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, Revocation, heads_of
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.appending import start_log
from quorumseal.replay.log_state import outcomes_of
from quorumseal.replay.log_store import MemoryStore
from quorumseal.rules.proposals import Proposal
from tests.harness.agents import branch_of
from tests.harness.documents import DAY
from tests.harness.in_memory_org import InMemoryOrg, proposal_of, witnessed_log
from tests.kernel.results import answer

EFFECTIVE: Final[dict[str, Callable[[InMemoryOrg], object]]] = {
    "request": lambda org: org.submit_request(version="2.0"),
    "veto": lambda org: org.reject(org.submit_request(version="2.0"), "carol"),
    "one vote to block a key": lambda org: org.block("dan", "alice"),
    "unknown note": lambda org: org.force("note", {"future": 1}),
    "note without a body": lambda org: org.force("note"),
}


def propose_log(org: InMemoryOrg, *inherited: Outcome, **changes: Any) -> Proposal:
    log = witnessed_log(origin=f"acme/{len(org.ended_logs) + 2}")
    return replace(org.propose(log=log, seen=heads_of(inherited)[-1], **changes), inherited=inherited)


@pytest.mark.parametrize("event", EFFECTIVE.values(), ids=EFFECTIVE)
def test_a_new_log_that_was_signed_before_an_entry_cannot_follow_it(
    event: Callable[[InMemoryOrg], object],
) -> None:
    org = InMemoryOrg()
    proposal = propose_log(org)
    event(org)
    size = org.state.size
    assert answer(org.force_policy, proposal) == "log.seal"
    assert answer(org.adopt, proposal) == "proposal.stale seal"
    assert len(org.store.entries) == size


@pytest.mark.parametrize("event", EFFECTIVE.values(), ids=EFFECTIVE)
def test_a_new_log_cannot_follow_a_log_that_was_cut_short(event: Callable[[InMemoryOrg], object]) -> None:
    org = InMemoryOrg()
    cut_short = branch_of(org)
    event(org)
    cut_short.now = org.now
    assert answer(cut_short.force_policy, propose_log(org)) == "log.seal"


def test_status_entries_and_cosignatures_do_not_change_the_seal() -> None:
    org = InMemoryOrg()
    org.release(witness="")
    size = org.state.size
    proposal = propose_log(org, *outcomes_of(org.state, org.store))
    assert org.state.seal != InMemoryOrg().state.seal
    org.wait(2 * DAY)
    org.cosign_checkpoint("alice")
    assert {stored.entry.type.value for stored in org.store.entries[size:]} == {"status", "note"}
    org.adopt(proposal)
    assert org.state.policy.log.origin == "acme/2"


def test_the_seal_is_the_digest_of_the_checkpoint_after_the_last_effective_entry() -> None:
    org = InMemoryOrg()
    org.submit_request()
    assert org.state.seal == digest_of(org.state.checkpoint.text.encode())


def test_a_new_log_without_a_seal_is_refused() -> None:
    org = InMemoryOrg()
    unsealed = replace(propose_log(org).policy, notes=org.state.policy.notes)
    assert answer(org.force_policy, proposal_of(unsealed, None, "alice bob", org.state)) == "log.seal"


def test_a_seal_is_refused_unless_a_new_log_starts() -> None:
    org = InMemoryOrg()
    sealed = replace(propose_log(org).policy, log=org.state.policy.log)
    assert answer(org.adopt, proposal_of(sealed, None, "alice bob", org.state)) == "proposal.stale seal"


def test_a_new_log_cannot_follow_a_policy_that_is_not_in_the_history() -> None:
    org = InMemoryOrg()
    proposal = propose_log(org, history=(*org.state.policy.lineage, FIRST_HEAD))
    assert answer(org.force_policy, proposal) == "log.seal"


def test_a_new_log_cannot_add_a_revocation_that_no_quorum_approved() -> None:
    (org := InMemoryOrg()).release()
    (outcome,) = outcomes_of(org.state, org.store)
    forged = Revocation(product="widget", version="1.0", artifacts=frozenset(), until=None)
    proposal = propose_log(org, outcome, replace(outcome, revocation=forged))
    assert answer(org.force_policy, proposal) == "log.seal"
    assert answer(org.adopt, proposal) == "proposal.incomplete releases"


def test_a_new_log_cannot_make_a_retired_release_valid_again() -> None:
    (org := InMemoryOrg()).release()
    outcomes = outcomes_of(org.state, org.store)
    org.change()
    org.adopt(propose_log(org))
    assert answer(org.force_policy, propose_log(org, *outcomes)) == "log.seal"


def test_a_reader_cannot_start_at_a_later_log() -> None:
    org = InMemoryOrg()
    store = MemoryStore()
    org.adopt(propose_log(org))
    first = org.store.entries[org.state.first].entry
    assert answer(start_log, first, store, pinned=None, at=org.now) == "log.missing"
    assert not store.entries
