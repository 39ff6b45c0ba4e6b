# SPDX-License-Identifier: Apache-2.0
"""Draws the rows of ``list``, one for each release.

A row has the same verdict as ``show``, but not always the same severity. ``show`` answers whether a release
is valid, so a revoked release or an accepted warning stands out there. A list answers where someone has to
act, so a finished revocation and an approval with ordinary warnings do not stand out.
"""

import re
from collections.abc import Sequence
from typing import Final

from quorumseal.record.attachment_reader import MISSING_FINDINGS
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.release_record import ReleaseRecord, ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.rules.delivery import NOT_YET_SERVED, DeliveryState
from quorumseal.rules.release_validity import Validity
from quorumseal.terminal.delivery_text import delivery_summary, describe_delivery, has_failed
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.record_screen import draw_other_requests
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer, is_being_stopped, needs_attention, verdict_phrase

_MAX_NAME_COLUMNS: Final = 28


def draw_list(screen: Screen, records: Sequence[ReleaseRecord], viewer: Viewer) -> None:
    """Draw one row for each release, followed by a row for each of its other open requests."""
    names = [f"{record.product}@{record.version}" for record in records]
    width = min(max(map(len, names), default=0), _MAX_NAME_COLUMNS)

    for name, record in zip(names, records, strict=True):
        verdict_severity, predicate = verdict_phrase(record, viewer)
        status = _row_status(record, verdict_severity, predicate)
        severity = _row_severity(record, verdict_severity, viewer)

        screen.item(name.ljust(width), status, severity=severity, indent="")
        draw_other_requests(screen, record, viewer, is_in_list=True)


def _row_status(record: ReleaseRecord, verdict_severity: Severity, predicate: str) -> str:
    """Return the text of a release's row: its verdict, followed by anything else that needs attention."""
    status = re.sub(r"\b(is|was) ", "", predicate, count=1)  # A table cell is a fragment without a verb.

    if verdict_severity is Severity.WAITING:
        # Findings that could not be read may include any number of warnings, or none.
        findings = [shared.finding for shared in record.findings]
        if warnings := sum(finding.is_warning for finding in findings if finding != MISSING_FINDINGS):
            status += f"; {count_text(warnings, 'warning')}"
        if MISSING_FINDINGS in findings:
            status += "; findings unavailable"

    owed = {step.action for step in record.next_steps if not step.is_optional}
    if PendingAction.CANNOT_FINISH in owed:
        status += "; needs the administrators"

    if summary := delivery_summary(record):
        status += f"; {summary}"
    if record.deliveries_in(DeliveryState.FAILED) or any(map(has_failed, record.deliveries)):
        status += " (see the publisher's output)"
    return status


def _row_severity(record: ReleaseRecord, verdict_severity: Severity, viewer: Viewer) -> Severity:
    """Return the verdict's severity, lowered if the matter is closed, or raised if work is left."""
    if _is_finished_revocation(record):
        return Severity.FACT
    if verdict_severity is Severity.PROVED or _is_ordinary_approval(record):
        return _approved_row_severity(record, viewer)

    # The verdict on a request that has ended is neutral, but someone may have to repeat that request.
    has_duty = any(not step.is_optional for step in record.next_steps)
    if verdict_severity is Severity.FACT and has_duty:
        return Severity.WAITING
    return verdict_severity


def _approved_row_severity(record: ReleaseRecord, viewer: Viewer) -> Severity:
    """Return the severity of a release whose approval is in order, which depends on its deliveries."""
    owed_by_viewer = {step.action for step in record.next_steps if step.is_owed_by(viewer.name)}
    if PendingAction.REPLACE_BUNDLE in owed_by_viewer:
        return Severity.WAITING

    delivery_severities = {describe_delivery(delivery)[0] for delivery in record.deliveries}
    if Severity.WARNING in delivery_severities:
        return Severity.WARNING
    if record.deliveries_in(*NOT_YET_SERVED):
        return Severity.WAITING
    return Severity.PROVED


def _is_finished_revocation(record: ReleaseRecord) -> bool:
    """Return whether a quorum revoked the whole release, and nothing is left to withdraw or to do."""
    if record.verdict.validity is not Validity.REVOKED or record.verdict.partly_stopped:
        return False

    for delivery in record.deliveries:
        was_never_public = delivery.state is DeliveryState.SKIPPED and not delivery.may_be_public
        if delivery.state is not DeliveryState.WITHDRAWN and not was_never_public:
            return False
    return all(step.is_optional for step in record.next_steps)


def _is_ordinary_approval(record: ReleaseRecord) -> bool:
    """Return whether a release is approved with nothing more serious than ordinary, accepted warnings."""
    if record.verdict.state is not ReleaseState.APPROVED or record.late_vetoers or is_being_stopped(record):
        return False
    if record.needs_blocked_key:
        return False

    main = record.request(record.main_request)
    if record.verdict.break_glass or main.overrides or main.waivers or main.lifted_entries:
        return False

    warnings = [shared.finding for shared in main.findings if shared.finding.is_warning]
    return not any(needs_attention(warning, main) for warning in warnings)
