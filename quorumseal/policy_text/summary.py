# SPDX-License-Identifier: Apache-2.0
"""A root and a policy in words: all that gives anybody power."""

from collections.abc import Iterator, Set
from typing import Final, TypeAlias

from quorumseal.governance.key_share_holders import holders_text
from quorumseal.governance.policy_config import EVERYONE, witness_owner
from quorumseal.governance.policy_context import Owners
from quorumseal.kernel.policy import Action, Policy, Root
from quorumseal.kernel.signers import Key, Signer
from quorumseal.policy_text.formatting import (
    account_text,
    all_of,
    calendar_text,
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
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.policy_settings import PolicySettings, agent_keys_of, settings_of
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.times import duration_text

Line: TypeAlias = tuple[str, str]
"""A label and its text."""

_MEANINGS: Final = {
    Action.BREAK_GLASS: "is a release in an emergency, which lapses unless the usual approvals follow; ",
    Action.HOLD: "is a revocation that lapses; ",
}
_WITNESSING: Final = (
    "must check the log before anything is published, so that the coordinator cannot rewrite it; "
    "their agents do that for them"
)


def describe(root: Root, policy: Policy, *, with_keys: bool = True) -> list[Line]:
    """Leave out only the expiry, for the caller's headline, and people's keys, which each checks alone."""
    settings = settings_of(policy)
    holders = None if isinstance(settings, Unreadable) else settings.holders
    witnesses = [witness_owner(witness.name) for witness in policy.log.witnesses]
    return [
        ("people", ", ".join(_signer_text(signer) for signer in policy.signers if not signer.machine)),
        *(
            ("machine", _machine_text(signer, policy) if with_keys else _signer_text(signer))
            for signer in policy.signers
            if signer.machine
        ),
        *_rules(policy),
        *_settings(settings),
        *(("release key", release_key_text(key.key, key.products)) for key in policy.release_keys),
        *([("holders", holders_text(holders))] if holders else []),
        ("witnesses", f"{some_of(policy.log.threshold, witnesses)} {_WITNESSING}"),
        ("root", f"{root_text(root)} can change everything"),
    ]


def list_keys(policy: Policy, blocked: Set[str], owners: Owners) -> list[Line]:
    def text_of(key: Key) -> str:
        return key_text(key) + (" (blocked)" if key.id in blocked else "")

    return [
        *((signer.name, text_of(key)) for signer in policy.signers for key in signer.keys),
        *((f"{agent_key.name}'s agent", text_of(agent_key.key)) for agent_key in agent_keys_of(policy)),
        ("the log", f"{key_text(policy.log.key)}, for {policy.log.origin}"),
        *(("revoked", former_key_text(revoked_key.id, owners)) for revoked_key in policy.revoked_keys),
    ]


def _signer_text(signer: Signer) -> str:
    roles = ", ".join(sorted(signer.roles - {EVERYONE})) or "no role"
    keys = "" if len(signer.keys) == 1 else f"; {count_text(len(signer.keys), 'key')}"
    return f"{signer.name} ({roles}{keys})"


def _machine_text(machine: Signer, policy: Policy) -> str:
    """Nobody calls a machine to compare the code, so its key and that of its agent are shown."""
    agents = (agent.key for agent in agent_keys_of(policy) if agent.name == machine.name)
    return " ".join([_signer_text(machine), *map(key_text, (*machine.keys, *agents))])


def _rules(policy: Policy) -> Iterator[Line]:
    for products in dict.fromkeys(rule.products for rule in policy.rules):
        yield "products", all_of(products)
        yield from (
            (f"  {rule.action}", _MEANINGS.get(rule.action, "") + rule_text(rule))
            for rule in policy.rules
            if rule.products == products
        )


def _settings(settings: PolicySettings | Unreadable) -> Iterator[Line]:
    if isinstance(settings, Unreadable):
        yield "settings", "This version cannot read them. Upgrade Quorumseal to see the whole policy."
        return
    extensions = count_text(settings.max_extensions, "extension")
    yield "deadline", f"{span_text(settings.deadline)} ({calendar_text(settings.calendar)}); {extensions}"
    if settings.turns:
        yield "invited", ", then ".join(settings.turns)
    veto, report = duration_text(settings.veto_window), duration_text(settings.report_within)
    yield "break-glasses", f"{settings.break_glass_per_quarter} a quarter; {veto} to veto; {report} to report"
    yield from (("source", source_text(source)) for source in settings.sources or ())
    yield from (("job", job_text(job)) for job in settings.jobs or ())
    yield from (("account", account_text(account)) for account in settings.accounts or ())
    if settings.drill:
        yield "demo", "one person has all the keys, so verify refuses its releases"
