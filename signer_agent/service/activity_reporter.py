# SPDX-License-Identifier: Apache-2.0
"""What ``agent run`` says: what has happened since it last looked, and what waits for its owner."""

import time
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.entries import read_entry
from quorumseal.kernel.policy import Action
from quorumseal.record.record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import CeremonyState, cases_of
from quorumseal.rules.proposals import awaited_signers
from quorumseal.rules.renewal import find_backlog
from quorumseal.rules.state import get_ceremony_state
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer, next_commands, request_line, verdict_line
from signer_agent.agent import Agent
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.signing.statements import now

MAX_TOLD_ENTRIES: Final = 1000
PROPOSAL_SECONDS: Final = 600.0
"""Proposals stand in no log, so it has to ask for them."""


class ActivityReporter:
    """Making a release's record also fetches its texts and findings, so the replica has them for later."""

    def __init__(self, screen: Screen) -> None:
        self.waiting: list[str] = []
        """The releases that wait for its owner."""
        self._screen = screen
        self._seen: int | None = None
        """The position of the first entry that it has not looked at."""
        self._policy = ""
        self._told_proposals: set[str] = set()
        self._asks_at = 0.0

    def look(self, agent: Agent) -> None:
        state, name = agent.state, agent.settings.name
        if self._seen is None:
            self._screen.say(
                Severity.FACT, f"The agent of {name} follows the log of {agent.settings.organisation}."
            )
        elif self._policy != state.policy.digest:
            self._screen.say(Severity.WARNING, "There is a new policy.")
            self._screen.command("Read it:", agent.home.command("policy show"))
            if own := find_backlog(state, agent.history, at=now()).to_resume.get(name):
                self._screen.say(
                    Severity.WAITING, f"The policy change interrupted {len(own):,} of your requests."
                )
                self._screen.command("Resume them:", agent.home.command("request --reapprove"))
            self.waiting, self._asks_at = [], 0
        cases = (
            state.open_ceremonies.values() if self._seen is None else self._changed_cases(agent, self._seen)
        )
        for release in dict.fromkeys(
            (ceremony_state.request.product, ceremony_state.request.version) for ceremony_state in cases
        ):
            self._tell(agent, agent.record(cases_of(agent.history, *release)))
        self._seen, self._policy = state.size, state.policy.digest
        if name in state.root.persons and time.monotonic() >= self._asks_at:
            self._asks_at = time.monotonic() + PROPOSAL_SECONDS
            with suppress(QuorumsealError):  # `policy sign` explains what is wrong with one
                self._tell_proposals(agent)

    def _changed_cases(self, agent: Agent, since: int) -> list[CeremonyState]:
        state, log = agent.state, agent.replica.logs()[-1]
        start = max(since - log.first, log.size - MAX_TOLD_ENTRIES, 0)
        named = (read_entry(data).ceremony for data in agent.replica.entries(log, start, log.size))
        cases = []
        for request in dict.fromkeys(filter(None, named)):
            with suppress(QuorumsealError):  # a note may name anything
                cases.append(get_ceremony_state(request, state, agent.history))
        return cases

    def _tell(self, agent: Agent, record: ReleaseRecord) -> None:
        viewer = Viewer(name=agent.settings.name, options=agent.home.option)
        release, is_awaited = f"{record.product}@{record.version}", record.awaits(agent.settings.name)
        self.waiting = [each for each in self.waiting if each != release] + [release] * is_awaited
        still_open = [request for request in record.requests if request.is_open]
        for request in still_open:
            severity, line = request_line(record, request, viewer)
            self._screen.say(severity if request.action is Action.RELEASE else Severity.WARNING, line)
        if not still_open:
            self._screen.say(*verdict_line(record, viewer))
        if any(viewer.name in step.who for step in record.next):
            for label, command in next_commands(record, viewer)[-1:]:
                self._screen.command(label, command)

    def _tell_proposals(self, agent: Agent) -> None:
        name, proposals = agent.settings.name, open_proposals(agent.link.get_pending(), agent)
        awaiting = {
            proposal.policy.digest for proposal in proposals if name in awaited_signers(proposal, agent.state)
        }
        if awaiting - self._told_proposals:
            self._screen.say(Severity.WAITING, "A proposed policy waits for you.")
            self._screen.command("Read it, and sign:", agent.home.command("policy sign"))
        self._told_proposals = awaiting
