# SPDX-License-Identifier: Apache-2.0
"""Verifies that a ceremony is approved (specification rules C1 to C7), and derives its commit's outcome."""

from collections.abc import Sequence
from datetime import datetime

from quorumseal.errors import require
from quorumseal.frozen import Frozen
from quorumseal.kernel.ceremony import Ceremony, add_decision, check_continues, open_ceremony
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.entries import Entry, EntryType, Outcome, Revocation
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.statements import Request
from quorumseal.kernel.tally import check_approved, count


class Commit(Frozen):
    """A ceremony that is approved under its own policy, and the commit entry that ends it."""

    ceremony: Ceremony
    entry: Entry

    @property
    def outcome(self) -> Outcome:
        """The record of this commit in the list of outcomes."""
        request = self.ceremony.request
        revocation = None if request.action.releases else revocation_of(request, self.ceremony.until)
        return Outcome(commit=self.entry.digest, revocation=revocation)


def revocation_of(request: Request, until: datetime | None) -> Revocation:
    """Return what an approved revocation or hold applies to. ``until`` is the end of a hold."""
    artifacts = frozenset(artifact.digest.sha256 for artifact in request.artifacts)
    return Revocation(product=request.product, version=request.version, artifacts=artifacts, until=until)


def commit_ceremony(ceremony: Ceremony, entry: Entry) -> Commit:
    """Verify that an entry commits the ceremony, and that the ceremony's decisions approve its request."""
    require(entry.type is EntryType.COMMIT, "ceremony.chain")
    check_continues(ceremony, entry)

    # The expiry of a break-glass release or hold is calculated from the request's date, so a postdated
    # request would extend it (C1). Witnesses check the commit's date against their own clocks.
    require(ceremony.request.signed_at <= entry.at + MAX_CLOCK_SKEW, "statement.time")

    check_approved(count(ceremony, ceremony.policy))
    return Commit(ceremony=ceremony, entry=entry)


def read_commit(policy: Policy, entries: Sequence[Entry]) -> Commit:
    """Verify a whole ceremony, from its request to its commit."""
    request, *decisions, commit = entries

    ceremony = open_ceremony(policy, request)
    for decision in decisions:
        ceremony = add_decision(ceremony, decision)
    return commit_ceremony(ceremony, commit)
