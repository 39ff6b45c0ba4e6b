# SPDX-License-Identifier: Apache-2.0
"""Builds a ceremony from a description like ``alice, dan as release, carol unchecked, bob rejects``.

By default, a decision names every role, and an approval reports that the check ``scan`` passed.
"""

import re
from datetime import datetime
from functools import reduce
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import Ceremony, add_decision, open_ceremony
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.policy import Policy
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.documents import START, approval, rejection, request, sign, with_digest
from tests.harness.example_org import EVERY_ROLE, FIRST

ENOUGH: Final = "alice, bob, carol, dan"
_DECISION: Final = re.compile(r"([^ ,]+)( rejects)?( unchecked)?(?: as ([^,]+))?")


def policy_with(**changes: Any) -> Policy:
    return with_digest(replace(FIRST.policy, **changes))


def entry_after(before: Entry, kind: str, statement: Envelope | None = None) -> Entry:
    body = None if statement is None else statement.to_json()
    return replace(before, type=EntryType(kind), previous=before.digest, body=body)


def entries_of(
    decisions: str = ENOUGH,
    by: str = "rita",
    action: str = "release",
    under: Policy = FIRST.policy,
    at: datetime = START,
    **changes: Any,
) -> tuple[Entry, ...]:
    """Return the entries of a request with these changes, its decisions, and a commit, unvalidated."""
    asked = request(by, under, at, action, **changes)
    body = sign(asked, by).to_json()
    entries = [Entry(type=EntryType.STATEMENT, at=at, policy=under.digest, ceremony=asked.digest, body=body)]
    for label, rejects, unchecked, roles in _DECISION.findall(decisions):
        if rejects:
            said = rejection(label, asked, at, roles or EVERY_ROLE)
        else:
            said = approval(label, asked, at, roles or EVERY_ROLE, "" if unchecked else "scan")
        entries.append(entry_after(entries[-1], "statement", said))
    return (*entries, entry_after(entries[-1], "commit"))


def ceremony_of(decisions: str = ENOUGH, under: Policy = FIRST.policy, **changes: Any) -> Ceremony:
    first, *others, _ = entries_of(decisions, under=under, **changes)
    return reduce(add_decision, others, open_ceremony(under, first))
