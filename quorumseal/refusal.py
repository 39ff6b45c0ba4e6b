# SPDX-License-Identifier: Apache-2.0
"""Refusals: a stable code for programs, and the facts from which a screen makes its sentence."""

from collections.abc import Mapping
from datetime import datetime
from typing import Final, TypeAlias

Fact: TypeAlias = str | int | datetime | tuple[str, ...]

MAX_QUOTED_CHARS: Final = 40


class Refusal(Exception):  # noqa: N818 - the project's word
    """Something does not hold.  Facts may be an attacker's texts: show them as foreign."""

    def __init__(self, code: str, /, **facts: Fact) -> None:
        super().__init__(code, facts)
        self.code = code
        self.facts: Mapping[str, Fact] = facts


def require(condition: bool, code: str, /, **facts: Fact) -> None:
    if not condition:
        raise Refusal(code, **facts)


class FormatError(Refusal):
    """Bytes are not written as the specification says."""

    def __init__(self, detail: str) -> None:
        super().__init__("format.malformed", detail=detail)


class InvalidKeyError(Refusal):
    """A public key is not one that its scheme allows."""

    def __init__(self, detail: str) -> None:
        super().__init__("key.malformed", detail=detail)


class BadSignatureError(Refusal):
    """The signature is not this key's signature of this message."""

    def __init__(self, detail: str) -> None:
        super().__init__("signature.bad", detail=detail)


class ProofError(Refusal):
    """A log's checkpoint, cosignature or Merkle proof is invalid."""

    def __init__(self, detail: str) -> None:
        super().__init__("log.proof", detail=detail)


def quoted(text: str, *, limit: int = MAX_QUOTED_CHARS) -> str:
    """Return the beginning of malformed text, in quotes that the text cannot close.

    Otherwise an attacker's sentence would look like ours, or like a command to type.
    """
    shown = text[:limit].encode("unicode_escape").decode()
    shown = shown.replace("'", r"\x27").replace("`", r"\x60")
    return f"'{shown}...'" if len(text) > limit else f"'{shown}'"
