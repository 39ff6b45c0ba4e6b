# SPDX-License-Identifier: Apache-2.0
"""Looking up a few keys through the index gives the same answers as reading every policy."""

from collections.abc import Iterator
from random import Random
from typing import Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.kernel.signers import Key
from quorumseal.policy.key_and_release_history import (
    PolicyContext,
    find_keys_of,
    find_owners,
    reuses_second_key,
)
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.policy_lookup import all_policies, policies_changing
from quorumseal.statements.policy_settings import AgentKey, agent_keys_of
from tests.harness.documents import signer
from tests.harness.in_memory_org import ROOT, InMemoryOrg, witnessed_log
from tests.harness.keys import key
from tests.policy.harness import org_from_file

NAMES: Final = ("erin", "fred", "gina")
POOL: Final = tuple(key(f"pool/{number}") for number in range(7))
SECOND_KEYS: Final = (None, None, *(digest_of(bytes([number])) for number in range(4)))
STEPS: Final = 16


def test_a_key_that_is_dropped_and_listed_again_belongs_to_its_latest_owner() -> None:
    org = org_from_file()
    usual = org.state.policy.signers
    shared = key("erin")
    own = key("erin/spare")
    erin = signer("erin erin/spare", "security")
    for added in [erin], [erin], [], [], [replace(erin, name="fred", keys=(shared,))], [], []:
        org.change(signers=(*usual, *added))
    assert find_owners(org.store, {shared.id, key("stranger").id}) == {shared.id: ("fred", shared)}
    assert find_keys_of(org.store, "erin") == {own.id: own}
    assert find_keys_of(org.store, "fred") == {shared.id: shared}
    assert len(policies_changing(org.store, shared.id)) == 4


def change_at_random(org: InMemoryOrg, random: Random) -> Iterator[None]:
    """Yield after each policy. Keys move between owners and uses, and get blocked, revoked, and dropped."""
    signers = org.state.policy.signers
    agents = org.settings.agents
    for step in range(STEPS):
        policy = org.state.policy
        if random.random() < 0.25:
            org.change()
            yield
            continue
        revoked = policy.revoked_keys
        if (victims := policy.signers[len(signers) :]) and random.random() < 0.2:
            org.block(victims[0].name, "alice bob")
            revoked += (RevokedKey(id=victims[0].keys[0].id, good_until=org.state.witness_state.head),)
        usable = [pooled for pooled in POOL if all(pooled.id != stolen.id for stolen in revoked)]
        seconds = random.sample(SECOND_KEYS, 3)
        first, second, third = (
            replace(pooled, mldsa44=mldsa44)
            for pooled, mldsa44 in zip(random.sample(usable, 3), seconds, strict=True)
        )
        name, other = random.sample(NAMES, 2)
        offline = replace(signer(other, "root"), keys=(random.choice([first, third]),))
        added_agents = [AgentKey(name=name, key=second)][: random.randrange(2)]
        org.change(
            root=replace(ROOT, signers=(*ROOT.signers, *[offline][: random.randrange(2)])),
            signers=(*signers, replace(signer(name, "security"), keys=(first,))),
            notes=replace(org.settings, agents=(*agents, *added_agents)).to_json(),
            revoked_keys=revoked,
            log=witnessed_log(origin=f"acme/{step}") if random.random() < 0.2 else policy.log,
        )
        yield


def scan_listed_keys(org: InMemoryOrg) -> list[tuple[str, Key]]:
    """Return every key that the log has listed, with its owner's name, oldest first."""
    listed: list[tuple[str, Key]] = []
    for logged in all_policies(org.store):
        for member in (*logged.root.signers, *logged.policy.signers):
            listed += [(member.name, member_key) for member_key in member.keys]
        listed += [(agent.name, agent.key) for agent in agent_keys_of(logged.policy)]
    return listed


def scan_root_only_key_ids(org: InMemoryOrg) -> set[str]:
    in_roots = set[str]()
    in_policies = set[str]()
    for logged in all_policies(org.store):
        in_roots |= {root_key.id for root_key in logged.root.keys}
        in_policies |= {policy_key.id for policy_key in logged.policy.keys}
    return in_roots - in_policies


def assert_lookups_match_a_scan(org: InMemoryOrg) -> None:
    """Compare every indexed lookup with the answer from a plain scan that shares no code with it."""
    listed = scan_listed_keys(org)
    owners = {listed_key.id: (name, listed_key) for name, listed_key in listed}
    assert find_owners(org.store, {*owners, key("stranger").id}) == owners

    root_only = scan_root_only_key_ids(org)
    for name in NAMES:
        assert find_keys_of(org.store, name) == {
            key_id: listed_key
            for key_id, (owner, listed_key) in owners.items()
            if owner == name and key_id not in root_only
        }

    hybrid_keys = [listed_key for _, listed_key in listed if listed_key.mldsa44]
    newest = {hybrid.id: hybrid.mldsa44 for hybrid in hybrid_keys}
    used = {hybrid.mldsa44 for hybrid in hybrid_keys}
    context = PolicyContext(state=org.state, history=org.store, stored_before=lambda _: 0)
    for pooled in POOL:
        assert find_owners(org.store, {pooled.id}).get(pooled.id) == owners.get(pooled.id)
        for second in SECOND_KEYS[1:]:
            is_reused = second in used and second != newest.get(pooled.id)
            assert reuses_second_key([replace(pooled, mldsa44=second)], context) == is_reused


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.slow
def test_lookups_match_a_scan_while_keys_move_at_random(seed: int) -> None:
    org = InMemoryOrg()
    for _ in change_at_random(org, Random(seed)):
        assert_lookups_match_a_scan(org)
