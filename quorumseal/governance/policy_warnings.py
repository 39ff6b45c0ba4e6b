# SPDX-License-Identifier: Apache-2.0
"""What a policy that works is still short of, and what one lost key would cost."""

from collections.abc import Iterator
from datetime import datetime, timedelta
from typing import Final

from quorumseal.governance.defaults import MIN_PEOPLE_IN_LARGE_TEAM, members_by_role
from quorumseal.governance.eligible_approvers import asking_in_vain, can_be_filled, indispensable, rules_for
from quorumseal.governance.policy_config import witness_owner
from quorumseal.kernel.policy import Action, Policy, Root, Rule
from quorumseal.kernel.quorum import count_seats
from quorumseal.policy_text.formatting import all_of, expiry_text
from quorumseal.terminal.formatting import count_text, names_text

RENEWAL_NOTICE: Final = timedelta(days=60)


def advise(root: Root, policy: Policy, *, at: datetime) -> list[str]:
    """Return sentences without full stops, the gravest first."""
    found = [
        *_expiry(policy, at),
        *_root(root, policy),
        *_rules(policy),
        *_break_glasses(policy),
        *_witnesses(policy),
    ]
    return list(dict.fromkeys(found))


def cost_of_lost_key(root: Root) -> str:
    if stuck := _irreplaceable(root):
        return f"of {all_of(stuck, 'or')} can never be replaced, and nothing can change again"
    return "is blocked by its owner or any 2, and replaced by the root"


def _irreplaceable(root: Root) -> list[str]:
    """Return the members whose only key the root cannot do without."""
    able = [signer for signer in root.signers if signer.keys]
    return (
        [signer.name for signer in able if len(signer.keys) == 1]
        if len(able) <= count_seats(root.quorum)
        else []
    )


def _expiry(policy: Policy, at: datetime) -> Iterator[str]:
    if policy.expires - at <= RENEWAL_NOTICE:
        when = expiry_text(policy.expires)
        yield f"Nothing is released from {when} on, unless the policy is renewed: policy edit --renew"


def _root(root: Root, policy: Policy) -> Iterator[str]:
    threshold = count_seats(root.quorum)
    members = {signer.name for signer in root.signers}
    if threshold == 1:
        yield "One member of the root can change everything, and so can a thief of that key"
    if stuck := _irreplaceable(root):
        yield f"The root needs {all_of(stuck)}, so each should add a spare key: key rotate --spare"
    if len(members) >= MIN_PEOPLE_IN_LARGE_TEAM:
        by_role = members_by_role(
            {signer.name: signer.roles for signer in policy.signers if signer.name in members}
        )
        for role, names in by_role.items():
            if threshold <= len(names) < len(members):
                yield f"Those in {role} can change everything without any other role"
    largest = max((count_seats(rule.quorum) for rule in policy.rules), default=0)
    if threshold < min(largest, len(members) - 1):
        yield f"{threshold} of the root can lower a rule that needs {largest}"


def _rules(policy: Policy) -> Iterator[str]:
    able = [signer for signer in policy.signers if signer.keys]
    for rule in policy.rules:
        if not can_be_filled(rule, able):
            yield f"Too few have keys for a {rule.action} of {_products(rule)}"
        elif in_vain := asking_in_vain(rule, able):
            who = all_of(in_vain, "or")
            yield f"If {who} asks for a {rule.action} of {_products(rule)}, too few are left to approve"
        elif rule.action is Action.RELEASE and (needed := indispensable(rule, able)):
            yield f"Without {all_of(needed, 'or')}, {_products(rule)} cannot be released"
    for rule in rules_for(Action.RELEASE, policy.rules):
        if lasting := {
            product for product in rule.products if policy.find_rule(Action.REVOKE, product) is None
        }:
            yield f"No release of {names_text(sorted(lasting), 'or')} can be revoked: no rule says how"


def _break_glasses(policy: Policy) -> Iterator[str]:
    for rule in rules_for(Action.BREAK_GLASS, policy.rules):
        for full in (
            each for each in rules_for(Action.RELEASE, policy.rules) if each.products & rule.products
        ):
            if _people_needed(rule) >= _people_needed(full):
                people = count_text(count_seats(rule.quorum), "person", "people")
                yield f"Break-glass needs {people}, no fewer than a release"
            elif len(policy.persons) >= MIN_PEOPLE_IN_LARGE_TEAM and len(rule.quorum) == 1 < len(full.quorum):
                yield f"People of one role can release {_products(rule)} by break-glass"


def _people_needed(rule: Rule) -> int:
    return count_seats(rule.quorum) + (not rule.requester_counts)


def _witnesses(policy: Policy) -> Iterator[str]:
    if len(policy.log.witnesses) == policy.log.threshold:
        names = all_of((witness_owner(witness.name) for witness in policy.log.witnesses), "or")
        yield f"Nothing is published while the agent of {names} is off"


def _products(rule: Rule) -> str:
    return names_text(sorted(rule.products), "or", limit=3)
