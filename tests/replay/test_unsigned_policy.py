# SPDX-License-Identifier: Apache-2.0
"""Tests the state on which the forecast of a policy change is based."""

import pytest

from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.replay.appending import stage_entry, stage_unsigned_policy
from quorumseal.rules.proposals import build_signed_policy
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log


@pytest.mark.parametrize("origin", ["log.acme.example/1", "log.acme.example/2"])
def test_an_unverified_policy_entry_leads_to_the_same_state_as_a_verified_one(origin: str) -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request(version="2.0")

    proposal = org.propose(log=witnessed_log(origin=origin))
    body = PolicyEntryBody(signed=build_signed_policy(proposal, org.state), inherited=proposal.inherited)
    entry = Entry(type=EntryType.POLICY, at=org.now, policy=proposal.policy.digest, body=body.to_json())
    assert stage_unsigned_policy(org.state, entry) == stage_entry(org.state, entry, org.store, at=org.now)
