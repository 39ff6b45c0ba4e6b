# SPDX-License-Identifier: Apache-2.0
"""The exception classes and exit codes that all parts of Quorumseal share.

Every error has a stable code, such as ``release.revoked``, that programs can rely on. Low-level code raises
``QuorumsealError`` with a code and named details, called facts, and the presentation layer turns the code and
facts into sentences. Code that already knows what to tell the user raises ``UserFacingError``.

Failures that call for the same action share one code. The fact ``cause`` then says which check failed.
"""

import re
from collections.abc import Mapping
from datetime import datetime
from enum import IntEnum
from typing import Final

type Fact = str | int | datetime | tuple[str, ...]
"""A named detail of an error, such as a file name or a count."""

MAX_QUOTED_CHARS: Final = 40


class QuorumsealError(Exception):
    """The base class of Quorumseal's errors, with a stable code and the facts that describe the failure.

    Facts can contain text that an attacker chose, so they must be escaped before they are displayed.
    """

    def __init__(self, code: str, /, **facts: Fact) -> None:
        super().__init__(code, facts)
        self.code = code
        self.facts: Mapping[str, Fact] = facts

    @property
    def cause(self) -> str:
        """The fact ``cause`` if it is a short word that is safe to display, or else an empty string."""
        cause = str(self.facts.get("cause", ""))
        return cause if re.fullmatch(r"[a-z_.]{1,32}", cause) else ""

    @property
    def code_and_cause(self) -> str:
        """The code, followed by the cause if there is one, such as ``request.quota open_requests``."""
        return f"{self.code} {self.cause}".rstrip()

    def identifiers(self) -> dict[str, str]:
        """Return the JSON fields that tell a program which error occurred."""
        return {"code": self.code, "cause": self.cause} if self.cause else {"code": self.code}


def require(condition: bool, code: str, /, **facts: Fact) -> None:
    """Raise a ``QuorumsealError`` with the given code and facts unless the condition is true."""
    if not condition:
        raise QuorumsealError(code, **facts)


class FormatError(QuorumsealError):
    """The input does not have the required format."""

    def __init__(self, detail: str) -> None:
        super().__init__("format.malformed", detail=detail)


class InvalidKeyError(QuorumsealError):
    """A public key is not valid for its signature scheme."""

    def __init__(self, detail: str) -> None:
        super().__init__("key.malformed", detail=detail)


class BadSignatureError(QuorumsealError):
    """A signature does not verify with the given key and message."""

    def __init__(self, detail: str) -> None:
        super().__init__("signature.bad", detail=detail)


class ProofError(QuorumsealError):
    """A checkpoint, cosignature, or Merkle proof of the transparency log is invalid."""

    def __init__(self, detail: str) -> None:
        super().__init__("log.proof", detail=detail)


class UnsupportedLibraryError(RuntimeError):
    """The installed ``cryptography`` package cannot create or verify ML-DSA signatures.

    This is deliberately not a ``QuorumsealError``. It says nothing about the data, so code that skips an
    invalid document, or that reports one as an attack, must not catch it.
    """


class ExitCode(IntEnum):
    """The exit codes of all commands. Scripts rely on these values, so they never change."""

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
    "stop.unconfirmed": ExitCode.WAITING,
    "release.provisional": ExitCode.PROVISIONAL,
    "status.missing": ExitCode.CANNOT_TELL,
    "status.unreadable": ExitCode.CANNOT_TELL,
    "status.stale": ExitCode.CANNOT_TELL,
    "clock.behind": ExitCode.CANNOT_TELL,
    "image.unreachable": ExitCode.CANNOT_TELL,
    "job.issuer": ExitCode.CANNOT_TELL,
    "image.login": ExitCode.CANNOT_TELL,
    "image.reference": ExitCode.USAGE,
    "coordinator.unreachable": ExitCode.CANNOT_TELL,
}


def exit_code_of(code: str) -> ExitCode:
    """Return the process exit code for an error code such as ``release.revoked``."""
    return ExitCode.USAGE if code.startswith("usage.") else _EXITS.get(code, ExitCode.REFUSED)


class CoordinatorError(QuorumsealError):
    """An error that the coordinator reported. The client has not verified that the report is true."""


class UserFacingError(QuorumsealError):
    """An error with a message for the user.

    The caller must escape any untrusted text in the message. The facts remain unescaped and untrusted.

    Args:
        code: The stable error code.
        reason: What failed and why, without a final period.
        next_step: How to fix the problem, in complete sentences. It ends with a colon if a command follows.
        cause: Which check failed, if several checks share the code.
        command: A command that the user can paste, or the options to add to the command that they typed. It
            is printed on its own line and is never wrapped, so it never repeats what they typed (ADR 80).
        facts: Named details of the error.
    """

    def __init__(
        self,
        code: str,
        reason: str,
        next_step: str,
        *,
        cause: str = "",
        command: str = "",
        facts: Mapping[str, Fact] | None = None,
    ) -> None:
        if cause:
            facts = {**(facts or {}), "cause": cause}
        super().__init__(code, **(facts or {}))
        self.reason = reason
        self.next_step = next_step
        self.command = command
        self.lead = ""
        """The consequence for the user, shown before the reason, such as ``Do not use widget.tar.gz``."""
        self.warnings: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.lead}: {self.reason}" if self.lead else self.reason

    def to_json(self) -> dict[str, object]:
        """Return the error in the form that ``--json`` prints."""
        next_step = f"{self.next_step} {self.command}".rstrip()
        return {
            **self.identifiers(),
            "exit": int(exit_code_of(self.code)),
            "reason": self.reason,
            "next_step": next_step,
            "warnings": self.warnings,
        }


def quoted(text: str, *, limit: int = MAX_QUOTED_CHARS) -> str:
    """Escape untrusted text, truncate it to ``limit`` characters, and put it in quotes for an error message.

    Quotation marks inside the text are escaped too. Otherwise, an attacker could close the quotes and add a
    sentence that looks like part of the error message, or like a command that the user should type.
    """
    escaped = text[:limit].encode("unicode_escape").decode()
    escaped = escaped.replace("'", r"\x27").replace("`", r"\x60")
    return f"'{escaped}...'" if len(text) > limit else f"'{escaped}'"
