# SPDX-License-Identifier: Apache-2.0
"""The one way from a draft to the log."""

from collections.abc import Sequence

from quorumseal.kernel.statements import Statement
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.state import LogState
from signer_agent.agent import Agent


def attach(content: bytes) -> Attachment:
    """Return an attachment with a fresh salt."""
    raise NotImplementedError


def check_draft(agent: Agent, draft: Statement) -> None:
    """Refuse what the coordinator would refuse, before anybody is asked or touches a key."""
    raise NotImplementedError


def sign_and_send(agent: Agent, draft: Statement, attachments: Sequence[Attachment] = ()) -> LogState:
    """Sign a draft that its signer has seen and confirmed, and return a state in which it stands."""
    raise NotImplementedError
