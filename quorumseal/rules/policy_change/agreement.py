# SPDX-License-Identifier: Apache-2.0
"""Who must agree to a policy change besides the present governance, and who does.

The next governance must agree, which proves that its members exist and can sign. A rule's own quorum must
agree if the rule would permit more than now (the threat model says how those who govern get round that).
Its members agree by silence after three days: one may be ill, gone, or without the key that is to be
replaced.
"""

from collections.abc import Collection, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Final

from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules.policy.policy import KINDS_WITH_RULE, PROVENANCE, Kind, Policy
from quorumseal.rules.policy.quorum import Need, PageSupport, quorum_met, quorum_met_without
from quorumseal.rules.policy.rule import Rule
from quorumseal.rules.policy.signers import Signer
from quorumseal.rules.policy_change.succession import is_replaced
from quorumseal.value import Value, replace

TIME_TO_OBJECT: Final = timedelta(hours=72)


class Opinion(Value):
    """A signer's approval or rejection of a policy change."""

    signer: str
    key: PublicKey
    agrees: bool
    instead_of: tuple[str, str] | None = None
    """The member whose place a deputy takes, and the role."""


class Side(Value):
    """A quorum that must agree, with the decisions that count in it.

    One approval counts on each side whose policy lists its key.
    """

    policy: Policy
    needs: tuple[Need, ...]
    consents: Mapping[str, frozenset[str]]
    rejecting: frozenset[str]
    support: PageSupport

    @property
    def is_met(self) -> bool:
        return quorum_met(self.needs, self.consents)

    @property
    def is_met_by_silence(self) -> bool:
        """Whether the members who did not reject are enough.

        People who have passkeys alone cannot reject. So this fails, too, once too few are left whose own
        agents could support them.
        """
        return quorum_met_without(self.needs, self.rejecting, self.support)

    def is_asked(self, signer: str, key: PublicKey, *, at: datetime) -> bool:
        return bool(_roles_of(signer, self.needs)) and _is_key_of(self.policy, signer, key, at)


class Agreement(Value):
    """How far the sides agree to a policy change, once the present governance did."""

    new: Policy
    governing: Side
    weakened: Mapping[str, Side]
    """The quorum of each rule that would permit more than now."""

    @property
    def sides(self) -> tuple[Side, ...]:
        return (self.governing, *self.weakened.values())

    def roles_of(self, signer: str) -> frozenset[str]:
        return frozenset(need.role for side in self.sides for need in side.needs if signer in need.members)

    @property
    def holds(self) -> bool:
        return all(side.is_met for side in self.sides)

    @property
    def holds_by_silence(self) -> bool:
        return self.governing.is_met and all(side.is_met_by_silence for side in self.weakened.values())


def count_agreement(old: Policy, new: Policy, opinions: Iterable[Opinion], *, at: datetime) -> Agreement:
    opinions = tuple(opinions)
    return Agreement(
        new=new,
        governing=_side(new, new.governance_rule, opinions, at),
        weakened={name: _side(old, old.rules[name], opinions, at) for name in weakened_rules(old, new)},
    )


def _side(policy: Policy, rule: Rule, opinions: Iterable[Opinion], at: datetime) -> Side:
    counted = [opinion for opinion in opinions if _is_key_of(policy, opinion.signer, opinion.key, at)]
    needs = policy.needs(rule.quorum)
    for opinion in counted:
        if opinion.instead_of is not None:
            needs = _with_deputy(policy, needs, opinion.signer, *opinion.instead_of)
    rejecting = frozenset(opinion.signer for opinion in counted if not opinion.agrees)
    agreeing = {opinion.signer for opinion in counted} - rejecting
    consents = {who: _roles_of(who, needs) for who in agreeing}
    support = policy.page_support(rule)
    return Side(policy=policy, needs=needs, consents=consents, rejecting=rejecting, support=support)


def _is_key_of(policy: Policy, signer: str, key: PublicKey, at: datetime) -> bool:
    known = policy.signers.get(signer)
    return known is not None and any(k.key == key for k in known.signing_keys(at=at, past_end=True))


def _roles_of(signer: str, needs: Iterable[Need]) -> frozenset[str]:
    return frozenset(need.role for need in needs if signer in need.members)


def _with_deputy(
    policy: Policy, needs: tuple[Need, ...], deputy: str, member: str, role: str
) -> tuple[Need, ...]:
    """Seat a deputy instead of a member, so that neither counts elsewhere.

    Nothing changes if the policy lists no such deputy, or the role is not asked.
    """
    known = policy.roles.get(role)
    if known is None or member not in known.members or deputy not in known.deputies:
        return needs
    if not any(need.role == role for need in needs):
        return needs
    both = {deputy, member}
    return tuple(
        replace(need, members=need.members - both | ({deputy} if need.role == role else set()))
        for need in needs
    )


def weakened_rules(old: Policy, new: Policy) -> tuple[str, ...]:
    """Return the rules in use that would permit more after the change.

    All rules count as weakened if fewer witnesses vouch for the log, since the log proves approvals and
    objections; if there is a new release key, which signs for every product, or a new agent with a share of
    one; or if there are new guardians, who could revoke the keys of all objectors. So do the rules of a
    removed product: it could return under any other rule.
    """
    every = (
        new.log.cosignatures < old.log.cosignatures
        or not {each.key for each in new.release_keys} <= {each.key for each in old.release_keys}
        or _opens_shared_key(old, new)
        or not new.guardian_people <= old.guardian_people - _changed_signers(old, new)
    )
    followed = {
        (kinds[kind], new.products[product][kind] if product in new.products else None)
        for product, kinds in old.products.items()
        for kind in KINDS_WITH_RULE
    }
    gaining = _gaining_roles(old, new)
    found = {
        rule
        for rule, after in followed
        if every or after is None or _permits_more(old.rules[rule], new.rules[after], gaining)
    }
    found |= {old.products[product][Kind.RELEASE] for product in products_with_other_source(old, new)}
    return tuple(sorted(found))


def _opens_shared_key(old: Policy, new: Policy) -> bool:
    """Whether other agents, or fewer of them, could sign with a release key in shares."""
    after, keys = _list_shares(new), {each.key for each in new.release_keys}
    return any(
        key in keys and (key not in after or not after[key][0] <= agents or after[key][1] < needed)
        for key, (agents, needed) in _list_shares(old).items()
    )


def _list_shares(policy: Policy) -> dict[PublicKey, tuple[frozenset[PublicKey | None], int]]:
    """Return the agents that have shares of each release key, and how many of them sign."""
    return {
        key.key: (frozenset(policy.signers[name].witness for name in held.names), held.needed)
        for signer in policy.signers.values()
        if (held := signer.holders) is not None
        for key in signer.keys
    }


def products_with_other_source(old: Policy, new: Policy) -> frozenset[str]:
    """Return the products that may now come from a repository from which they could not come before.

    The first source of a product counts if its rule asks for provenance: until now, none could pass.
    """
    return frozenset(
        product
        for product, kinds in old.products.items()
        if old.source_of(product) != new.source_of(product)
        if old.source_of(product) is not None or PROVENANCE in old.rules[kinds[Kind.RELEASE]].all_checks
    )


def _permits_more(rule: Rule, after: Rule, gaining: Collection[str]) -> bool:
    """Whether fewer people, other ones or other keys could approve by the next rule."""
    asked = {threshold.role: threshold.count for threshold in after.quorum}
    roles = {threshold.role for threshold in rule.quorum}
    if after.emergency is not None and rule.emergency is not None:
        roles |= {threshold.role for threshold in rule.emergency.quorum}
    return (
        any(asked.get(threshold.role, 0) < threshold.count for threshold in rule.quorum)
        or not (rule.checks <= after.checks and rule.veto <= after.veto)
        or any(not each.checks <= after.checks | after.checks_of({each.role}) for each in rule.role_checks)
        or after.emergency not in (None, rule.emergency)
        or not roles.isdisjoint(gaining)
    )


def _gaining_roles(old: Policy, new: Policy) -> frozenset[str]:
    """Return the roles that gain a member, a deputy, or a key of one.

    A deputy who becomes a member counts as gained: before, members decided whether the deputy stands in.
    """
    other = _changed_signers(old, new)
    return frozenset(
        name
        for name, after in new.roles.items()
        if (before := old.roles.get(name)) is not None
        and (
            after.members - before.members
            or after.deputies - before.deputies - before.members
            or (after.members | after.deputies) & other
        )
    )


def _changed_signers(old: Policy, new: Policy) -> frozenset[str]:
    return frozenset(name for name, each in new.signers.items() if _is_changed(old.signers.get(name), each))


def _is_changed(before: Signer | None, after: Signer) -> bool:
    """Whether a name gets another kind, an additional key, or a replaced key back; or cannot object any more.

    With passkeys alone, or a key that begins later, a person could not object to the next change. A later
    end of a key in use permits nothing more: it is the same person with the same key.
    """
    if before is None or before.kind is not after.kind:
        return True
    if after.has_passkeys_alone and not before.has_passkeys_alone:
        return True
    known = {key.key: key for key in before.keys}
    return any(
        (had := known.get(key.key)) is None
        or key.valid_from > had.valid_from
        or (key.valid_until > had.valid_until and is_replaced(had, before.keys))
        for key in after.keys
    )
