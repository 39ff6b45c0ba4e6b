# SPDX-License-Identifier: Apache-2.0
"""What an add-on's command may do as a machine: ask for a release in a person's name, and verify one.

It never gets the key, and can sign nothing but such a request.
"""

from argparse import Namespace
from collections.abc import Mapping
from contextlib import AbstractContextManager
from importlib import import_module
from typing import Final, Protocol

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.verifier import Question, VerifiedRelease
from quorumseal.rules.cases import Case
from quorumseal.seams.host import Host
from quorumseal.value import Value

_AGENT_SIDE: Final = "signer_agent.requests.machine_host"


class MachineWish(Value):
    """A release that a machine asks for."""

    product: str
    version: str
    artifacts: tuple[Subject, ...]
    on_behalf_of: str
    why: str
    evidence: Mapping[str, bytes]
    download: str | None = None
    supersedes: str | None = None
    """An open request of this machine, for whomever it asked."""


class MachineHost(Host, Protocol):
    """The agent of a machine.  One thread uses it."""

    @property
    def name(self) -> str:
        """As the policy has it."""

    def ask(self, wish: MachineWish) -> None:
        """Return once the request stands in the log."""

    def verify(self, case: Case, question: Question) -> VerifiedRelease:
        """Fetch a case's bundle, and verify it as a consumer who requires a status."""


def open_machine(arguments: Namespace) -> AbstractContextManager[MachineHost]:
    """Open the agent and its key; refuse a person's."""
    opened: AbstractContextManager[MachineHost] = import_module(_AGENT_SIDE).open_machine(arguments)
    return opened
