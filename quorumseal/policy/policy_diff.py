# SPDX-License-Identifier: Apache-2.0
"""Computes the differences between two policies.

Administrators read the differences before they sign a proposal, and auditors read them afterward. The list
must be complete, because the author of a proposal could hide a key or a weaker rule in any field that is not
compared. ``tests/policy/test_nothing_hidden.py`` checks this for every field.

A change is marked with ``weakens`` if it may allow a release that was not possible before, or if it gives
anyone more authority. The mark asks for attention. Routine changes, such as adding a signer, have it too.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Set
from datetime import timedelta
from operator import itemgetter
from typing import Final, TypeAlias

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action, Policy, Root, Rule
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.signers import Key, SignerList, load_key
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_and_release_history import Owners
from quorumseal.policy.policy_config import administrators_of, witnesses_of
from quorumseal.policy.proposal_builder import ROOT_ROLE
from quorumseal.policy.report_types import PolicyChange, PolicyFact, change
from quorumseal.replay.stops import witness_owner
from quorumseal.statements.policy_settings import (
    PolicySettings,
    agent_keys_of,
    publishers_of,
    require_settings,
    settings_of,
    unblocks_of,
)

_ListedKey: TypeAlias = tuple[str, str, Key]
"""The name of a key's owner, the key's purpose ("signing", "agent", or "witness"), and the key."""
_NO_OWNERS: Final[Owners] = {}
_SECOND_KEY_CHANGES: Final = {
    (False, True): "second_key_added",
    (True, False): "second_key_removed",
    (True, True): "second_key_replaced",
}
"""The kind of change, by whether the key was hybrid before and whether it is hybrid afterward."""


def compare_policies(
    old_root: Root, old: Policy, new_root: Root, new: Policy, owners: Owners = _NO_OWNERS
) -> tuple[PolicyChange, ...]:
    """Return every difference between two policies and their roots of trust.

    The fields that link a document to its predecessors are not compared, because they change every time.
    ``owners`` supplies the owner and the fingerprint of keys that the policies mention only by ID.
    """
    return (
        *_compare_signers(old, new),
        *_compare_keys(old, new, owners),
        *_unblocked_keys(new, owners),
        *_compare_roots(old_root, old, new_root, new),
        *_compare_rules(old, new),
        *_compare_logs(old, new),
        *_compare_release_keys(old, new),
        *_compare_settings(old, new),
        *_compare_unsupported_fields(old_root, new_root),
        *_changed("expires", old.expires, new.expires),
    )


def _unblocked_keys(new: Policy, owners: Owners) -> Iterator[PolicyChange]:
    keys = (
        (owners[key_id][0], fingerprint(owners[key_id][1])) if key_id in owners else ("unknown", key_id)
        for key_id in sorted(unblocks_of(new))
    )
    for name, key in sorted(keys):
        yield change("key_unblocked", name, fingerprint=key, weakens=True)


def _changed(
    kind: str, old: PolicyFact, new: PolicyFact, *, weakens: bool = False, about: str = ""
) -> Iterator[PolicyChange]:
    """Yield a change with the facts ``old`` and ``new``, unless the two values are equal."""
    if old != new:
        yield change(kind, about or kind, old=old, new=new, weakens=weakens)


def _compare_signers(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    before = {signer.name: replace(signer, keys=()) for signer in old.signers}
    after = {signer.name: replace(signer, keys=()) for signer in new.signers}
    veto_roles = {role for rule in new.rules for role in rule.veto}
    for name in sorted(before.keys() | after.keys()):
        if name not in after:
            yield change("signer_removed", name)
        elif name not in before:
            yield change("signer_added", name, signer=after[name], weakens=True)
        else:
            was = before[name]
            now = after[name]
            gained = now.roles - was.roles
            lost = was.roles - now.roles
            weakens = was.machine != now.machine or bool(gained or lost & veto_roles)
            yield from _changed("signer", was, now, weakens=weakens, about=name)
    # A former publisher no longer confirms policies, so no one would notice if it kept following this one.
    for name in sorted({*publishers_of(old)} - {*publishers_of(new)}):
        yield change("publisher_removed", name, weakens=True)


def _compare_keys(old: Policy, new: Policy, owners: Owners) -> Iterator[PolicyChange]:
    before = _listed_keys(old)
    after = _listed_keys(new)
    was, now = ({key.id: key.good_until for key in policy.revoked_keys} for policy in (old, new))
    # A key whose second key changes keeps its ID, so it is reported as one change instead of two.
    earlier, later = ({_classical(listed): listed[2] for listed in keys} for keys in (before, after))
    for name, purpose, key in sorted([*_sorted(before - after), *_sorted(after - before)], key=itemgetter(0)):
        if (same := _classical((name, purpose, key))) in earlier and same in later:
            if key == later[same]:
                kind = _SECOND_KEY_CHANGES[earlier[same].is_hybrid, key.is_hybrid]
                yield change(kind, name, purpose=purpose, key=key, weakens=True)
        elif (name, purpose, key) not in after:
            yield change("key_revoked" if key.id in now else "key_removed", name, purpose=purpose, key=key)
        elif purpose == "signing" and key.is_passkey and load_key(key):
            yield change("passkey_added", name, key=key, weakens=True)
        else:
            yield change("key_added", name, purpose=purpose, key=key, weakens=True)
    already_reported = {key.id for _, _, key in before - after}
    for key_id in sorted(was.keys() | now.keys()):
        revoked = owners.get(key_id, key_id)
        if key_id not in now:
            yield change("revocation_removed", "revoked_keys", key=revoked, weakens=True)
        elif key_id in was and was[key_id] != now[key_id]:
            yield change("revocation_moved", "revoked_keys", key=revoked)
        elif key_id not in was and key_id not in already_reported:
            yield change("revocation_added", "revoked_keys", key=revoked)


def _classical(listed: _ListedKey) -> _ListedKey:
    return listed[0], listed[1], replace(listed[2], mldsa44=None)


def _listed_keys(policy: Policy) -> set[_ListedKey]:
    """Return the signers' keys. A witness key is listed separately only if it is not the agent key."""
    agents = {(key.name, "agent", key.key) for key in agent_keys_of(policy)}
    witnesses = {(witness_owner(witness.name), "agent", witness.key) for witness in policy.log.witnesses}
    return _signing_keys(policy) | agents | {(name, "witness", key) for name, _, key in witnesses - agents}


def _signing_keys(signer_list: SignerList) -> set[_ListedKey]:
    return {(signer.name, "signing", key) for signer in signer_list.signers for key in signer.keys}


def _sorted(keys: Set[_ListedKey]) -> list[_ListedKey]:
    return sorted(keys, key=lambda listed: (listed[0], listed[1] != "signing", fingerprint(listed[2])))


def _compare_roots(old_root: Root, old: Policy, new_root: Root, new: Policy) -> Iterator[PolicyChange]:
    if new_root == old_root:
        return
    yield from _changed("organization", old_root.organization, new_root.organization, weakens=True)
    was = administrators_of(old_root)
    now = administrators_of(new_root)
    if was == now:
        yield change("root_renewed", "root", administrators=now)
    gains = not _memberships(new_root) <= _memberships(old_root)
    yield from _changed("root", was, now, weakens=gains or requires_less(old_root.quorum, new_root.quorum))
    # Keys that the policy also gains or loses have already been reported by _compare_keys.
    old_keys = _signing_keys(old_root)
    new_keys = _signing_keys(new_root)
    was_offline = old_keys - _signing_keys(old)
    is_offline = new_keys - _signing_keys(new)
    for name, _, key in _sorted(is_offline - was_offline):
        yield change("root_key_added", "root", name=name, key=key, weakens=True)
    # Where offline keys are in use, it is no longer a matter of course that an everyday key joins the root.
    for name, _, key in _sorted(new_keys - is_offline - (old_keys - was_offline) if was_offline else set()):
        yield change("everyday_key_in_root", "root", name=name, key=key, weakens=True)
    for name, _, key in _sorted(old_keys - new_keys - (_signing_keys(old) - _signing_keys(new))):
        if any(signer.name == name for signer in new_root.signers):
            yield change("root_key_removed", "root", name=name, key=key)


def _memberships(root: Root) -> set[tuple[str, str]]:
    return {(signer.name, role) for signer in root.signers for role in signer.roles}


def requires_less(old: Iterable[RoleRequirement], new: Iterable[RoleRequirement]) -> bool:
    """Return whether the new quorum drops a role, lowers a threshold, or drops a required check."""
    now = {requirement.role: requirement for requirement in new}
    return any(
        was.role not in now
        or now[was.role].threshold < was.threshold
        or not was.checks <= now[was.role].checks
        for was in old
    )


def _compare_rules(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    """Compare the rules product by product, so that moving a product to a weaker rule is also reported."""
    before = _rules_by_product(old)
    after = _rules_by_product(new)
    grouped: dict[tuple[Action, Rule | None, Rule | None], list[str]] = defaultdict(list)
    for action, product in dict.fromkeys([*after, *before]):
        grouped[action, before.get((action, product)), after.get((action, product))].append(product)
    for (action, was, now), products in grouped.items():
        if was != now:
            weakens = is_weaker_rule(action, was, now)
            kind = "rule_added" if was is None else "rule_removed" if now is None else "rule_changed"
            yield change(kind, str(action), products=products, old=was, new=now, weakens=weakens)


def _rules_by_product(policy: Policy) -> dict[tuple[Action, str], Rule]:
    bare = ((rule.products, replace(rule, products=frozenset())) for rule in policy.rules)
    return {(rule.action, product): rule for products, rule in bare for product in sorted(products)}


def is_weaker_rule(action: Action, was: Rule | None, now: Rule | None) -> bool:
    """Return whether changing, adding, or removing a rule may allow what was not possible before."""
    if was is None or now is None:
        # A new rule grants authority. Removing a revoke or hold rule removes a way to stop a release.
        return was is None or not action.releases
    return (
        requires_less(was.quorum, now.quorum)
        or now.requester_counts > was.requester_counts
        # Removing a requester role also weakens: a machine that can no longer request may approve (C4).
        or now.requesters != was.requesters
        or not was.veto <= now.veto
        or not now.waivable <= was.waivable
        or (now.duration or timedelta(0)) > (was.duration or timedelta(0))
    )


def _compare_logs(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    was = old.log
    now = new.log
    yield from _changed("log", was.origin, now.origin, weakens=True)
    yield from _changed("log_key", was.key, now.key)
    before, after = ({witness.name for witness in log.witnesses} for log in (was, now))
    weakens = now.threshold < was.threshold or not after <= before
    yield from _changed("witnesses", witnesses_of(old), witnesses_of(new), weakens=weakens)


def _compare_release_keys(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    before, after = ({listed.key: listed for listed in policy.release_keys} for policy in (old, new))
    for key in sorted(before.keys() | after.keys(), key=fingerprint):
        if key not in after:
            yield change("release_key_removed", "release_key", key=key)
        elif key not in before:
            yield change("release_key_added", "release_key", key=after[key], weakens=True)
        else:
            weakens = not after[key].products <= before[key].products
            yield from _changed("release_key", before[key], after[key], weakens=weakens)


def _compare_settings(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    was = settings_of(old)
    now = settings_of(new)
    if isinstance(was, PolicySettings) and isinstance(now, PolicySettings):
        yield from _compare_targets(was, now)
        yield from (*_compare_holders(was, now), *_compare_simple_settings(was, now), *_compare_ci(old, new))
    elif old.notes != new.notes:
        yield change("settings_unreadable", "settings", weakens=True)


def _compare_targets(was: PolicySettings, now: PolicySettings) -> Iterator[PolicyChange]:
    """Compare the targets. Every change is marked, because it alters what an approval causes or covers."""
    before, after = ({target.name: target for target in settings.targets or ()} for settings in (was, now))
    for name in sorted(before.keys() | after.keys()):
        if name not in after:
            yield change("target_removed", name, old=before[name], weakens=True)
        elif name not in before:
            yield change("target_added", name, new=after[name], weakens=True)
        else:
            yield from _changed("target", before[name], after[name], weakens=True, about=name)


def _compare_holders(was: PolicySettings, now: PolicySettings) -> Iterator[PolicyChange]:
    before = was.threshold_keys or ()
    after = now.threshold_keys or ()
    yield from (change("shares_removed", "holders", names=key.holders) for key in before if key not in after)
    yield from (change("shares_added", "holders", names=key.holders) for key in after if key not in before)


def _compare_simple_settings(was: PolicySettings, now: PolicySettings) -> Iterator[PolicyChange]:
    yield from _changed("deadline", was.deadline, now.deadline)
    is_shorter = now.veto_window < was.veto_window
    yield from _changed("veto_window", was.veto_window, now.veto_window, weakens=is_shorter)
    for limit in "max_extensions", "report_within", "break_glass_per_quarter":
        old = getattr(was, limit)
        new = getattr(now, limit)
        yield from _changed(limit, old, new, weakens=new > old)
    old = was.sources or ()
    new = now.sources or ()
    yield from _changed("sources", old, new, weakens=not {*old} <= {*new})
    yield from _changed("status_url", was.status_url or "none", now.status_url or "none", weakens=True)
    yield from _changed("shipped", was.shipped or "none", now.shipped or "none", weakens=True)
    yield from _changed("demo", was.demo, now.demo, weakens=was.demo)


def _compare_ci(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    """Compare the trusted CI jobs, and the CI provider accounts of the people who may trigger them."""
    was = require_settings(old)
    now = require_settings(new)
    before, after = (
        [("job", job) for job in settings.jobs or ()]
        + [("account", account) for account in settings.accounts or ()]
        for settings in (was, now)
    )
    yield from (change("ci_removed", about, old=item) for about, item in before if (about, item) not in after)
    for about, item in after:
        if (about, item) not in before:
            yield change("ci_added", about, new=item, weakens=True)
    for name in sorted((was.job_machines - now.job_machines) & {signer.name for signer in new.signers}):
        yield change("token_not_required", name, weakens=True)


def _compare_unsupported_fields(old_root: Root, new_root: Root) -> Iterator[PolicyChange]:
    """Report changes to the parts of a root of trust that ``policy.toml`` cannot express.

    Quorumseal's agent refuses to sign a change that ``policy.toml`` cannot express, but the administrators
    may have used another program.
    """

    def unsupported_fields(root: Root) -> object:
        members = [(signer.name, signer.machine, signer.roles) for signer in root.signers]
        unusual = [member for member in members if member[1:] != (False, frozenset({ROOT_ROLE}))]
        checks = [required for required in root.quorum if required.checks or required.role != ROOT_ROLE]
        return root.notes, unusual, checks

    if unsupported_fields(old_root) != unsupported_fields(new_root):
        yield change("root_unsupported", "root", weakens=True)
