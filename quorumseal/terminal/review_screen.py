# SPDX-License-Identifier: Apache-2.0
"""Draws the screen that an approver reads before approving or rejecting a request.

The screen has three parts: headlines with the request's status and its number of warnings, what the request
asks for, and the findings. *Local* findings were made on the approver's own computer. *Shared* findings are
those that colleagues attached to their decisions, and are shown only if they add something to the local ones.
The review's web page takes its headlines and its choice of findings from here too.

The findings may end with a *tie line*, which says what links a file to its source if the diff cannot show the
file, as in "An independent build matches, according to rebuilder." ``ties_text`` words it.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from quorumseal.kernel.policy import Action
from quorumseal.platforms.sandbox_notice import SANDBOX_NOTICE
from quorumseal.record.attachment_reader import REVIEWER_SPECIFIC_WARNINGS
from quorumseal.record.finding_types import (
    BASELINE_MISSING,
    BY_MACHINE,
    COLLEAGUE_WARNED,
    JOB_PROVED,
    NOT_REBUILT,
    Finding,
    arrange_findings,
    as_recorded,
    as_unverified_claim,
)
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.request_summary import RequestRecord, SharedFinding
from quorumseal.record.severity import Severity
from quorumseal.record.timeline import REPORTED
from quorumseal.terminal.finding_lines import SettingValues, draw_own_findings, draw_shared_findings
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.record_screen import MAX_SHOWN_FILES, approver_text, exceptions_of
from quorumseal.terminal.screen import MAX_QUOTED_LINES, Screen
from quorumseal.terminal.summary_line import Viewer, request_line, verdict_line
from quorumseal.terminal.ties_text import describe_own_ties, describe_ties, without_copies
from quorumseal.terminal.times import duration_text

_LABEL_COLUMNS: Final = len("Requested by")


def draw_review(
    screen: Screen,
    record: ReleaseRecord,
    viewer: Viewer,
    request: str,
    found: Sequence[Finding],
    *,
    long_reasons: Sequence[tuple[str, str]] = (),
    list_command: str = "",
    values: SettingValues | None = None,
) -> None:
    """Draw the screen that an approver reads before approving or rejecting a request.

    Args:
        screen: The screen to draw on.
        record: The record of the release that the request belongs to.
        viewer: The approver.
        request: The digest of the request under review.
        found: The findings from the approver's own computer.
        long_reasons: A heading and the whole text for each reason that those findings truncate.
        list_command: The command that prints the local findings with all of their details.
        values: The values of an image's settings, which are otherwise only named.
    """
    reviewed = record.request(request)
    local = arrange_findings(found)
    from_others = select_shared_findings(reviewed, local)

    for severity, headline in review_headlines(record, reviewed, viewer, local, from_others):
        screen.say(severity, headline)

    _draw_request_contents(screen, reviewed, viewer, is_job_proved=_is_job_proved(local))
    if reviewed.is_open:
        draw_earlier_reasons(screen, record, reviewed.action)
    if reviewed.ratifies:
        _draw_reports(screen, record)
    draw_long_reasons(screen, long_reasons)

    # Other signers' findings come first, so that they cannot push the local findings off the screen.
    # People who approved by passkey are not named beside them, because a phone inspects no files.
    draw_shared_findings(screen, map(reviewed.without_passkey_signers, from_others))

    heading = "Findings on this computer" if from_others else ""
    ties = describe_own_ties(reviewed.ties, viewer.name, local)
    draw_own_findings(screen, local, heading=heading, list_command=list_command, values=values, ties=ties)
    if SANDBOX_NOTICE and local and reviewed.action.releases:
        screen.say(Severity.FACT, SANDBOX_NOTICE, indent=GAP)
    if unreported := describe_unreported_warnings(reviewed, local, viewer):
        screen.keep_in_view(partial(screen.say, Severity.WARNING, unreported, indent=GAP))


def review_headlines(
    record: ReleaseRecord,
    request: RequestRecord,
    viewer: Viewer,
    local: Sequence[Finding],
    from_others: Sequence[SharedFinding],
) -> list[tuple[Severity, str]]:
    """Return the lines with which a review starts, both in the terminal and on its page."""
    headlines = [request_line(record, request, viewer)]
    verdict = verdict_line(record, viewer)
    if verdict not in headlines:
        headlines.append(verdict)

    # An approver must know if a colleague is trying to hold or revoke this version.
    for other in record.open_requests:
        if request.action.releases and not other.action.releases:
            _, status = request_line(record, other, viewer)
            headlines.append((Severity.WARNING, status))

    if warning_count := _warning_count_line(request, viewer, local, from_others):
        headlines.append(warning_count)
    for exception in exceptions_of(request):
        headlines.append((Severity.WARNING, exception))
    return headlines


def select_shared_findings(request: RequestRecord, local: Sequence[Finding]) -> list[SharedFinding]:
    """Return the findings of other signers that add something to the local findings."""
    # This is how each local finding would look if a colleague had shared it: without the details that an
    # approval does not sign, and as a claim, because only its own computer can prove a finding.
    seen = {as_unverified_claim(as_recorded(finding)) for finding in local}
    is_job_proved = _is_job_proved(local)

    selected = []
    # If the review has a tie line, it already says whose own build or copy of the files matched the request.
    has_tie_line = describe_ties(request.ties, local=local) is not None
    for shared in without_copies(request.findings, request.ties, has_line=has_tie_line):
        finding = shared.finding
        if finding in seen:
            continue
        # A rebuilder may have approved since, and the local review has the current answer.
        if finding.code == NOT_REBUILT:
            continue
        # This computer has proved who started the CI job. A colleague's finding on that can be about an
        # earlier request for the same files, and name someone else.
        if is_job_proved and finding.code in (JOB_PROVED, BY_MACHINE) and not finding.is_warning:
            continue
        selected.append(shared)

    return selected


def _is_job_proved(local: Sequence[Finding]) -> bool:
    """Return whether this computer has verified the token of the CI job that made the request."""
    return any(finding.code == JOB_PROVED for finding in local)


def draw_long_reasons(screen: Screen, reasons: Sequence[tuple[str, str]]) -> None:
    """Quote reasons in full. Call this before drawing the findings, which must stay next to the prompt."""
    for heading, reason in reasons:
        screen.line()
        screen.line(heading)
        # Even an escaped character takes at most one line, so this limit truncates nothing.
        screen.quote(reason, max_lines=len(reason))


def draw_earlier_reasons(screen: Screen, record: ReleaseRecord, action: Action) -> None:
    """Quote why a hold, revocation, or emergency was first requested. Whoever repeats it may not know."""
    for heading, reason in list_earlier_reasons(record, action):
        screen.line()
        screen.line(heading)
        screen.quote(reason, max_lines=3)


def list_earlier_reasons(record: ReleaseRecord, action: Action) -> Iterator[tuple[str, str]]:
    """Yield a heading and the untrusted reason for each unfinished hold, revocation, or emergency."""
    if action is Action.RELEASE:
        return

    for attempt in record.unfinished_attempts(action):
        if attempt.reason:
            author = attempt.machine_signer or attempt.requester
            yield f"Reason for the earlier, unfinished request by {author}", attempt.reason


def _warning_count_line(
    request: RequestRecord, viewer: Viewer, local: Sequence[Finding], from_others: Sequence[SharedFinding]
) -> tuple[Severity, str] | None:
    """Count the warnings, and say what would settle them. The advice never changes the severity."""
    shared = [other.finding for other in from_others]
    counted = local
    if from_others:
        # Count the colleagues' warnings themselves, and not the local finding that refers to them.
        counted = [finding for finding in local if finding.code != COLLEAGUE_WARNED]

    warnings = [finding.severity for finding in (*counted, *shared) if finding.is_warning]
    if not warnings:
        return None

    if needs_discussion(request, viewer, local):
        pronoun = "it" if len(warnings) == 1 else "them"
        advice = f"Discuss {pronoun} with the requester"
    else:
        advice = "Read what changed"
    if viewer.name in request.pending_approvers:
        advice += " before you approve"

    severity = Severity.CRITICAL if Severity.CRITICAL in warnings else Severity.WARNING
    return severity, f"This request has {count_text(len(warnings), 'warning')}. {advice}."


def needs_discussion(request: RequestRecord, viewer: Viewer, local: Sequence[Finding]) -> bool:
    """Return whether the headline advises discussing a request's warnings, and not only reading the changes.

    Reading the diff settles a warning such as a new dependency. It cannot settle a critical finding, or
    explain why an earlier approver did not report a warning.
    """
    if describe_unreported_warnings(request, local, viewer):
        return True

    shared = [other.finding for other in select_shared_findings(request, local)]
    return any(finding.needs_discussion for finding in (*local, *shared))


def _draw_request_contents(
    screen: Screen, request: RequestRecord, viewer: Viewer, *, is_job_proved: bool
) -> None:
    """Draw who made and approved a request, and what it covers."""
    # If a CI job's token was verified, a local finding names the requester instead.
    if not is_job_proved:
        who = request.requester
        if request.machine_signer is not None:
            who = f"{request.machine_signer}, on behalf of {request.requester}"
        screen.item("Requested by", who)
    if not request.action.releases:
        screen.item("Effect".ljust(_LABEL_COLUMNS), _stop_effect_text(request))

    images = [file.uri.removeprefix("oci://") for file in request.files if file.uri]
    file_names = [file.name for file in request.files if not file.uri]
    _draw_quotes(screen, "Images", list(dict.fromkeys(images)), max_lines=4)
    _draw_quotes(screen, "Files", file_names, max_lines=3)

    if request.ticket:
        _draw_quotes(screen, "Ticket", [request.ticket])
    if request.reason:
        _draw_quotes(screen, "Reason", [request.reason])

    for number, approval in enumerate(request.approvals):
        label = "Approved by" if number == 0 else ""
        screen.item(label.ljust(_LABEL_COLUMNS), approver_text(approval, viewer))
        if approval.comment:
            _draw_quotes(screen, "", [approval.comment], max_lines=3)


def _stop_effect_text(request: RequestRecord) -> str:
    """Say how long a hold or revocation lasts, and what it applies to."""
    if request.duration:
        effect = f"A hold for {duration_text(request.duration)}."
    else:
        effect = "A revocation, which does not expire."

    if request.files:
        effect += " It also applies to these files in any other version."
    return effect


def _draw_quotes(
    screen: Screen, label: str, texts: Sequence[str], *, max_lines: int = MAX_QUOTED_LINES
) -> None:
    """Quote the first few untrusted texts beside a label, and count the rest."""
    for number, text in enumerate(texts[:MAX_SHOWN_FILES]):
        row_label = label if number == 0 else ""
        screen.quote(text, label=row_label.ljust(_LABEL_COLUMNS) + GAP, max_lines=max_lines)

    if len(texts) > MAX_SHOWN_FILES:
        more = f"and {len(texts) - MAX_SHOWN_FILES:,} more (use --json to see the full list)"
        screen.item(" " * _LABEL_COLUMNS, more)


def _draw_reports(screen: Screen, record: ReleaseRecord) -> None:
    for heading, report in list_incident_reports(record):
        screen.line()
        screen.line(heading)
        screen.quote(report)


def list_incident_reports(record: ReleaseRecord) -> Iterator[tuple[str, str]]:
    """Yield a heading and each author's latest report, for the people who ratify a break-glass release."""
    events = (event for event in record.timeline if event.description == REPORTED)
    reports = {event.signer: event.comment for event in events if event.comment}
    for author, report in reports.items():
        yield f"Incident report from {author}", report


def describe_unreported_warnings(
    request: RequestRecord, local: Sequence[Finding], viewer: Viewer
) -> str | None:
    """Name the earlier approvers whose signed findings omit a warning that the local review found.

    This prevents a malicious approver from hiding a warning by signing an empty list of findings.
    """
    # Some warnings depend on the reviewer's computer, for example on which files it has.
    expected = {finding.code for finding in local if finding.is_warning} - REVIEWER_SPECIFIC_WARNINGS
    exempt = {viewer.name}
    # The ties record who the rebuilders are, and which findings each approver reported.
    for name in request.ties.rebuilders:  # Without the previous release, a rebuilder reports no changes.
        if any(finding.code == BASELINE_MISSING for finding in request.ties.reports.get(name, ())):
            exempt.add(name)

    by_others = [approval for approval in request.approvals if approval.signer not in exempt]
    names = [approval.signer for approval in by_others if not expected.issubset(approval.accepted_warnings)]

    if not names:
        return None

    message = f"{names_text(names)} did not report some of these warnings when approving."
    return f"{message} Ask them which files they compared."
