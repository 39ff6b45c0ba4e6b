# SPDX-License-Identifier: Apache-2.0
"""The difference between two policies in words.  Signers read it before, and auditors afterwards.

Something weakens if it may let a release pass that would not have passed, or gives anybody more say.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Set
from datetime import timedelta
from operator import itemgetter
from typing import Final

from quorumseal.frozen import Frozen, replace
from quorumseal.governance.drafts import ROOT_ROLE
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.governance.key_share_holders import find_new_agents, holders_text
from quorumseal.governance.policy_config import EVERYONE, witness_owner
from quorumseal.governance.policy_context import Owners
from quorumseal.kernel.policy import Action, Policy, Root, Rule
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.signers import Key, Signer, SignerList
from quorumseal.policy_text.formatting import (
    account_text,
    all_of,
    calendar_text,
    expiry_text,
    former_key_text,
    job_text,
    key_text,
    release_key_text,
    root_text,
    rule_text,
    some_of,
    source_text,
    span_text,
)
from quorumseal.rules.policy_settings import (
    PolicySettings,
    agent_keys_of,
    require_settings,
    settings_of,
    unblocks_of,
)
from quorumseal.terminal.times import duration_text


class PolicyChange(Frozen, kw_only=False):
    """One line of it."""

    about: str
    text: str
    weakens: bool = False


_NOBODY: Final[Owners] = {}
_SETTINGS: Final[dict[str, Callable[[PolicySettings], str]]] = {
    "deadline": lambda settings: span_text(settings.deadline),
    "business time": lambda settings: calendar_text(settings.calendar),
    "extensions": lambda settings: str(settings.max_extensions),
    "invited in turn": lambda settings: ", ".join(settings.turns) or "none",
    "time to veto": lambda settings: duration_text(settings.veto_window),
    "time to report": lambda settings: duration_text(settings.report_within),
    "break-glasses": lambda settings: f"{settings.break_glass_per_quarter} a quarter",
    "sources": lambda settings: "; ".join(map(source_text, settings.sources or ())) or "none",
    "demo": lambda settings: "yes" if settings.drill else "no",
}


def compare_policies(
    old_root: Root, old: Policy, new_root: Root, new: Policy, owners: Owners = _NOBODY
) -> tuple[PolicyChange, ...]:
    """Return every difference, except in the references to the past that each policy updates."""
    return (
        *_signers(old, new),
        *_keys(old, new, owners),
        *_unblocked(new, owners),
        *_root(old_root, old, new_root, new),
        *_rules(old, new),
        *_log(old, new),
        *_release_keys(old, new),
        *_settings(old, new),
        *_unreadable(old_root, new_root),
        *_changed("holds until", expiry_text(old.expires), expiry_text(new.expires)),
    )


def _unblocked(new: Policy, owners: Owners) -> Iterator[PolicyChange]:
    keys = (
        (owners[key_id][0], fingerprint(owners[key_id][1])) if key_id in owners else ("unknown", key_id)
        for key_id in sorted(unblocks_of(new))
    )
    for name, key in sorted(keys):
        yield PolicyChange(name, f"unblocked: {key}", weakens=True)


def _changed(about: str, was: str, now: str, *, weakens: bool = False) -> Iterator[PolicyChange]:
    if was != now:
        yield PolicyChange(about, f"{now} (was: {was})", weakens)


def _signers(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    before, after = ({signer.name: signer for signer in policy.signers} for policy in (old, new))
    vetoing = {role for rule in new.rules for role in rule.veto}
    for name in sorted(before.keys() | after.keys()):
        if name not in after:
            yield PolicyChange(name, "leaves")
        elif name not in before:
            yield PolicyChange(name, f"joins as {_standing(after[name])}", weakens=True)
        else:
            was, now = before[name], after[name]
            weakens = was.machine != now.machine or bool(
                now.roles - was.roles or (was.roles - now.roles) & vetoing
            )
            yield from _changed(name, _standing(was), _standing(now), weakens=weakens)


def _standing(signer: Signer) -> str:
    usual = set() if signer.machine else {EVERYONE}
    roles = all_of(signer.roles - usual) if signer.roles - usual else "no role"
    outside = "" if usual <= signer.roles else f", not in {EVERYONE}"
    return f"a {'machine' if signer.machine else 'person'} in {roles}{outside}"


def _keys(old: Policy, new: Policy, owners: Owners) -> Iterator[PolicyChange]:
    before, after = _held(old), _held(new)
    was, now = ({key.id: key.good_until for key in policy.revoked_keys} for policy in (old, new))
    for name, kind, key in sorted([*_sorted(before - after), *_sorted(after - before)], key=itemgetter(0)):
        if (name, kind, key) in after:
            yield PolicyChange(name, f"new {kind} {key_text(key)}", weakens=True)
        else:
            yield PolicyChange(name, f"{kind} {'revoked' if key.id in now else 'removed'}: {key_text(key)}")
    said = {key.id for _, _, key in before - after}
    for key_id in sorted(was.keys() | now.keys()):
        named = former_key_text(key_id, owners)
        if key_id not in now:
            yield PolicyChange("revoked key", f"{named} counts again for all that it signed", weakens=True)
        elif key_id in was and was[key_id] != now[key_id]:
            yield PolicyChange("revoked key", f"{named} is good up to another release than before")
        elif key_id not in was and key_id not in said:
            yield PolicyChange("revoked key", named)


def _held(policy: Policy) -> set[tuple[str, str, Key]]:
    agents = {(key.name, "agent", key.key) for key in agent_keys_of(policy)}
    witnesses = {(witness_owner(witness.name), "agent", witness.key) for witness in policy.log.witnesses}
    return _signing(policy) | agents | {(name, "witness key", key) for name, _, key in witnesses - agents}


def _signing(signer_list: SignerList) -> set[tuple[str, str, Key]]:
    return {(signer.name, "key", key) for signer in signer_list.signers for key in signer.keys}


def _sorted(held: Set[tuple[str, str, Key]]) -> list[tuple[str, str, Key]]:
    return sorted(held, key=lambda each: (each[0], each[1] != "key", key_text(each[2])))


def _root(old_root: Root, old: Policy, new_root: Root, new: Policy) -> Iterator[PolicyChange]:
    if new_root == old_root:
        return
    yield from _changed("organisation", old_root.organisation, new_root.organisation, weakens=True)
    was, now = root_text(old_root), root_text(new_root)
    if was == now:
        yield PolicyChange("root", f"is renewed; still {now}")
    gains = not _memberships(new_root) <= _memberships(old_root)
    yield from _changed("root", was, now, weakens=gains or _asks_less(old_root.quorum, new_root.quorum))
    for name, _, key in _sorted(_signing(new_root) - _signing(old_root) - _signing(new)):
        yield PolicyChange("root", f"new key of {name}, for the root alone: {key_text(key)}", weakens=True)
    for name, _, key in _sorted(_signing(old_root) - _signing(new_root) - (_signing(old) - _signing(new))):
        if any(signer.name == name for signer in new_root.signers):
            yield PolicyChange("root", f"no longer has a key of {name}: {key_text(key)}")


def _memberships(root: Root) -> set[tuple[str, str]]:
    return {(signer.name, role) for signer in root.signers for role in signer.roles}


def _asks_less(old: Iterable[RoleRequirement], new: Iterable[RoleRequirement]) -> bool:
    now = {requirement.role: requirement for requirement in new}
    return any(
        was.role not in now
        or now[was.role].threshold < was.threshold
        or not was.checks <= now[was.role].checks
        for was in old
    )


def _rules(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    """Follow each product, so that none moves to a weaker rule unsaid."""
    before, after = _by_product(old), _by_product(new)
    together: dict[tuple[Action, Rule | None, Rule | None], list[str]] = defaultdict(list)
    for action, product in dict.fromkeys([*after, *before]):
        together[action, before.get((action, product)), after.get((action, product))].append(product)
    for (action, was, now), products in together.items():
        before_text, now_text = ("has no rule" if rule is None else rule_text(rule) for rule in (was, now))
        if before_text != now_text:
            text = f"of {all_of(products)} {now_text} (was: {before_text})"
            yield PolicyChange(str(action), text, _is_weaker(action, was, now))


def _by_product(policy: Policy) -> dict[tuple[Action, str], Rule]:
    bare = ((rule.products, replace(rule, products=frozenset())) for rule in policy.rules)
    return {(rule.action, product): rule for products, rule in bare for product in sorted(products)}


def _is_weaker(action: Action, was: Rule | None, now: Rule | None) -> bool:
    if was is None or now is None:
        return was is None or not action.releases
    return (
        _asks_less(was.quorum, now.quorum)
        or now.requester_counts > was.requester_counts
        or now.requesters != was.requesters  # with fewer, a machine that could ask gets a seat (C4)
        or not was.veto <= now.veto
        or not now.waivable <= was.waivable
        or (now.lasts or timedelta(0)) > (was.lasts or timedelta(0))
    )


def _log(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    was, now = old.log, new.log
    yield from _changed("log", now=now.origin, was=was.origin, weakens=True)
    yield from _changed("log's key", key_text(was.key), key_text(now.key))
    before, after = ([witness.name for witness in log.witnesses] for log in (was, now))
    before_text, now_text = (
        some_of(log.threshold, [witness_owner(witness.name) for witness in log.witnesses])
        for log in (was, now)
    )
    weakens = now.threshold < was.threshold or not set(after) <= set(before)
    yield from _changed("witnesses", before_text, now_text, weakens=weakens)


def _release_keys(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    before, after = ({key.key: key.products for key in policy.release_keys} for policy in (old, new))
    for key in sorted(before.keys() | after.keys(), key=key_text):
        was, now = before.get(key), after.get(key)
        if now is None:
            yield PolicyChange("release key", f"removed: {key_text(key)}")
        elif was != now:
            text = release_key_text(key, now) + (f" (was: {all_of(was)})" if was else "")
            yield PolicyChange("release key", text, weakens=was is None or not now <= was)


def _settings(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    was, now = settings_of(old), settings_of(new)
    if isinstance(was, PolicySettings) and isinstance(now, PolicySettings):
        yield from (*_holders(old, new), *_rule_settings(was, now), *_jobs(old, new))
    elif old.notes != new.notes:
        yield PolicyChange("settings", "they change, and this version cannot read them", weakens=True)


def _holders(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    was, now = require_settings(old).holders, require_settings(new).holders
    if now is not None and (was is None or (was.key, was.making) != (now.key, now.making)):
        yield PolicyChange("holders", f"{holders_text(now)}; each has signed that they made it together")
        return
    newcomers = find_new_agents(old, new)
    weakens = was is not None and (now is None or now.needed < was.needed or bool(newcomers))
    yield from _changed("holders", holders_text(was), holders_text(now), weakens=weakens)
    if newcomers:
        yield PolicyChange("holders", f"a share goes to a new agent of {all_of(newcomers)}", weakens=True)


def _rule_settings(was: PolicySettings, now: PolicySettings) -> Iterator[PolicyChange]:
    weaker = {
        "extensions": now.max_extensions > was.max_extensions,
        "time to veto": now.veto_window < was.veto_window,
        "time to report": now.report_within > was.report_within,
        "break-glasses": now.break_glass_per_quarter > was.break_glass_per_quarter,
        "sources": not {*(was.sources or ())} <= {*(now.sources or ())},
        "demo": was.drill,
    }
    for about, text_of in _SETTINGS.items():
        yield from _changed(about, text_of(was), text_of(now), weakens=weaker.get(about, False))


def _jobs(old: Policy, new: Policy) -> Iterator[PolicyChange]:
    def said(settings: PolicySettings) -> list[tuple[str, str]]:
        jobs = [("job", job_text(job)) for job in settings.jobs or ()]
        return jobs + [("account", account_text(account)) for account in settings.accounts or ()]

    was, now = require_settings(old), require_settings(new)
    before, after = said(was), said(now)
    yield from (
        PolicyChange(about, f"no longer: {text}") for about, text in before if (about, text) not in after
    )
    yield from (PolicyChange(*each, weakens=True) for each in after if each not in before)
    for name in sorted((was.job_machines - now.job_machines) & {signer.name for signer in new.signers}):
        yield PolicyChange(name, "needs no token any more, though the coordinator has its key", weakens=True)


def _unreadable(old_root: Root, new_root: Root) -> Iterator[PolicyChange]:
    """No agent of ours signs these, but a root may have used another program."""

    def rest(root: Root) -> object:
        members = [(signer.name, signer.machine, signer.roles) for signer in root.signers]
        odd = [member for member in members if member[1:] != (False, frozenset({ROOT_ROLE}))]
        checks = [
            requirement for requirement in root.quorum if requirement.checks or requirement.role != ROOT_ROLE
        ]
        return root.notes, odd, checks

    if rest(old_root) != rest(new_root):
        yield PolicyChange("besides", "something changes that no policy.toml can say", weakens=True)
