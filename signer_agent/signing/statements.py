# SPDX-License-Identifier: Apache-2.0
"""Checks, signs, and sends draft statements, such as requests, approvals, and rejections.

This module also validates and attaches the text that a signer adds to a statement, such as a reason or a
comment.
"""

import os
import unicodedata
from argparse import ArgumentTypeError
from collections.abc import Collection, Sequence
from datetime import UTC, datetime
from typing import Final

from quorumseal.errors import require
from quorumseal.frozen import replace
from quorumseal.kernel.documents import NOTHING, Subject, read_payload_about, write_payload
from quorumseal.kernel.statements import Approval, Request, Statement
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.record.attachment_reader import MAX_TEXT_CHARS
from quorumseal.replay import index_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.rules.admission import check_admissible
from quorumseal.statements.attachments import SALT_BYTES, Attachment
from quorumseal.statements.policy_settings import is_demo
from quorumseal.unsafe_characters import is_invisible
from signer_agent.agent import Agent

_CHARACTER_NAMES: Final = {"\r": "part of a Windows line ending", "\ufe0f": "part of an emoji"}


def now() -> datetime:
    """Return the current time, truncated to the millisecond precision of signed documents."""
    return truncate_to_milliseconds(datetime.now(UTC))


def attach(content: bytes) -> Attachment:
    """Wrap content in an attachment with a random salt, so that its digest does not reveal the content."""
    return Attachment.of(content, salt=os.urandom(SALT_BYTES))


def check_draft(
    agent: Agent, draft: Statement, *, about: Request | None = None, without: Collection[str] = ()
) -> None:
    """Raise an error if the coordinator would refuse the draft, once the requests in ``without`` have ended.

    Commands call this function before they prompt the user or unlock a key.
    """
    _check_demo_flag(agent, draft)

    others = {digest: other for digest, other in agent.state.open_ceremonies.items() if digest not in without}
    state = replace(agent.state, open_ceremonies=others)
    check_admissible(with_digest(draft, about=about), agent.listed_key(), state, agent.history, at=now())


def sign_and_send(
    agent: Agent, draft: Statement, attachments: Sequence[Attachment] = (), *, about: Request | None = None
) -> LogState:
    """Sign and send a draft that the signer has seen and confirmed. See ``Agent.send`` for the result."""
    # The review may have taken a while, so update the timestamp. No other field may change after the review.
    draft = replace(draft, signed_at=now())
    check_draft(agent, draft, about=about)

    envelope = sign_draft(agent, draft, about=about)
    return agent.send(envelope, attachments)


def sign_draft(agent: Agent, draft: Statement, *, about: Request | None = None) -> Envelope:
    """Sign a draft without changing it. For an approval, ``about`` must be the request being approved."""
    _check_demo_flag(agent, draft)

    payload = write_payload(draft, _subjects_of(draft, about))
    envelope = sign_payload(payload, agent.open_signing_key())
    agent.newly_signed.append(envelope)
    return envelope


def _check_demo_flag(agent: Agent, draft: Statement) -> None:
    """Prevent hostile administrators from collecting careless approvals by calling a real policy a demo."""
    if isinstance(draft, Approval):
        first_entry = agent.history.find(index_keys.LOGS, before=1)[0]
        first_policy = LoggedPolicy.of(first_entry).policy
        require(is_demo(first_policy) == is_demo(agent.state.policy), "policy.demo_changed")


def with_digest[T: Statement](draft: T, *, about: Request | None = None) -> T:
    """Serialize a draft and parse it again, which validates the draft and sets its digest."""
    subjects = _subjects_of(draft, about)
    return read_payload_about(write_payload(draft, subjects), {type(draft): subjects})


def _subjects_of(draft: Statement, about: Request | None) -> Sequence[Subject]:
    if not isinstance(draft, Approval):
        return NOTHING
    if about is None or about.digest != draft.request:
        raise ValueError("an approval requires the request that it refers to")
    return about.approval_subjects


def read_text(typed: str) -> str:
    """Validate text that other signers must be able to see in full. Use this as an argparse ``type``."""
    text = typed.strip()
    if text in ("", "TEXT"):  # Suggested commands contain the placeholder TEXT, which users may paste as is.
        raise ArgumentTypeError("enter your own text, which must not be empty or the placeholder TEXT")
    if len(text) > MAX_TEXT_CHARS:
        raise ArgumentTypeError(f"the text must be at most {MAX_TEXT_CHARS:,} characters long")

    for position, char in enumerate(text, 1):
        if is_invisible(char) and char not in "\n\t":
            name = _CHARACTER_NAMES.get(char) or unicodedata.name(char, "no name").lower()
            raise ArgumentTypeError(
                "the text must not contain invisible characters, "
                f"but character {position} is U+{ord(char):04X} ({name})"
            )
    return text


def attach_text(text: str | None) -> Attachment | None:
    """Return the text as a salted attachment, or None if there is no text."""
    return None if text is None else attach(text.encode())
