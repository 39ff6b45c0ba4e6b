# SPDX-License-Identifier: Apache-2.0
"""Tracks whether each publisher has confirmed the latest policy, revocation, and hold.

A malicious coordinator could permanently show a publisher a second log, which lacks a revocation or a new
root of trust. Deliveries would look normal, because approvals and receipts can be copied between the logs.

A publisher therefore signs the digest of its policy and the head (hash) of its list of outcomes after each of
these events. The digest covers all earlier policies, and the head covers all earlier commit entries, so a
confirmation from a log without the event cannot match. Every reader of the log applies this rule, and reports
a publisher whose confirmation is overdue.

The coordinator could also show the event in both logs, and keep the publisher's receipts out of one of them,
so that nobody learns that a revoked release was delivered. The publisher therefore also signs the root hash
of its log, which must be a prefix of the reader's log. Any entry that differs then makes the confirmation
fail, but receipts and cosignatures that merely arrive before the confirmation do not.

The coordinator cannot postpone that report. The time counts from the oldest unconfirmed event, so new events
and new logs do not restart it, and readers refuse entries that are dated in the future (W1).

Every machine signer with the role ``publishers`` must confirm, even if no target names it. Otherwise, a
coordinator could hide the policy that removes a publisher's last target. The root hash does not cover earlier
logs, because publishers could then never confirm again after an honest restore that lost entries.
"""

from datetime import datetime, timedelta
from typing import Final, TypeAlias

from quorumseal.errors import require
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.witness_checks import WitnessState
from quorumseal.proofs.strict_json.objects import JsonObject, Name
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.notes import PublisherConfirmation
from quorumseal.statements.policy_settings import publishers_of

MAX_CONFIRMATION_TIME: Final = timedelta(minutes=15)


class PendingConfirmation(JsonObject):
    """A publisher that has yet to confirm one or more events."""

    publisher: Name
    since: datetime
    """The time of the oldest policy, revocation, or hold that the publisher has not confirmed."""

    @property
    def due(self) -> datetime:
        """The time from which the missing confirmation is a critical finding."""
        return self.since + MAX_CONFIRMATION_TIME


PendingConfirmations: TypeAlias = tuple[PendingConfirmation, ...]


def expect_confirmations(
    pending: PendingConfirmations, policy: Policy, *, at: datetime
) -> PendingConfirmations:
    """Return the pending confirmations after a new event, given the policy that is active after the event."""
    since = {confirmation.publisher: confirmation.since for confirmation in pending}
    return tuple(
        PendingConfirmation(publisher=name, since=since.get(name, at)) for name in publishers_of(policy)
    )


def add_confirmation(
    confirmation: PublisherConfirmation, pending: PendingConfirmations, log: WitnessState, history: LogHistory
) -> PendingConfirmations:
    """Apply a confirmation whose signature has been verified, and return the remaining pending confirmations.

    Raises:
        QuorumsealError: The confirmation describes another state of the log, or its signer has nothing to
            confirm. The second rule limits the log to one confirmation per publisher and event.
    """
    remaining = tuple(other for other in pending if other.publisher != confirmation.signer)
    require(remaining != pending, "confirmation.stale", cause="not_due", signer=confirmation.signer)
    is_matching = (confirmation.policy, confirmation.head) == (log.policy.digest, log.head)
    is_prefix = bool(history.find(index_keys.confirmable(confirmation.tree)))
    require(is_matching and is_prefix, "confirmation.stale", cause="mismatch")
    return remaining
