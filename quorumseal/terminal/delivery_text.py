# SPDX-License-Identifier: Apache-2.0
"""Describes a release's deliveries, in the same words for screens, pages, notifications, and the audit.

A receipt proves only what the publisher said, not what a registry serves. These texts therefore attribute
each result to the publisher, and a delivery never gets the check mark that stands for a verified fact.
"""

from typing import Final

from quorumseal.record.release_record import DeliveryRecord, ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.delivery import NOT_YET_SERVED, REASONS, DeliveryReason, DeliveryState
from quorumseal.terminal.times import time_text

# fmt: off
_TEXTS: Final = {
    DeliveryState.NOT_WITHDRAWN: (Severity.CRITICAL, "not withdrawn",
                                  "{who} has not withdrawn it, so remove it by hand if it is still there"),
    DeliveryState.WITHDRAWING: (Severity.WARNING, "withdrawal pending",
                                "{who} has not reported a withdrawal yet"),
    DeliveryState.REFUSED: (Severity.WARNING, "delivery refused",
                            "{who} refused to deliver it, and reports that nothing changed"),
    DeliveryState.NEEDS_PUBLISH: (Severity.WAITING, 'waiting for "publish"',
                                  '{who} is waiting for "quorumseal publish", because {reason}'),
    DeliveryState.FAILED: (Severity.WARNING, "retrying delivery",
                           "{who} will try again, because the last attempt did not succeed"),
    DeliveryState.STAGED: (Severity.WAITING, "staged at the registry",
                           "{who} reports that it is submitted, and needs approval at the registry"),
    DeliveryState.SUBMITTED: (Severity.WAITING, "submitted, not served yet",
                              "{who} submitted it on {at}, and has not seen it served yet"),
    DeliveryState.PAUSED: (Severity.FACT, "delivery paused", "{who} cannot deliver it now, because {reason}"),
    DeliveryState.PENDING: (Severity.WAITING, "delivery pending", "{who} has not reported an attempt yet"),
    DeliveryState.DELIVERING: (Severity.WAITING, "delivery pending", "{who} reports that it has started"),
    DeliveryState.WITHDRAWN: (Severity.CLAIM, "reported withdrawn", "{who} reported its withdrawal on {at}"),
    DeliveryState.DELIVERED: (Severity.CLAIM, "reported delivered", "{who} reported its delivery on {at}"),
    DeliveryState.SKIPPED: (Severity.FACT, "", "{who} will not deliver it, because {reason}"),
}
"""The severity, summary for lists, and description of each state, with the most urgent state first."""
# fmt: on
_INCOMPLETE: Final = (
    DeliveryState.PENDING,
    DeliveryState.FAILED,
    DeliveryState.REFUSED,
    DeliveryState.NEEDS_PUBLISH,
    DeliveryState.PAUSED,
    DeliveryState.SKIPPED,
)
"""The states whose descriptions alone would suggest that the target has nothing."""


def has_failed(delivery: DeliveryRecord) -> bool:
    """Return whether the publisher has stopped trying, because of a refusal or a failure."""
    return delivery.reason in (DeliveryReason.REFUSED, DeliveryReason.FINAL_FAILURE, DeliveryReason.ATTEMPTS)


def describe_delivery(delivery: DeliveryRecord) -> tuple[Severity, str]:
    """Return the severity of a delivery, and a clause such as ``publisher will try again``."""
    severity, _, template = _TEXTS[delivery.state]
    if delivery.reason in (DeliveryReason.ATTEMPTS, DeliveryReason.FINAL_FAILURE):
        severity = Severity.WARNING
        template = "{who} has stopped trying, because {reason}"
    elif delivery.state in NOT_YET_SERVED and delivery.reason:
        severity = Severity.WARNING
        template = "{who} has already submitted it, but {reason}, so do not let the registry publish it"
    elif delivery.state is DeliveryState.PENDING and delivery.may_be_public:
        template = "{who} has not reported a new attempt yet"

    reason = REASONS[delivery.reason][1] if delivery.reason else ""
    text = template.format(who=delivery.publisher, reason=reason, at=time_text(delivery.at))
    if delivery.state is DeliveryState.PENDING and reason:
        text += f", because {reason}"
    if has_failed(delivery) or delivery.state is DeliveryState.FAILED:
        text += " (the cause is in the publisher's output)"
    if remark := _describe_remains(delivery):
        text += f"; {remark}"
    return severity, text


def _describe_remains(delivery: DeliveryRecord) -> str:
    """Return a clause about what the target may have, if the state alone would mislead."""
    if delivery.may_keep_latest:
        return 'the tag "latest" may still name the revoked image, unless something has moved it since'
    if delivery.state not in _INCOMPLETE:
        return ""
    if delivery.was_delivered:
        return "the proofs from its earlier delivery may be outdated"
    if delivery.may_be_public:
        return "some files may be public, because the log does not say what an attempt uploaded"
    return ""


def delivery_line(delivery: DeliveryRecord) -> str:
    """Return a line such as ``index (pypi:widget): publisher reports that it has started.``."""
    location = f" ({delivery.location})" if delivery.location else ""
    return f"{delivery.target}{location}: {describe_delivery(delivery)[1]}."


def delivery_summary(record: ReleaseRecord) -> str:
    """Return a few words about a release's most urgent delivery, or an empty string if none is expected."""
    states = {delivery.state for delivery in record.deliveries}
    for state, (_, summary, _) in _TEXTS.items():
        if state not in states:
            continue
        if state is DeliveryState.NEEDS_PUBLISH and any(map(has_failed, record.deliveries)):
            return "delivery failed"
        return summary
    return ""
