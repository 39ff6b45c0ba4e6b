# SPDX-License-Identifier: Apache-2.0
"""The parts of a policy in words.  Nothing is cut short: whoever is not shown could be anybody."""

from collections.abc import Iterable, Sequence, Set
from datetime import datetime, time, timedelta
from typing import Final

from quorumseal.governance.fingerprints import fingerprint
from quorumseal.governance.policy_config import ANYBODY, EVERYONE
from quorumseal.governance.policy_context import Owners
from quorumseal.kernel.policy import Root, Rule
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.signers import Key, load_key
from quorumseal.rules.calendar import BusinessCalendar, BusinessDuration
from quorumseal.rules.policy_settings import CiAccount, SourceRepository, TrustedCiJob
from quorumseal.rules.state import LogState
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.times import day_text, duration_text, time_text
from quorumseal.terminal.untrusted_text import visible

_WORKING_WEEK: Final = BusinessCalendar().days


def all_of(names: Iterable[str], joint: str = "and") -> str:
    listed = sorted(names) if isinstance(names, Set) else list(names)
    return names_text(listed, joint, limit=len(listed))


def key_text(key: Key) -> str:
    if load_key(key) is None:
        return f"{key.id} (unusable: {visible(f'{key.scheme} {key.application}')})"
    if key.is_passkey:
        return f"{fingerprint(key)} (passkey at {visible(key.application or '')})"
    return fingerprint(key) + (" (security key)" if key.application else "")


def release_key_text(key: Key, products: Set[str]) -> str:
    alike = "; to them, whoever can release one of these can release all" if len(products) > 1 else ""
    return f"{key_text(key)} signs {all_of(products) if products else 'nothing'} for other tools{alike}"


def former_key_text(key_id: str, owners: Owners) -> str:
    """A policy names a revoked key only by its id, which nobody has seen before."""
    if key_id not in owners:
        return f"{key_id} (never listed)"
    name, key = owners[key_id]
    return f"{fingerprint(key)} of {name}"


def format_verification_code(digest: str) -> str:
    """Return what people read to each other.  It is whole: a coordinator could make two halves collide."""
    digits = digest.partition(":")[2]
    return " ".join(digits[start : start + 4] for start in range(0, len(digits), 4))


def format_log_verification_code(state: LogState) -> str:
    """Return the number of entries, and their tree.  That vouches for policy, root and history at once."""
    return f"{state.size}: {format_verification_code(f'sha256:{state.checkpoint.root.hex()}')}"


def expiry_text(expires: datetime) -> str:
    return day_text(expires) if expires.time() == time() else time_text(expires)


def quorum_text(quorum: Sequence[RoleRequirement]) -> str:
    return all_of(map(_need_text, quorum))


def _need_text(requirement: RoleRequirement) -> str:
    people = count_text(requirement.threshold, "person", "people")
    who = (
        f"any {people}" if requirement.role == EVERYONE else f"{requirement.threshold} of {requirement.role}"
    )
    return f"{who} (checking {all_of(requirement.checks)})" if requirement.checks else who


def roles_text(roles: Set[str]) -> str:
    """Return who has one of these roles."""
    return all_of([ANYBODY] * (EVERYONE in roles) + sorted(roles - {EVERYONE}), "or")


def rule_text(rule: Rule) -> str:
    approves = "and also approve" if rule.requester_counts else "but not also approve"
    parts = [
        f"needs {quorum_text(rule.quorum)}",
        *([f"lasts {duration_text(rule.lasts)}"] if rule.lasts else []),
        f"{roles_text(rule.requesters)} may ask, {approves}",
        *([f"{roles_text(rule.veto)} can veto"] if rule.veto else []),
        *([f"{all_of(rule.waivable)} may be waived"] if rule.waivable else []),
    ]
    return "; ".join(parts)


def root_text(root: Root) -> str:
    """Return ``any 2 of alice, bob and carol``."""
    return all_of(
        some_of(
            requirement.threshold,
            [signer.name for signer in root.signers if requirement.role in signer.roles],
        )
        for requirement in root.quorum
    )


def some_of(threshold: int, names: Sequence[str]) -> str:
    if threshold == len(names):
        return all_of(names) + (" together" if threshold > 1 else " alone")
    return f"any {threshold} of {all_of(names)}"


def span_text(span: timedelta | BusinessDuration) -> str:
    if isinstance(span, timedelta):
        return duration_text(span)
    return count_text(span.count, "business day" if span.in_days else "business hour")


def calendar_text(calendar: BusinessCalendar) -> str:
    days = (
        "Mon-Fri" if calendar.days == _WORKING_WEEK else ", ".join(day[:3].title() for day in calendar.days)
    )
    holidays = f", except {all_of(calendar.holidays)}" if calendar.holidays else ""
    text = f"{days} {calendar.starts}-{calendar.ends} {calendar.zone}{holidays}"
    return visible(text, limit=len(text))


def source_text(source: SourceRepository) -> str:
    return f"{source.product} is built from {source.repository}"


def job_text(job: TrustedCiJob) -> str:
    return (
        f"{job.workflow} of {job.repository} (number {job.repository_id}) asks for {job.product} through "
        f"{job.machine}, on the word of {job.issuer} ({job.forge})"
    )


def account_text(account: CiAccount) -> str:
    return f"{account.name} is number {account.number} at {account.host}"
