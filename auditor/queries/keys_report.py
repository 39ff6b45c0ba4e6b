# SPDX-License-Identifier: Apache-2.0
"""The query for who had which keys, and when."""

from collections.abc import Iterator
from datetime import datetime

from auditor.log_verification.context import AuditContext
from auditor.queries.people_report import list_spans
from quorumseal.audit.rows import AuditRow
from quorumseal.frozen import Frozen
from quorumseal.kernel.signers import Key
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.record.key_kinds import KeyKind
from quorumseal.replay.policy_lookup import RELEASE_KEY, LoggedPolicy, listings_of
from quorumseal.terminal.times import day_text


class KeyListing(Frozen):
    """One use for which a policy lists a key."""

    owner: str
    """A signer's name, the product of a release key, or the origin of a log."""
    use: str
    key: Key


def list_key_history(audit: AuditContext) -> Iterator[AuditRow]:
    """Yield a row for each period during which a key had the same owner and use."""
    spans = sorted(list_spans(audit, _keys_of), key=lambda span: (span[0].owner, span[0].use, span[1]))
    for listing, start, end in spans:
        if audit.period.overlaps(start, end):
            yield _describe(listing, start, end)


def _keys_of(logged: LoggedPolicy) -> list[KeyListing]:
    policy = logged.policy
    listings = [KeyListing(owner=policy.log.origin, use="log", key=policy.log.key)]
    for use, owner, key in listings_of(policy, logged.root):
        if owner != RELEASE_KEY:
            listings.append(KeyListing(owner=owner, use=use, key=key))
    for listed in policy.release_keys:
        listings += [KeyListing(owner=product, use="release", key=listed.key) for product in listed.products]
    return listings


def _describe(listing: KeyListing, start: datetime, end: datetime | None) -> AuditRow:
    key = fingerprint(listing.key)
    if end is None:
        message = f"{listing.owner} has the {listing.use} key {key}"
    else:
        message = f"{listing.owner} had the {listing.use} key {key} until {day_text(end)}"

    kind = KeyKind.of(listing.key)
    return AuditRow(
        at=start,
        message=message,
        cells={
            "owner": listing.owner,
            "use": listing.use,
            "key": key,
            "key_kind": kind.type,
            "hybrid": kind.is_hybrid,
            "until": end,
        },
    )
