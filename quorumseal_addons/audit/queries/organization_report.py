# SPDX-License-Identifier: Apache-2.0
"""People, policies and logs over time."""

from collections.abc import Iterator
from datetime import datetime
from itertools import pairwise

from quorumseal.frozen import Frozen
from quorumseal.governance.policy_config import EVERYONE
from quorumseal.governance.policy_diff import compare_policies
from quorumseal.kernel.entries import read_body
from quorumseal.kernel.witness_state import PolicyEntryBody
from quorumseal.policy_text.changes import change_text
from quorumseal.record.severity import Severity
from quorumseal.rules import index_keys
from quorumseal.rules.policies import LoggedPolicy, all_logs
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import day_text
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.formatting import find_request, request_text
from quorumseal_addons.audit.log_verification.replay import signed_by
from quorumseal_addons.audit.queries.rows import AuditRow

"""A new key changes no rule.  It wants an explanation all the same: somebody else may have it."""


class RoleAssignment(Frozen):
    """What one signer is under one policy."""

    name: str
    is_machine: bool
    roles: tuple[str, ...]
    governs: bool


def list_people(audit: AuditContext) -> Iterator[AuditRow]:
    """Yield a row for each time in which somebody had the same roles."""
    since: dict[RoleAssignment, datetime] = {}
    spans: list[tuple[RoleAssignment, datetime, datetime | None]] = []
    for logged in audit.policies():
        posts, at = _posts_of(logged), logged.entry.at
        spans += [(post, start, at) for post, start in since.items() if post not in posts]
        since = {post: since.get(post, at) for post in posts}
    spans += [(post, start, None) for post, start in since.items()]
    for post, start, end in sorted(spans, key=lambda span: (span[0].name, span[1])):
        if audit.period.overlaps(start, end):
            yield _describe(post, start, end, audit)


def _posts_of(logged: LoggedPolicy) -> set[RoleAssignment]:
    governors = {signer.name for signer in logged.root.signers}
    signers = {signer.name: (signer.machine, tuple(sorted(signer.roles))) for signer in logged.policy.signers}
    everybody = dict.fromkeys(governors, (False, ())) | signers
    return {
        RoleAssignment(name=name, is_machine=is_machine, roles=roles, governs=name in governors)
        for name, (is_machine, roles) in everybody.items()
    }


def _describe(post: RoleAssignment, start: datetime, end: datetime | None, audit: AuditContext) -> AuditRow:
    last = next((stored.entry.at for stored in audit.store.find(signed_by(post.name), newest=1)), None)
    places = [
        *(role for role in post.roles if role != EVERYONE),
        *(["the root"] if post.governs else []),
    ] or ["no role"]
    who = f"The machine {post.name}" if post.is_machine else post.name
    where = f"in {names_text(places, limit=len(places))}"
    signed = f"last signed on {day_text(last)}" if last else "has signed no statement"
    return AuditRow(
        at=start,
        says=f"{who} is {where}; {signed}" if end is None else f"{who} was {where} until {day_text(end)}",
        cells={
            "name": post.name,
            "machine": post.is_machine,
            "roles": post.roles,
            "root": post.governs,
            "until": end,
            "last_signed": last,
        },
    )


def signers_of(logged: LoggedPolicy) -> tuple[str, ...]:
    return tuple(sorted({listed.signer.name for listed in logged.root.signers_of(logged.signed.policy)}))


def list_policies(audit: AuditContext) -> Iterator[AuditRow]:
    old = None
    for new in audit.policies():
        if audit.period.has(new.entry.at):
            yield _compare(old, new, audit)
        old = new


def _compare(old: LoggedPolicy | None, new: LoggedPolicy, audit: AuditContext) -> AuditRow:
    found = compare_policies(old.root, old.policy, new.root, new.policy, audit.owners) if old else ()
    weaker = tuple(change_text(change) for change in found if change.weakens)
    others = tuple(change_text(change) for change in found if not change.weakens)
    what = "changed the policy" if old else f"founded {new.root.organisation}"
    if weaker:
        only_keys = all(change.adds_key for change in found if change.weakens)
        what = "listed new keys in the policy" if only_keys else "changed the policy"
    return AuditRow(
        at=new.entry.at,
        mark=Severity.WARNING if weaker else Severity.FACT,
        says=f"{names_text(signers_of(new))} {what}",
        details=(*weaker, *(f"Also: {other}" for other in others)) if weaker else others,
        cells={
            "signers": signers_of(new),
            "weaker": weaker,
            "other_changes": others,
            "digest": new.policy.digest,
        },
    )


def list_new_logs(audit: AuditContext) -> Iterator[AuditRow]:
    """A new log is how a loss is mended, and also how history could be dropped."""
    for old, new in pairwise(all_logs(audit.store)):
        if not audit.period.has(new.entry.at):
            continue
        had, kept = (
            {outcome.commit for outcome in read_body(log.entry, PolicyEntryBody).inherited}
            for log in (old, new)
        )
        known, dropped = set[str](), list[str]()
        for logged in audit.store.scan(index_keys.COMMITS):
            if logged.position < new.position:
                known.add(commit := logged.entry.digest)
                is_dropped = commit not in kept and (logged.position > old.position or commit in had)
                if is_dropped and (request := find_request(logged.entry.ceremony, audit.store)):
                    dropped.append(request_text(request))
        unseen = len(kept - known - had)
        details = [f"It dropped {names_text(dropped)}"] if dropped else []
        if unseen:
            details.append(f"It took over {count_text(unseen, 'commit')} that this copy lacks")
        yield AuditRow(
            at=new.entry.at,
            mark=Severity.CRITICAL if details else Severity.WARNING,
            says=f"{names_text(signers_of(new))} started a new log; the old one may have gone on",
            details=tuple(details),
            cells={
                "origin": new.policy.log.origin,
                "signers": signers_of(new),
                "dropped": tuple(dropped),
                "unseen": unseen,
            },
        )
