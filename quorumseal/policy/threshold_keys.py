# SPDX-License-Identifier: Apache-2.0
"""Checks the threshold keys in a proposal, and finds what the holders' operators have yet to accept."""

from collections.abc import Iterator, Sequence

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Action, Policy, Rule
from quorumseal.kernel.signers import Key
from quorumseal.policy.policy_diff import is_weaker_rule
from quorumseal.policy.report_types import PolicyNotice, invalid, notice, unsafe
from quorumseal.policy.satisfiability import can_reach_quorum, roles_in
from quorumseal.statements.policy_settings import (
    HOLDERS,
    ThresholdKey,
    agent_keys_of,
    has_readable_settings,
    require_settings,
    targets_in,
    threshold_keys_of,
)
from quorumseal.statements.sbom_files import exempts_sboms
from quorumseal.threshold.acceptance import Approver, accepted_approvers
from quorumseal.threshold.shares import combine_shares


class ProductTerms(Frozen):
    """The settings that say what must be built from which source, and which image names are signed."""

    source: str | None
    images: frozenset[tuple[str, str]]
    """The staging repository and the location of each image target."""
    exempts_sboms: bool = False

    @classmethod
    def of(cls, policy: Policy, product: str) -> ProductTerms:
        targets = (target for target in targets_in(policy) if target.product == product)
        images = frozenset((target.staging, str(target.location)) for target in targets if target.staging)
        source = require_settings(policy).source_of(product)
        return cls(source=source, images=images, exempts_sboms=exempts_sboms(policy, product))


class UnacceptedChanges(Frozen):
    """What would newly count on a holder if its operator accepted the active policy."""

    approvers: frozenset[Approver]
    rule: Rule | None
    """The release rule, unless it is at least as strict as all the rules that the holder applies now."""
    terms: ProductTerms | None
    """The product's terms, unless they are the accepted ones."""

    def __bool__(self) -> bool:
        return bool(self.approvers or self.rule or self.terms)


def holder_machines_of(policy: Policy) -> frozenset[str]:
    """Return the machine signers that have the role ``holders``, whether or not a key lists them yet."""
    return frozenset(signer.name for signer in policy.signers if signer.machine and HOLDERS in signer.roles)


def find_unaccepted(policies: Sequence[Policy], active: Policy, product: str) -> UnacceptedChanges:
    """Compare the active policy with what a holder counts now.

    A comparison with only the accepted policy would miss a key that was removed and later put back.

    Args:
        policies: The policies from the accepted one to the active one, or none if nothing was accepted.
        active: The policy that the operator would accept.
        product: The product that the holder's key signs.
    """
    approvers = accepted_approvers([active], product)
    rule = active.find_rule(Action.RELEASE, product)
    terms = ProductTerms.of(active, product)
    if not policies or rule is None:
        return UnacceptedChanges(approvers=approvers, rule=rule, terms=terms)

    applied = (policy.find_rule(Action.RELEASE, product) for policy in policies)
    comparable = (replace(old, requesters=rule.requesters) if old else None for old in applied)
    is_weaker = any(is_weaker_rule(Action.RELEASE, old, rule) for old in comparable)
    has_new_terms = terms != ProductTerms.of(policies[0], product)

    return UnacceptedChanges(
        approvers=approvers - accepted_approvers(policies, product),
        rule=rule if is_weaker else None,
        terms=terms if has_new_terms else None,
    )


def check_threshold_key(organization: str, product: str, key: ThresholdKey) -> None:
    """Raise an error unless every share has a valid proof, and the shares add up to the listed key."""
    if Key.of(combine_shares(organization, product, key.shares)).id != key.key:
        raise unsafe("shares_do_not_match", product=product)


def check_threshold_keys(organization: str, current: Policy, policy: Policy) -> None:
    """Check the threshold keys of a proposed policy.

    The holders of a new key must have agents. Later, a holder may lack one, because a compromised computer or
    a departing person must be removable at once.
    """
    before = threshold_keys_of(current)
    after = threshold_keys_of(policy)

    for product, key in after.items():
        check_threshold_key(organization, product, key)
        if machines := key.holders & require_settings(policy).job_machines:
            raise invalid("ci_machine_holds_share", machine=min(machines))
        if key != before.get(product):
            if missing := _holders_without_agent(key, policy):
                raise invalid("holder_not_joined", names=missing)

    # Every holder refuses to sign if the list differs from the one that it accepted.
    listed = {release_key.key.id for release_key in policy.release_keys}
    for product, key in before.items():
        if key.key in listed and after.get(product) != key:
            raise unsafe("shares_do_not_match", product=product)

    for rule in policy.rules:
        if after and HOLDERS in roles_in(rule):
            raise invalid("holders_role_in_rule", rule=rule)


def find_weak_keys(policy: Policy) -> Iterator[PolicyNotice]:
    """Warn about each threshold key with too few holders for every role of its release rule to have one."""
    for product, key in threshold_keys_of(policy).items():
        rule = policy.find_rule(Action.RELEASE, product)
        if rule and len(key.shares) < len(rule.quorum):
            yield notice("too_few_holders", product=product, holders=len(key.shares), roles=len(rule.quorum))


def find_holder_effects(current: Policy, policy: Policy) -> Iterator[PolicyNotice]:
    """Say whose operators have to accept a proposed policy before their key signs everything under it."""
    for product, key in find_keys_to_accept(current, policy):
        yield notice("acceptance_needed", product=product, names=key.holders)


def find_keys_to_accept(current: Policy, policy: Policy) -> Iterator[tuple[str, ThresholdKey]]:
    """Yield each product and key whose holders have to accept the change from ``current`` to ``policy``."""
    for product, key in threshold_keys_of(policy).items():
        is_known = key == threshold_keys_of(current).get(product) and has_readable_settings(current)
        since_acceptance = [current, policy] if is_known else []
        if find_unaccepted(since_acceptance, policy, product):
            yield product, key


def find_release_key_warnings(current: Policy, policy: Policy) -> Iterator[PolicyNotice]:
    """Warn about a proposed policy that withdraws signatures, or under which a threshold key cannot sign."""
    image_products = {target.product for target in targets_in(policy) if target.is_image and target.publisher}
    for listed in current.release_keys:
        if listed not in policy.release_keys:
            yield notice("signatures_withdrawn", products=listed.products)
            for product in sorted(listed.products & image_products):
                yield notice("images_keep_signatures", product=product)

    for product, key in threshold_keys_of(policy).items():
        if names := _holders_without_agent(key, policy) - _holders_without_agent(key, current):
            yield notice("holder_removed", product=product, names=names)

        with_agents = (signer for signer in policy.signers if not all(key.is_passkey for key in signer.keys))
        rule = policy.find_rule(Action.RELEASE, product)
        if rule and not can_reach_quorum(rule, with_agents):
            yield notice("agents_needed", product=product)


def _holders_without_agent(key: ThresholdKey, policy: Policy) -> frozenset[str]:
    return key.holders - {agent.name for agent in agent_keys_of(policy)}
