# SPDX-License-Identifier: Apache-2.0
"""Errors: a stable code for programs, and the facts from which a screen makes its sentence."""

from collections.abc import Mapping
from datetime import datetime
from enum import IntEnum
from typing import Final, TypeAlias

Fact: TypeAlias = str | int | datetime | tuple[str, ...]

MAX_QUOTED_CHARS: Final = 40


class QuorumsealError(Exception):
    """Something does not hold.  Facts may be an attacker's texts: show them as foreign."""

    def __init__(self, code: str, /, **facts: Fact) -> None:
        super().__init__(code, facts)
        self.code = code
        self.facts: Mapping[str, Fact] = facts


def require(condition: bool, code: str, /, **facts: Fact) -> None:
    if not condition:
        raise QuorumsealError(code, **facts)


class FormatError(QuorumsealError):
    """Bytes are not written as the specification says."""

    def __init__(self, detail: str) -> None:
        super().__init__("format.malformed", detail=detail)


class InvalidKeyError(QuorumsealError):
    """A public key is not one that its scheme allows."""

    def __init__(self, detail: str) -> None:
        super().__init__("key.malformed", detail=detail)


class BadSignatureError(QuorumsealError):
    """The signature is not this key's signature of this message."""

    def __init__(self, detail: str) -> None:
        super().__init__("signature.bad", detail=detail)


class ProofError(QuorumsealError):
    """A log's checkpoint, cosignature or Merkle proof is invalid."""

    def __init__(self, detail: str) -> None:
        super().__init__("log.proof", detail=detail)


class ExitCode(IntEnum):
    """The exit codes of all commands.  They never change."""

    DONE = 0
    INTERNAL_ERROR = 1
    USAGE = 2
    REFUSED = 3
    REVOKED = 4
    WAITING = 5
    PROVISIONAL = 6
    CANNOT_TELL = 7
    INTERRUPTED = 130


_EXITS: Final = {
    "release.revoked": ExitCode.REVOKED,
    "release.revoked_key": ExitCode.REVOKED,
    "release.held": ExitCode.REVOKED,
    "release.lapsed": ExitCode.REVOKED,
    "release.waiting": ExitCode.WAITING,
    "release.provisional": ExitCode.PROVISIONAL,
    "status.missing": ExitCode.CANNOT_TELL,
    "status.stale": ExitCode.CANNOT_TELL,
    "clock.behind": ExitCode.CANNOT_TELL,
    "image.unreachable": ExitCode.CANNOT_TELL,
    "job.issuer": ExitCode.CANNOT_TELL,
    "image.login": ExitCode.CANNOT_TELL,
    "image.reference": ExitCode.USAGE,
    "coordinator.unreachable": ExitCode.CANNOT_TELL,
}


def exit_code_of(code: str) -> ExitCode:
    """Return the exit code of an error's code."""
    return ExitCode.USAGE if code.startswith("usage.") else _EXITS.get(code, ExitCode.REFUSED)


class CoordinatorError(QuorumsealError):
    """The coordinator's word, which proves nothing."""


class UserFacingError(QuorumsealError):
    """An error in words.  These are safe to show; its facts are still foreign."""

    def __init__(
        self,
        code: str,
        reason: str,
        next_step: str,
        *,
        command: str = "",
        facts: Mapping[str, Fact] | None = None,
    ) -> None:
        super().__init__(code, **(facts or {}))
        self.reason, self.next_step = reason, next_step
        self.command = command
        """It follows the next step, on a line of its own that is never wrapped."""
        self.lead = ""
        """What the reason means for the person who asked, such as ``Do not use widget.tar.gz``."""
        self.warnings: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.lead}: {self.reason}" if self.lead else self.reason

    def to_json(self) -> dict[str, object]:
        next_step = f"{self.next_step} {self.command}".rstrip()
        words = {"reason": self.reason, "next_step": next_step, "warnings": self.warnings}
        return {"code": self.code, "exit": int(exit_code_of(self.code)), **words}


def quoted(text: str, *, limit: int = MAX_QUOTED_CHARS) -> str:
    """Return the beginning of malformed text, in quotes that the text cannot close.

    Otherwise an attacker's sentence would look like ours, or like a command to type.
    """
    shown = text[:limit].encode("unicode_escape").decode()
    shown = shown.replace("'", r"\x27").replace("`", r"\x60")
    return f"'{shown}...'" if len(text) > limit else f"'{shown}'"
