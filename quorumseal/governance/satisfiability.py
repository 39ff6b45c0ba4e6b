# SPDX-License-Identifier: Apache-2.0
"""Refuse a plan under which nothing could be released, witnessed, or ever changed again."""

from collections import Counter
from collections.abc import Iterable, Set
from zoneinfo import ZoneInfo

from quorumseal.governance.eligible_approvers import asking_in_vain, can_be_filled, requesters_of, rules_for
from quorumseal.governance.errors import mistake, unworkable
from quorumseal.governance.policy_config import ANYBODY, EVERYONE, PolicyConfig
from quorumseal.kernel.policy import MAX_WITNESSES, Action, Rule
from quorumseal.kernel.quorum import count_seats
from quorumseal.kernel.signers import MAX_SIGNERS, Signer
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.untrusted_text import visible


def check_plan(config: PolicyConfig, *, is_founding: bool) -> None:
    """Later on, somebody may be without a key for a while: a stolen one must go even if no other is there."""
    _check_names(config)
    with_keys = config.roles_of.keys() - config.without_keys
    if len(config.people.keys() & with_keys) < 2:
        reason = "One person cannot be a quorum: nobody approves their own request alone"
        raise unworkable(reason, "Name a second person. To play a release by yourself: quorumseal try")
    _check_reach(
        "the root", config.root & with_keys, config.root_threshold, "the policy could never change again"
    )
    witnesses = with_keys & (config.people.keys() if config.witnesses is None else config.witnesses)
    _check_reach("the witnesses", witnesses, config.witness_threshold, "nothing could be published")
    if len(witnesses) > MAX_WITNESSES or len(config.roles_of) > MAX_SIGNERS:
        raise mistake(
            f"A policy has room for {MAX_SIGNERS:,} signers, and {MAX_WITNESSES} witnesses among them"
        )
    if not rules_for(Action.RELEASE, config.rules):
        raise unworkable("No rule is for a release", 'Write a [[rule]] with action = "release".')
    for rule in config.rules:
        _check_rule(rule, config, config.without_keys if is_founding else frozenset())
    _check_release_keys(config, is_founding=is_founding)
    _check_jobs(config)


def _check_jobs(config: PolicyConfig) -> None:
    """The coordinator has the key of a job's machine, so that machine only asks for releases."""
    accounts = config.settings.accounts or ()
    _check_known("[accounts]", [account.name for account in accounts], config.people.keys(), "person")
    for (host, number), count in Counter((account.host, account.number) for account in accounts).items():
        if count > 1:
            raise mistake(f"{count} people have the account {number} at {host}")
    releases = rules_for(Action.RELEASE, config.rules)
    barred = {
        role
        for rule in config.rules
        for role in (*rule.veto, *(requirement.role for requirement in rule.quorum))
    }
    barred |= {role for rule in config.rules if rule not in releases for role in rule.requesters}
    for job in config.settings.jobs or ():
        _check_known(f"The job of {job.product}", [job.machine], config.machines.keys(), "machine")
        roles = config.machines[job.machine]
        next_step = "Give it a role of its own, among a release's requesters."
        if not any(job.product in rule.products and roles & rule.requesters for rule in releases):
            raise mistake(f"No rule lets {job.machine} ask for a release of {job.product}", next_step)
        if more := roles & barred:
            reason = f"{job.machine} may only ask for releases, but its role {min(more)} can do more"
            raise mistake(reason, next_step)
        if any(roles & rule.requesters and count_seats(rule.quorum) == 1 for rule in releases):
            reason = f"An approver who runs the coordinator could ask as {job.machine}, and release alone"
            raise mistake(reason, "Have two approve. With requester_counts = true, one is whoever pushed.")
        if job.machine in (config.witnesses or ()):
            raise mistake(f"{job.machine} cannot be a witness: the coordinator has its keys")


def _check_release_keys(config: PolicyConfig, *, is_founding: bool) -> None:
    """Stock tools know no product.  So a key names each of its own, and no later product is among them."""
    if is_founding and config.release_keys:
        raise mistake("A release key comes after the founding", "Leave [[release_key]] out for now.")
    released = {product for rule in rules_for(Action.RELEASE, config.rules) for product in rule.products}
    named = Counter(product for key in config.release_keys for product in sorted(key.products))
    for product, count in named.items():
        if product not in released:
            raise mistake(f"A release key names {product}, but no rule is for a release of it")
        if count > 1:
            raise mistake(f"There are {count} release keys for {product}", "Leave it to one of them.")


def _check_names(config: PolicyConfig) -> None:
    if both := config.people.keys() & config.machines.keys():
        raise mistake(f"{min(both)} is among the people and among the machines")
    _check_known("[root]", config.root, config.people.keys(), "person")
    _check_known("without_keys", config.without_keys, config.roles_of.keys(), "person")
    _check_known("[witnesses]", config.witnesses or (), config.roles_of.keys(), "person or machine")
    roles = {EVERYONE}.union(*config.roles_of.values())
    if ANYBODY in roles:
        raise mistake(f"A role called {ANYBODY} would look like {EVERYONE}")
    _check_known("settings.turns", config.settings.turns, roles, "role")
    for rule in config.rules:
        named = {*rule.requesters, *rule.veto, *(requirement.role for requirement in rule.quorum)}
        _check_known(f"The rule for {_about(rule)}", named, roles, "role")
    products = {product for rule in config.rules for product in rule.products}
    _check_known(
        "[sources]", [source.product for source in config.settings.sources or ()], products, "product"
    )
    ruled = Counter((rule.action, product) for rule in config.rules for product in sorted(rule.products))
    for (action, product), count in ruled.items():
        if count > 1:
            raise mistake(f"There are {count} rules for a {action} of {product}")
    try:
        ZoneInfo(config.settings.calendar.zone)
    except (KeyError, ValueError, OSError):
        raise mistake(
            f"calendar.zone: there is no time zone {visible(config.settings.calendar.zone)}"
        ) from None


def _check_known(place: str, named: Iterable[str], known: Set[str], kind: str) -> None:
    if unknown := set(named) - known:
        lacking = "nobody has that role" if kind == "role" else f"there is no such {kind}"
        raise mistake(f"{place} names {min(unknown)}, but {lacking}")


def _check_reach(who: str, members: Set[str], threshold: int, consequence: str) -> None:
    if len(members) < threshold:
        reason = f"The threshold of {who} is {threshold}, but {len(members)} would have keys: {consequence}"
        raise unworkable(reason, "Add a member, or lower the threshold.")


def _check_rule(rule: Rule, config: PolicyConfig, unable: Set[str]) -> None:
    signers = [
        Signer(
            name=name,
            machine=name in config.machines,
            roles=frozenset() if name in unable else roles,
            keys=(),
        )
        for name, roles in config.roles_of.items()
    ]
    asking = requesters_of(rule, signers)
    if not asking:
        raise unworkable(f"Nobody could ask for {_about(rule)}", "Name a role among its requesters.")
    if not can_be_filled(rule, signers):
        reason = f"Too few could approve {_about(rule)}: nobody fills two seats"
        raise unworkable(reason, "Add people to its roles, or lower its quorum.")
    if len(asking_in_vain(rule, signers)) == len(asking):
        reason = f"Whoever asks for {_about(rule)} is also needed to approve it"
        raise unworkable(reason, "Write requester_counts = true in its rule, or add people.")


def _about(rule: Rule) -> str:
    return f"a {rule.action} of {names_text(sorted(rule.products), joint='or')}"
