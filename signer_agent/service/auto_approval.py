# SPDX-License-Identifier: Apache-2.0
"""A machine approves by itself only a plain release whose bytes it has, unless the log warns."""

import time
from typing import Final

from quorumseal.addon_api.inspectors import INSPECTOR_FAILED
from quorumseal.artifacts.finder import find_artifacts
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Decision
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import CeremonyState, cases_of
from quorumseal.rules.pending_approvers import whose_turn
from quorumseal.terminal.screen import Screen, no_progress
from quorumseal.terminal.untrusted_text import shell_quote, visible
from signer_agent.agent import Agent
from signer_agent.replica.errors import explain
from signer_agent.review.approval import ApprovalOptions, check_may_approve, draft_approval, sign_approval
from signer_agent.review.evidence import read_evidence
from signer_agent.review.local_artifacts import LocalArtifacts, check_approvable
from signer_agent.review.review import private_directory, review_request

MIN_PAUSE_SECONDS: Final = 15.0
MAX_PAUSE_SECONDS: Final = 900.0
"""Between two looks at one request: its own build may still be running."""
_PLAIN_CONSENT: Final = ApprovalOptions(
    yes=True, why=None, despite=frozenset(), checks=frozenset(), roles=frozenset()
)


class AutoApprover:
    """It does nothing without ``approve_matching``."""

    def __init__(self, screen: Screen) -> None:
        self._screen = screen
        self._put_off: dict[str, tuple[float, float, str]] = {}
        """By a request's digest: when to look again, after which pause, and why."""

    def check_settings(self, agent: Agent) -> None:
        if agent.settings.approve_matching and agent.settings.artifacts is None:
            reason = "approve_matching needs a directory with this machine's own builds"
            next_step = f"Set artifacts in {shell_quote(str(agent.home.settings_file))}."
            raise UserFacingError("usage.settings", reason, next_step)

    def approve_matching(self, agent: Agent) -> None:
        name = agent.settings.name
        if not agent.settings.approve_matching:
            return
        self.check_settings(agent)
        if name in agent.state.policy.persons:
            agent.warn(f"approve_matching does nothing: {name} is a person, and must see what they sign.")
            return
        self._put_off = {
            request: each for request, each in self._put_off.items() if request in agent.state.open_ceremonies
        }
        for request in [*agent.state.open_ceremonies]:
            ceremony_state, (due, pause, why) = (
                agent.state.open_ceremonies.get(request),
                self._put_off.get(request, (0, 0, "")),
            )
            if ceremony_state is None or time.monotonic() < due or not _is_for_machine(agent, ceremony_state):
                continue
            release = f"{ceremony_state.request.product} {ceremony_state.request.version}"
            try:
                _approve(agent, ceremony_state)
                self._screen.say(Severity.PROVED, f"This machine has the same bytes, and approved {release}.")
            except QuorumsealError as error:
                reason = explain(error, agent.home.option).reason
                pause = min(max(2 * pause, MIN_PAUSE_SECONDS), MAX_PAUSE_SECONDS)
                if reason != why:
                    self._screen.say(Severity.WARNING, f"This machine has not approved {release}. {reason}.")
                self._put_off[request] = time.monotonic() + pause, pause, reason


def _is_for_machine(agent: Agent, ceremony_state: CeremonyState) -> bool:
    """People decide on revocations, on break-glass, and on its ratification."""
    request, invited = ceremony_state.request, whose_turn(ceremony_state, agent.state).values()
    if request.action is not Action.RELEASE or not any(agent.settings.name in names for names in invited):
        return False
    unarrived = (item.statement for item in agent.journal.unarrived())
    if any(
        isinstance(statement, Decision) and statement.request == request.digest for statement in unarrived
    ):
        return False
    others = cases_of(agent.history, request.product, request.version)
    return not any(state.is_committed and state.request.action is Action.BREAK_GLASS for state in others)


def _approve(agent: Agent, ceremony_state: CeremonyState) -> None:
    request = ceremony_state.request
    draft = draft_approval(agent, request, _PLAIN_CONSENT)
    check_may_approve(agent, draft, request)
    # Neither the present directory nor a download: the requester's own copy always matches.
    # Nor the directory of all builds: the requester chooses the names, and could name another release's file.
    built = f"{agent.settings.artifacts}/{request.product}@{request.version}"
    files = LocalArtifacts(hashed=tuple(find_artifacts(request, (), [built], no_progress)))
    check_approvable(files, "")
    with private_directory() as directory:
        review = review_request(agent, request, files, read_evidence(agent, ceremony_state), directory)
    # What is inside is for people to judge, and nobody tells a machine "despite".  It signs what it found.
    inside = [finding for finding in review.inspection.findings if finding.code != INSPECTOR_FAILED]
    if warnings := [finding for finding in review.warnings if finding not in inside]:
        raise UserFacingError("review.warnings", visible(warnings[0].says), "")
    if unmade := sorted(draft.checks - review.inspection.checks):
        raise UserFacingError("review.checks", f"No program here makes the check {unmade[0]}", "")
    sign_approval(agent, draft, review, None)
