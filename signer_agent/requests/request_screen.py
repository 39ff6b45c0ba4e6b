# SPDX-License-Identifier: Apache-2.0
"""Draws a new request for the requester to confirm, before it is signed and appears in any release record."""

from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.governance.policy_config import EVERYONE
from quorumseal.kernel.policy import Action, Rule
from quorumseal.kernel.statements import Request
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.rules.images import files_in, images_in
from quorumseal.rules.notes import request_notes, require_readable
from quorumseal.rules.state import LogState
from quorumseal.terminal.findings_screen import draw_findings
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import duration_text, time_text
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote, visible
from signer_agent.releases.release_argument import ReleaseId

_MAX_SHOWN_FILES: Final = 20


def draw_request(
    screen: Screen, request: Request, reason: str | None, state: LogState, findings: Sequence[Finding]
) -> None:
    """Draw a request's files, required approvals, deadline, and reason, followed by the local findings."""
    rule = state.policy.find_rule(request.action, request.product)
    assert rule is not None  # noqa: S101 - the caller has checked that the policy allows this request
    screen.say(Severity.WAITING, _heading(request, rule))
    screen.facts(facts := [*_facts(request, rule, state)])
    if reason is not None:
        screen.quote(reason, label="Reason".ljust(max(len(label) for label, _ in facts)) + GAP)
    if findings:
        screen.line()
        screen.line("Findings on this computer")
        draw_findings(screen, findings)


def _heading(request: Request, rule: Rule) -> str:
    release, duration = ReleaseId.of(request), duration_text(rule.lasts) if rule.lasts else ""
    return {
        Action.RELEASE: f"New release request: {release}",
        Action.BREAK_GLASS: f"New break-glass request: {release}, valid for {duration}",
        Action.HOLD: f"New hold request: suspend {release} for {duration}",
        Action.REVOKE: f"New revocation request: permanently revoke {release}",
    }[request.action]


def _quorum_text(rule: Rule) -> str:
    roles = [need.role for need in rule.quorum if need.threshold == 1 and need.role != EVERYONE]
    if len(roles) == len(rule.quorum) > 1:
        return f"1 approval each from {names_text(roles, limit=len(roles))}"
    parts = [
        f"approval from any {count_text(need.threshold, 'person', 'people')}"
        if need.role == EVERYONE
        else f"{count_text(need.threshold, 'approval')} from {need.role}"
        for need in rule.quorum
    ]
    text = names_text(parts, limit=len(parts))
    return text[0].upper() + text[1:]


def _facts(request: Request, rule: Rule, state: LogState) -> Iterator[tuple[str, str]]:
    notes = require_readable(request_notes(request))
    images = [shell_quote(image.address) for image in images_in(request.artifacts)]
    for label, names in (
        ("Images", images),
        ("Files", [quote_untrusted_name(subject.name) for subject in files_in(request.artifacts)]),
    ):
        if names:
            listed = names_text(names, limit=_MAX_SHOWN_FILES)
            yield label, listed if request.action.releases else f"{listed} (in this and any other version)"
    if evidence := [shell_quote(item.name) for item in notes.evidence]:
        yield "Evidence", names_text(evidence, limit=_MAX_SHOWN_FILES)
    if notes.download is not None:
        yield "Download", visible(notes.download, limit=len(notes.download))
    if request.on_behalf_of is not None:
        yield "On behalf of", request.on_behalf_of
    if notes.supersedes is not None:
        yield "Supersedes", "Your open request, whose approvals will not carry over"
    settings = require_readable(state.settings) if request.action is Action.BREAK_GLASS else None
    window = duration_text(settings.veto_window).removesuffix("s").replace(" ", "-") if settings else ""
    yield "Requires", _quorum_text(rule) + (f", followed by a {window} veto window" if settings else "")
    yield "Deadline", time_text(notes.deadline)
    if settings:
        yield "Follow-up", f"An incident report is due within {duration_text(settings.report_within)}"
