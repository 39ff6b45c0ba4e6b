# SPDX-License-Identifier: Apache-2.0
"""The blocks of a new log are those that the administrators signed."""

from typing import Any

import pytest

from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.replay.appending import append_entry
from quorumseal.replay.key_blocks import keys_of, listed_keys
from quorumseal.rules.proposals import Proposal, build_signed_policy
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.kernel.results import answer


def propose_log(org: InMemoryOrg, origin: str = "acme/2", **settings: Any) -> Proposal:
    notes = {**(org.state.policy.notes or {}), **settings}
    return org.propose(log=witnessed_log(origin=origin), notes=notes)


def entry_of(org: InMemoryOrg, proposal: Proposal) -> Entry:
    """Return the policy entry without the checks of an honest coordinator."""
    body = PolicyEntryBody(signed=build_signed_policy(proposal, org.state), inherited=proposal.inherited)
    return Entry(type=EntryType.POLICY, at=org.now, policy=proposal.policy.digest, body=body.to_json())


@pytest.mark.parametrize("settings", [{}, {"future_setting": 1}])
def test_a_new_log_keeps_its_blocks_even_if_other_settings_are_unreadable(settings: dict[str, Any]) -> None:
    org = InMemoryOrg()
    org.block("dan", "alice bob")
    entry = entry_of(org, propose_log(org, blocks=sorted(org.state.blocked), **settings))
    state = append_entry(org.state, entry, org.store, at=org.now)
    assert state.blocked == keys_of("dan", org.state.policy, org.state.root)


def test_a_new_log_cannot_end_a_block_by_omitting_it() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice bob")
    proposal = propose_log(org)
    assert answer(org.adopt, proposal) == "proposal.incomplete blocks"
    assert answer(append_entry, org.state, entry_of(org, proposal), org.store, at=org.now) == "log.blocks"


def test_a_new_log_can_add_a_block_but_cannot_exchange_one_for_another() -> None:
    org = InMemoryOrg()
    org.block("rita", "alice bob")
    keys = keys_of("dan", org.state.policy, org.state.root)
    both = keys | org.state.blocked
    assert answer(org.adopt, propose_log(org, blocks=sorted(keys))) == "proposal.incomplete blocks"
    org.adopt(propose_log(org, blocks=sorted(both)))
    assert org.state.blocked == both


def test_a_new_log_can_start_with_every_key_blocked() -> None:
    org = InMemoryOrg()
    keys = listed_keys(org.state.policy, org.state.root)
    org.adopt(propose_log(org, blocks=sorted(keys)))
    assert org.state.blocked == keys


def test_a_new_log_cannot_block_a_key_that_it_unblocks_or_does_not_list() -> None:
    org = InMemoryOrg()
    assert answer(org.adopt, propose_log(org, blocks=[key("stranger").id])) == "proposal.incomplete blocks"
    org.block("dan", "alice bob")
    keys = sorted(org.state.blocked)
    assert answer(org.adopt, propose_log(org, blocks=keys, unblocks=keys)) == "proposal.incomplete blocks"


def test_a_list_of_blocked_keys_is_refused_and_has_no_effect_unless_a_new_log_starts() -> None:
    org = InMemoryOrg()
    keys = sorted(keys_of("dan", org.state.policy, org.state.root))
    proposal = propose_log(org, org.state.policy.log.origin, blocks=keys)
    assert answer(org.adopt, proposal) == "proposal.incomplete blocks"
    assert not append_entry(org.state, entry_of(org, proposal), org.store, at=org.now).blocked


def test_a_new_log_can_unblock_a_key_instead_of_listing_it() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice bob")
    org.adopt(propose_log(org, unblocks=sorted(org.state.blocked)))
    assert not org.state.blocked


def test_a_malformed_list_cannot_end_a_block() -> None:
    org = InMemoryOrg()
    org.block("dan", "alice bob")
    entry = entry_of(org, propose_log(org, blocks="all", unblocks=sorted(org.state.blocked)))
    assert answer(append_entry, org.state, entry, org.store, at=org.now) == "log.blocks"


def test_only_a_new_log_can_list_discarded_versions() -> None:
    org = InMemoryOrg()
    same_log = propose_log(org, org.state.policy.log.origin, discarded=["widget@1.0"])
    assert answer(org.adopt, same_log) == "proposal.stale seal"
    org.adopt(propose_log(org, discarded=["widget@1.0"]))
