# SPDX-License-Identifier: Apache-2.0
"""What a requester is about to sign.  There is no record yet."""

from collections.abc import Iterator, Sequence
from typing import Final

from quorumseal.governance.policy_config import EVERYONE
from quorumseal.kernel.policy import Action, Rule
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.statements import Request
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.rules.images import files_in, images_in
from quorumseal.rules.notes import request_notes, require_readable
from quorumseal.rules.state import LogState
from quorumseal.terminal.findings_screen import draw_findings
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import duration_text, time_text
from quorumseal.terminal.untrusted_text import as_name, shell_quote, visible
from signer_agent.releases.release_argument import ReleaseId

_MAX_SHOWN_FILES: Final = 20


def draw_request(
    screen: Screen, request: Request, why: str | None, state: LogState, findings: Sequence[Finding]
) -> None:
    rule = state.policy.find_rule(request.action, request.product)
    assert rule is not None  # noqa: S101 - it was admitted
    screen.say(Severity.WAITING, f"You ask to {_wish_words(request, rule)}")
    screen.facts(_facts(request, rule, state))
    if why is not None:
        screen.quote(why)
    if findings:
        screen.line()
        screen.line("Found on this machine")
        draw_findings(screen, findings)


def _wish_words(request: Request, rule: Rule) -> str:
    release, lasts = ReleaseId.of(request), duration_text(rule.lasts) if rule.lasts else ""
    return {
        Action.RELEASE: f"release {release}",
        Action.BREAK_GLASS: f"release {release} by break-glass, for {lasts}",
        Action.HOLD: f"hold {release} for {lasts}",
        Action.REVOKE: f"revoke {release} for good",
    }[request.action]


def _need_words(requirement: RoleRequirement) -> str:
    if requirement.role == EVERYONE:
        return f"any {count_text(requirement.threshold, 'person', 'people')}"
    return f"{requirement.threshold} of {requirement.role}"


def _facts(request: Request, rule: Rule, state: LogState) -> Iterator[tuple[str, str]]:
    notes = require_readable(request_notes(request))
    images = [shell_quote(image.address) for image in images_in(request.artifacts)]
    for label, names in (
        ("images", images),
        ("files", [as_name(subject.name) for subject in files_in(request.artifacts)]),
    ):
        if names:
            listed = names_text(names, limit=_MAX_SHOWN_FILES)
            yield label, listed if request.action.releases else f"{listed}, also in any other version"
    if notes.evidence:
        yield (
            "evidence",
            names_text((shell_quote(evidence.name) for evidence in notes.evidence), limit=_MAX_SHOWN_FILES),
        )
    if notes.download is not None:
        yield "download", visible(notes.download, limit=len(notes.download))
    if request.on_behalf_of is not None:
        yield "for", request.on_behalf_of
    if notes.supersedes is not None:
        yield "replaces", "your open request; its approvals do not count for this one"
    yield "needs", names_text(map(_need_words, rule.quorum), limit=len(rule.quorum))
    yield "deadline", time_text(notes.deadline)
    if request.action is Action.BREAK_GLASS:
        settings = require_readable(state.settings)
        window, report = duration_text(settings.veto_window), duration_text(settings.report_within)
        yield "then", f"{window} for a veto; a report within {report}"
