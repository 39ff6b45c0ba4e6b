# SPDX-License-Identifier: Apache-2.0
"""Prints the output of ``agent run``: new activity in the log, and whatever is waiting for the signer."""

import time
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.entries import read_entry
from quorumseal.kernel.policy import Action
from quorumseal.record.record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.rules.proposals import awaited_signers
from quorumseal.rules.renewal import find_backlog
from quorumseal.rules.state import get_ceremony_state
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer, next_commands, request_line, verdict_line
from signer_agent.agent import Agent
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.signing.statements import now

MAX_REPORTED_ENTRIES: Final = 1000
PROPOSAL_SECONDS: Final = 600.0
"""The polling interval for policy proposals, which are not in the log and must be fetched separately."""


class ActivityReporter:
    """Reports changes to releases and to the policy since the previous report.

    As a side effect, reporting a release downloads its comments and findings into the replica's cache.
    """

    def __init__(self, screen: Screen) -> None:
        self.waiting: list[str] = []
        """The releases that are waiting for this agent's signer, as PRODUCT@VERSION."""
        self._screen = screen
        self._next_position: int | None = None
        """The position of the first log entry that has not been reported, or None before the first report."""
        self._policy = ""
        self._reported_proposals: set[str] = set()
        self._next_proposal_check = 0.0

    def report(self, agent: Agent) -> None:
        """Print what has changed since the last call. The first call prints all open requests."""
        state, name = agent.state, agent.settings.name
        if self._next_position is None:
            organization = agent.settings.organisation
            self._screen.say(Severity.FACT, f"The agent for {name} is following the log of {organization}.")
        elif self._policy != state.policy.digest:
            self._screen.say(Severity.WARNING, "A new policy is now active.")
            self._screen.command("To view it:", agent.home.command("policy show"))
            if own := find_backlog(state, agent.history, at=now()).to_resume.get(name):
                self._screen.say(
                    Severity.WAITING, f"The policy change interrupted {len(own):,} of your requests."
                )
                self._screen.command("To resume them:", agent.home.command("request --reapprove"))
            self.waiting, self._next_proposal_check = [], 0
        ceremonies = (
            state.open_ceremonies.values()
            if self._next_position is None
            else self._changed_ceremonies(agent, self._next_position)
        )
        for release in dict.fromkeys(
            (ceremony_state.request.product, ceremony_state.request.version) for ceremony_state in ceremonies
        ):
            self._report_release(agent, agent.record(ceremonies_of(agent.history, *release)))
        self._next_position, self._policy = state.size, state.policy.digest
        if name in state.root.persons and time.monotonic() >= self._next_proposal_check:
            self._next_proposal_check = time.monotonic() + PROPOSAL_SECONDS
            with suppress(QuorumsealError):  # `policy sign` reports these errors when the user runs it.
                self._report_proposals(agent)

    def _changed_ceremonies(self, agent: Agent, since: int) -> list[CeremonyState]:
        state, log = agent.state, agent.replica.logs()[-1]
        start = max(since - log.first, log.size - MAX_REPORTED_ENTRIES, 0)
        named = (read_entry(data).ceremony for data in agent.replica.entries(log, start, log.size))
        ceremonies = []
        for request in dict.fromkeys(filter(None, named)):
            with suppress(QuorumsealError):  # A note entry can refer to a request that does not exist.
                ceremonies.append(get_ceremony_state(request, state, agent.history))
        return ceremonies

    def _report_release(self, agent: Agent, record: ReleaseRecord) -> None:
        viewer = Viewer(name=agent.settings.name, options=agent.home.option)
        release, is_awaited = f"{record.product}@{record.version}", record.awaits(agent.settings.name)
        self.waiting = [other for other in self.waiting if other != release] + [release] * is_awaited
        still_open = [request for request in record.requests if request.is_open]
        for request in still_open:
            severity, line = request_line(record, request, viewer)
            self._screen.say(severity if request.action is Action.RELEASE else Severity.WARNING, line)
        if not still_open:
            self._screen.say(*verdict_line(record, viewer))
        if any(viewer.name in step.who for step in record.next):
            for label, command in next_commands(record, viewer)[-1:]:
                self._screen.command(label, command)

    def _report_proposals(self, agent: Agent) -> None:
        name, proposals = agent.settings.name, open_proposals(agent.transport.get_pending(), agent)
        awaiting = {
            proposal.policy.digest for proposal in proposals if name in awaited_signers(proposal, agent.state)
        }
        if awaiting - self._reported_proposals:
            self._screen.say(Severity.WAITING, "A proposed policy is waiting for your signature.")
            self._screen.command("To review and sign it:", agent.home.command("policy sign"))
        self._reported_proposals = awaiting
