# SPDX-License-Identifier: Apache-2.0
"""The agent as ``quorumseal.seams.requests`` describes it."""

from argparse import Namespace
from collections.abc import Iterator
from contextlib import closing, contextmanager
from functools import partial

from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.verifier import Question, VerifiedRelease, verify
from quorumseal.rules.cases import Case
from quorumseal.seams.requests import MachineHost, MachineWish
from quorumseal.value import replace
from signer_agent.agent import Agent
from signer_agent.home.home import Home
from signer_agent.host import HostingAgent
from signer_agent.releases.published import fetch_published
from signer_agent.releases.release_argument import Release
from signer_agent.replica import troubles
from signer_agent.requests.drafts import Wish, draft_request, find_same_request
from signer_agent.signing.statements import now, sign_and_send


class HostingMachine(HostingAgent):
    """Nobody confirms what it signs."""

    def open_key(self) -> None:
        """Now, so that a wrong passphrase is found before anything waits."""
        agent = self._agent
        if not any(each.name == self.name and each.machine for each in agent.sync().policy.signers):
            reason = f"The policy lists no machine called {self.name}, and only a machine asks for people"
            raise ExplainedError("usage.home", reason, "Name the home of a machine with --home.")
        agent.open_signing_key()

    def ask(self, wish: MachineWish) -> None:
        agent = self._agent
        wanted = Wish(
            action=Action.RELEASE,
            release=Release(wish.product, wish.version),
            artifacts=wish.artifacts,
            why=wish.why,
            evidence=wish.evidence,
            download=wish.download,
            supersedes=wish.supersedes,
            on_behalf_of=wish.on_behalf_of,
        )
        draft = draft_request(agent, wanted, at=now())
        earlier = find_same_request(agent, wanted, draft.request)
        if earlier is None:
            sign_and_send(agent, draft.request, draft.attachments)
        elif earlier.digest not in agent.state.open:  # each ``log`` sends it again
            raise troubles.withheld()

    def verify(self, case: Case, question: Question) -> VerifiedRelease:
        agent = self._agent
        published, status = fetch_published(agent, case, wait_for_add_ons=False)
        if agent.replica.is_forked:
            raise troubles.forked(agent.home)
        trust = replace(agent.trust, status_required=True)
        return verify(published.bundle, trust, question, status=status, at=now())


@contextmanager
def open_machine(arguments: Namespace) -> Iterator[MachineHost]:
    with closing(HostingMachine(partial(Agent, Home.find(arguments.home)))) as host:
        host.open_key()
        yield host
