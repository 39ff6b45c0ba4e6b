# SPDX-License-Identifier: Apache-2.0
"""The policy chain: a pinned version 1, and ceremonies that approved the later ones (policy.md, Change)."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from tests.second_verifier.bundle import Part, ReplayedPart, read_part, replay_part, verify_log_proof
from tests.second_verifier.envelopes import read_envelope
from tests.second_verifier.policy import Policy, check_founders, read_policy
from tests.second_verifier.refusals import require
from tests.second_verifier.strict_json import fields


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyChain:
    """Verified policies from version 1 on."""

    policies: tuple[Policy, ...]
    in_force_from: tuple[tuple[int, int], ...]
    """The index and time of the entry that put each into force."""

    def policy_in_pin(self, pin: Any) -> tuple[Policy, tuple[int, int]]:
        """Return the policy that a statement names, and since when it was in force."""
        number = pin["version"]
        known = number <= len(self.policies)
        require(known and self.policies[number - 1].digest == pin["digest"], "policy_chain.broken")
        return self.policies[number - 1], self.in_force_from[number - 1]

    def before(self, policy: Policy) -> Sequence[Policy]:
        return self.policies[: policy.version - 1]

    def since(self, policy: Policy) -> Sequence[Policy]:
        """Return a version and the later ones."""
        return self.policies[policy.version - 1 :]


def verify_policy_chain(values: Sequence[Any], trust: Any) -> PolicyChain:
    signed = read_envelope(values[0], several=True)
    first = read_policy(signed.payload)
    require(first.digest == trust.policy, "policy_chain.broken", "not the pinned one")
    require(first.version == 1 and first.organisation == trust.organisation, "policy_chain.broken")
    check_founders(first, signed)
    policies, held = [first], [(-1, 0)]
    links = []
    for value in values[1:]:
        change = fields(value, {"change": read_part})["change"]
        policies.append(_verify_next(policies, change, held[-1]))
        held.append((change.index, change.entries[-1]["at"]))
        links.append(change)
    for number, change in enumerate(links):
        keys = [(key.from_size, str(key.from_root)) for key in policies[number + 1].log_keys[1:]]
        verify_log_proof(change, [policies[number]], keys)
    require(policies[-1].version >= trust.minimum_version, "policy_chain.below_minimum")
    require(policies[trust.minimum_version - 1].digest == trust.minimum_policy, "policy_chain.broken")
    return PolicyChain(policies=tuple(policies), in_force_from=tuple(held))


def _verify_next(policies: Sequence[Policy], change: Part, held: tuple[int, int]) -> Policy:
    *earlier, before = policies
    broken = "policy_chain.broken"
    require(change.logged, broken, "it is logged")
    assert change.index is not None
    judged = replay_part(change, before, earlier)
    ceremony = judged.ceremony
    require(ceremony.said["kind"] == "policy-change", "policy.governance_short")
    require(ceremony.ended == "approved", "policy.governance_short", f"it is {ceremony.ended}")
    assert ceremony.proposed is not None
    after = read_policy(ceremony.proposed)
    require(ceremony.said["version"] == str(after.version), "policy.proposal")
    _check_follows(before, after, judged)
    require(change.index > held[0], "policy_chain.not_yet")
    return after


def _check_follows(before: Policy, after: Policy, change: ReplayedPart) -> None:
    proposal = "policy.proposal"
    require(after.version == before.version + 1 and after.previous == before.digest, proposal)
    require(after.organisation == before.organisation and after.origin == before.origin, proposal)
    require(after.drill == before.drill and change.ceremony.opened < after.expires, proposal)
    _log_keys(before, after, change)


def _log_keys(before: Policy, after: Policy, change: ReplayedPart) -> None:
    code = "policy.log_succession"
    stays = len(before.log_keys)
    require(after.log_keys[:stays] == before.log_keys and len(after.log_keys) <= stays + 1, code)
    if len(after.log_keys) > stays:
        seen = change.ceremony.said["checkpoint"]
        new = after.log_keys[-1]
        require(new.from_size <= seen["size"], code)
        require(new.from_size < seen["size"] or new.from_root == seen["root"], code)
