# SPDX-License-Identifier: Apache-2.0
"""What a signer writes with a statement."""

from argparse import ArgumentTypeError

from quorumseal.record.attachments import MAX_TEXT_CHARS
from quorumseal.rules.attachments import Attachment
from quorumseal.unsafe_characters import is_invisible
from signer_agent.signing.statements import attach


def read_text(typed: str) -> str:
    """Return a text that colleagues will see whole; an option's ``type``."""
    text = typed.strip()
    if text in ("", "TEXT"):  # a pasted command has that in its place
        raise ArgumentTypeError("say it in your own words")
    if len(text) > MAX_TEXT_CHARS:
        raise ArgumentTypeError(f"write at most {MAX_TEXT_CHARS:,} characters")
    if any(is_invisible(each) and each not in "\n\t" for each in text):
        raise ArgumentTypeError("it has characters that no screen shows")
    return text


def attach_text(text: str | None) -> Attachment | None:
    return None if text is None else attach(text.encode())
