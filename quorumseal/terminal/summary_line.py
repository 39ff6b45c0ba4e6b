# SPDX-License-Identifier: Apache-2.0
"""The first line about a release, and the last: how it stands, and what this viewer can do."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Action, Policy
from quorumseal.record.record import NextStep, PendingAction, ReleaseRecord, ReleaseState, RequestRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import EndReason
from quorumseal.rules.declarations import MIN_TIME_BETWEEN_REMINDERS
from quorumseal.rules.validity import Validity
from quorumseal.terminal.formatting import MAX_LISTED_NAMES, count_text, names_text
from quorumseal.terminal.times import distance_text, time_text
from quorumseal.terminal.untrusted_text import shell_quote


class Viewer(Frozen):
    """Who reads a screen."""

    name: str | None = None
    """An auditor has none that signs."""
    options: str = ""
    """Ends every command, so that it works where it is pasted: `` --home X``."""
    status_file: str | None = None
    """One that this command has brought."""


_ENDED: Final = {
    EndReason.COMMITTED: "was approved",
    EndReason.REJECTED: "was rejected",
    EndReason.CANCELLED: "was cancelled",
    EndReason.EXPIRED: "expired",
    EndReason.SUPERSEDED: "was replaced by another request",
    EndReason.VOID: "is void: a key was blocked, or a quota was used up",
}
_VOID: Final[Mapping[Validity | None, str]] = {
    Validity.REVOKED_KEY: "counts no more: it needs a key that was revoked",
    Validity.UNLISTED: "counts no more: the new log did not take it over",
    Validity.UNWITNESSED: "is approved, but the log shows no witness in time",
}


def verdict_line(record: ReleaseRecord, viewer: Viewer) -> tuple[Severity, str]:
    severity, predicate = verdict_words(record, viewer)
    return severity, f"{record.product} {record.version} {predicate}"


def verdict_words(record: ReleaseRecord, viewer: Viewer) -> tuple[Severity, str]:
    """Return how a release stands, without its name.  Only what nobody warned of gets a tick."""
    verdict, main = record.verdict, record.request(record.main)
    until = "" if verdict.until is None else f" until {time_text(verdict.until)}"
    concerns = verdict.alarms + verdict.warnings
    match verdict.state:
        case ReleaseState.WAITING:
            kind = "" if main.action is Action.RELEASE else f"({main.action}) "
            return Severity.WAITING, kind + _waiting_words(record, main, viewer)
        case ReleaseState.APPROVED:
            return Severity.WAITING, "is approved, and waits for a witness to be published"
        case ReleaseState.PUBLISHED if verdict.break_glass:
            return Severity.WARNING, f"is published by break-glass, and counts only{until}"
        case ReleaseState.PUBLISHED if concerns:
            return Severity.WARNING, f"is published, despite {count_text(concerns, 'warning')}"
        case ReleaseState.PUBLISHED if main.waivers or main.lifts:
            return Severity.WARNING, "is published, with an exception"
        case ReleaseState.PUBLISHED if any(
            request.is_open and not request.action.releases for request in record.requests
        ):
            return Severity.WARNING, "is still published"
        case ReleaseState.PUBLISHED:
            return Severity.PROVED, "is published"
        case _:
            return _stopped_words(record, main, until)


def _stopped_words(record: ReleaseRecord, main: RequestRecord, until: str) -> tuple[Severity, str]:
    match record.verdict.state:
        case ReleaseState.HELD:
            return Severity.CRITICAL, f"is held{until}"
        case _ if record.verdict.condition in _VOID:
            return Severity.CRITICAL, _VOID[record.verdict.condition]
        case ReleaseState.REVOKED:
            return Severity.CRITICAL, "is revoked"
        case ReleaseState.LAPSED:
            return Severity.CRITICAL, "has lapsed: its break-glass ended, and nothing ratified it"
        case state:
            kind = "" if main.action is Action.RELEASE else f"({main.action}) "
            return (
                Severity.CRITICAL if state is ReleaseState.REJECTED else Severity.FACT,
                kind + _ended_words(main),
            )


def request_line(record: ReleaseRecord, request: RequestRecord, viewer: Viewer) -> tuple[Severity, str]:
    """Return how one request stands, such as a revocation of what is published."""
    name = f"{record.product} {record.version}"
    if request.action is not Action.RELEASE or request.ratifies:
        name = f"The {request.kind} of {name}"
    if request.is_open:
        return Severity.WAITING, f"{name} {_waiting_words(record, request, viewer)}"
    return Severity.FACT, f"{name} {_ended_words(request)}"


def _ended_words(request: RequestRecord) -> str:
    if request.is_interrupted:
        return "was interrupted by a policy change"
    by = f" by {names_text(request.ended_by)}" if request.ended_by else ""
    return _ENDED[request.ending or EndReason.EXPIRED] + by


def _waiting_words(record: ReleaseRecord, request: RequestRecord, viewer: Viewer) -> str:
    if request.commits_at is not None:
        return f"goes out at {time_text(request.commits_at)}, unless somebody vetoes"
    if request.is_in_veto_window:
        return "has its quorum, and can be released at any moment unless somebody vetoes"
    left = f"ends {distance_text(request.deadline, at=record.as_of)}"
    if not request.awaits:
        return f"waits, but nobody is left who can approve; {left}"
    return f"{missing_text(request, viewer, limit=4)}; {left}"


def missing_text(request: RequestRecord, viewer: Viewer, *, limit: int = MAX_LISTED_NAMES) -> str:
    """Role by role, where one list would say that any of these people will do."""
    seats = [role for role in request.seats if role.awaits and len(role.signed) < role.needs]
    if len({role.awaits for role in seats}) < 2 or len(request.awaits) <= request.missing:
        return awaited_text(request.awaits, request.missing, viewer, limit=limit)
    if sum(len(role.awaits) for role in seats) > limit:
        you = " (you can approve)" if viewer.name in request.awaits else ""
        return f"waits for {names_text(role.role for role in seats)}{you}"
    parts = (awaited_text(role.awaits, role.needs - len(role.signed), viewer) for role in seats)
    return "waits " + ", and ".join(part.removeprefix("waits ") for part in parts)


def awaited_text(names: Sequence[str], missing: int, viewer: Viewer, *, limit: int = MAX_LISTED_NAMES) -> str:
    has_choice = missing < len(names)
    some = f"{missing} approvals from " if has_choice and missing > 1 else ""
    return f"waits for {some}{names_text(names, 'or' if has_choice else 'and', you=viewer.name, limit=limit)}"


def next_commands(record: ReleaseRecord, viewer: Viewer) -> list[tuple[str, str]]:
    """Return labels and commands, the most pressing last.  This viewer may run each that names no other."""
    release = f"{record.product}@{record.version}"
    several = sum(request.is_open for request in record.requests) > 1
    commands: list[tuple[str, str]] = []
    for step in sorted(record.next, key=lambda step: viewer.name in step.who):
        is_ambiguous = several and step.do is not PendingAction.REPORT
        which = f" --request {step.request[7:19]}" if step.request and is_ambiguous else ""
        if step.do in (PendingAction.RESUME, PendingAction.RENEW):
            commands += _commands_after_policy_change(step, viewer)
            continue
        if _awaits_others_to_stop(step, record, viewer):
            label = f"Call {names_text(step.who, 'or', limit=3)} to run:"
            commands.append((label, f"quorumseal approve {release}{which}"))
            continue
        for label, words, options in _commands_for(step, record, viewer):
            commands.append((label, f"quorumseal {words} {release}{which}{options}{viewer.options}"))
    if record.verdict.state is ReleaseState.PUBLISHED and not commands:
        commands.append(("Get its bundle:", f"quorumseal fetch {release}{viewer.options}"))
    if record.is_stopped:
        commands.insert(0, status_command(viewer))
    return commands


def _commands_after_policy_change(step: NextStep, viewer: Viewer) -> Iterator[tuple[str, str]]:
    """These commands name no release, because each handles all of the signer's requests at once."""
    if step.do is PendingAction.RENEW:
        if viewer.name in step.who:
            yield "Renew your earlier approvals:", f"quorumseal approve --reapprove{viewer.options}"
    elif viewer.name in step.who:
        yield "Resume your interrupted requests:", f"quorumseal request --reapprove{viewer.options}"
    else:
        yield f"Ask {names_text(step.who)} to resume it:", "quorumseal request --reapprove"


def stale_signatures_text(record: ReleaseRecord, policy: Policy) -> str | None:
    """Return what publishers must do for those who check a stopped release by its release key."""
    if not any(record.product in key.products for key in policy.release_keys):
        return None
    directory = f"{record.product}@{record.version}.signatures"
    return f"gpg and other tools do not hear of this. Take {directory} off your downloads and mirrors."


def status_command(viewer: Viewer) -> tuple[str, str]:
    if viewer.status_file is not None:
        return "Consumers learn it once you give them:", shell_quote(viewer.status_file)
    return "Consumers learn it from the new status file:", f"quorumseal fetch --status{viewer.options}"


def _awaits_others_to_stop(step: NextStep, record: ReleaseRecord, viewer: Viewer) -> bool:
    """Nobody should sit and wait while consumers still take what is in doubt."""
    is_stop = step.request is not None and not record.request(step.request).action.releases
    return is_stop and step.do is PendingAction.DECIDE and viewer.name not in step.who


def _commands_for(step: NextStep, record: ReleaseRecord, viewer: Viewer) -> Iterator[tuple[str, str, str]]:
    is_mine = viewer.name in step.who
    # A reminder that comes sooner after the last would be refused.
    is_quiet = all(event.at + MIN_TIME_BETWEEN_REMINDERS <= record.as_of for event in record.timeline)
    match step.do:
        case PendingAction.DECIDE if is_mine:
            yield "Approve it, or reject:", "approve", ""
        case PendingAction.DECIDE if (
            is_quiet and step.request and viewer.name == record.request(step.request).requester
        ):
            yield f"Remind {names_text(step.who, limit=3)}:", "remind", ""
        case PendingAction.VETO if is_mine:
            yield "To veto it:", "reject", " --reason TEXT"
        case PendingAction.DECIDE | PendingAction.WITNESS | PendingAction.VETO:
            yield "Wait for it:", "wait", ""
        case PendingAction.RERUN_JOB:
            yield (
                "If the coordinator does not resume it within a minute, rerun the CI job. To check:",
                "wait",
                "",
            )
        case PendingAction.RATIFY if is_mine:
            yield "Ask the full quorum to ratify it:", "request", ""
        case PendingAction.REPORT if is_mine:
            yield "Say what happened:", "report", " --reason TEXT"
        case PendingAction.ASK_AGAIN if is_mine:
            yield "Ask again for the same files:", "request", ""
