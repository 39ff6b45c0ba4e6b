# SPDX-License-Identifier: Apache-2.0
"""The one way from a draft to the log."""

import os
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TypeVar

from quorumseal.frozen import replace
from quorumseal.kernel.documents import NOTHING, Subject, read_payload_about, write_payload
from quorumseal.kernel.statements import Approval, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.rules.admission import check_admissible
from quorumseal.rules.attachments import SALT_BYTES, Attachment
from quorumseal.rules.state import LogState
from signer_agent.agent import Agent

_Statement = TypeVar("_Statement", bound=Statement)


def now() -> datetime:
    """Return the present instant as documents write it."""
    return truncate_to_milliseconds(datetime.now(UTC))


def attach(content: bytes) -> Attachment:
    """Return an attachment with a fresh salt."""
    return Attachment.of(content, salt=os.urandom(SALT_BYTES))


def check_draft(agent: Agent, draft: Statement, *, about: Request | None = None) -> None:
    """Refuse what the coordinator would refuse, before anybody is asked or touches a key."""
    check_admissible(
        with_digest(draft, about=about), agent.listed_key(), agent.state, agent.history, at=now()
    )


def sign_and_send(
    agent: Agent, draft: Statement, attachments: Sequence[Attachment] = (), *, about: Request | None = None
) -> LogState:
    """Sign a draft that its signer has seen and confirmed, and return a state in which it stands."""
    draft = replace(draft, signed_at=now())  # reading takes time, and the date is all that may change
    check_draft(agent, draft, about=about)
    return agent.send(sign_draft(agent, draft, about=about), attachments)


def sign_draft(agent: Agent, draft: Statement, *, about: Request | None = None) -> Envelope:
    """Sign exactly this draft.  An approval needs the request that it is ``about``."""
    return sign_payload(write_payload(draft, _subjects_of(draft, about)), agent.open_signing_key())


def with_digest(draft: _Statement, *, about: Request | None = None) -> _Statement:
    """Return a draft as everybody will read it; refuse one that nobody could."""
    subjects = _subjects_of(draft, about)
    return read_payload_about(write_payload(draft, subjects), {type(draft): subjects})


def _subjects_of(draft: Statement, about: Request | None) -> Sequence[Subject]:
    if not isinstance(draft, Approval):
        return NOTHING
    if about is None or about.digest != draft.request:
        raise ValueError("an approval needs the request that it names")
    return about.approval_subjects
