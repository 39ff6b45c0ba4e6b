# SPDX-License-Identifier: Apache-2.0
"""Validates and attaches the text that a signer adds to a statement, such as a reason or a comment."""

from argparse import ArgumentTypeError

from quorumseal.record.attachments import MAX_TEXT_CHARS
from quorumseal.rules.attachments import Attachment
from quorumseal.unsafe_characters import is_invisible
from signer_agent.signing.statements import attach


def read_text(typed: str) -> str:
    """Validate text that other signers must be able to see in full. Use this as an argparse ``type``."""
    text = typed.strip()
    if text in ("", "TEXT"):  # Suggested commands contain the placeholder TEXT, which users may paste as is.
        raise ArgumentTypeError("enter your own text, which must not be empty or the placeholder TEXT")
    if len(text) > MAX_TEXT_CHARS:
        raise ArgumentTypeError(f"the text must be at most {MAX_TEXT_CHARS:,} characters long")
    if any(is_invisible(char) and char not in "\n\t" for char in text):
        raise ArgumentTypeError("the text must not contain invisible characters")
    return text


def attach_text(text: str | None) -> Attachment | None:
    """Return the text as a salted attachment, or None if there is no text."""
    return None if text is None else attach(text.encode())
