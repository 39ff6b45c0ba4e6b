# SPDX-License-Identifier: Apache-2.0
"""What ``widget@1.0`` means.  Where it could mean several requests, nothing is guessed."""

import re
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Sequence
from typing import Final, NamedTuple

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import check_name, check_version
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.terminal.formatting import count_text

_SHOWN_DIGITS: Final = 12
_MAX_SHOWN_REQUESTS: Final = 10


class ReleaseId(NamedTuple):
    """A product and a version; both are safe to show."""

    product: str
    version: str

    @classmethod
    def of(cls, request: Request) -> "ReleaseId":
        return cls(request.product, request.version)

    def __str__(self) -> str:
        return f"{self.product} {self.version}"

    @property
    def word(self) -> str:
        return f"{self.product}@{self.version}"


class ReleaseArgument:
    """The argument that ``add_release_argument`` adds."""

    release: ReleaseId


def add_release_argument(parser: ArgumentParser, *, optional: bool = False) -> None:
    nargs = "?" if optional else None
    parser.add_argument("release", type=read_release, nargs=nargs, metavar="RELEASE", help="PRODUCT@VERSION")


class RequestIdOption:
    """The option that ``add_request_option`` adds."""

    request: str | None


def add_request_option(parser: ArgumentParser) -> None:
    parser.add_argument("--request", type=_read_prefix, metavar="ID", help="which one, if there are several")


def read_release(text: str) -> ReleaseId:
    product, _, version = text.partition("@")
    try:
        return ReleaseId(check_name(product), check_version(version))
    except FormatError:
        raise ArgumentTypeError("write PRODUCT@VERSION, such as widget@1.0") from None


def parse_release(text: str) -> ReleaseId:
    """Read an argument that the parser could not, because it may also be a file."""
    try:
        return read_release(text)
    except ArgumentTypeError:
        next_step = "Name it first, as PRODUCT@VERSION, such as widget@1.0."
        raise UserFacingError("usage.arguments", "That names no release", next_step) from None


def subject_words(request: Request) -> str:
    """Return ``widget 1.0``, or ``the revocation of widget 1.0``."""
    kind = "revocation" if request.action is Action.REVOKE else request.action
    return str(ReleaseId.of(request)) if kind is Action.RELEASE else f"the {kind} of {ReleaseId.of(request)}"


def request_option(request: Request) -> str:
    return f"--request {request.digest.partition(':')[2][:_SHOWN_DIGITS]}"


def named_by(cases: Sequence[CeremonyState], prefix: str) -> CeremonyState:
    """Those that ended count, too: or a request with a forged beginning could take the place of one."""
    named = [
        ceremony_state
        for ceremony_state in cases
        if ceremony_state.request.digest.partition(":")[2].startswith(prefix)
    ]
    if len(named) != 1:
        reason = f"{count_text(len(named), 'request')} of this release match --request {prefix}"
        raise UserFacingError("usage.request", reason, "show --explain has the whole digest of each.")
    return named[0]


def only_one(cases: Sequence[CeremonyState]) -> CeremonyState:
    if len(cases) == 1:
        return cases[0]
    reason = f"There are {len(cases)} requests about {ReleaseId.of(cases[0].request)}"
    error = UserFacingError("usage.request", reason, "Say which one you mean, by its --request.")
    error.warnings = tuple(
        f"{request_option(ceremony_state.request)}: {ceremony_state.request.action}, asked by {ceremony_state.request.signer}"
        for ceremony_state in cases[-_MAX_SHOWN_REQUESTS:]
    )
    raise error


def _read_prefix(text: str) -> str:
    prefix = text.removeprefix("sha256:")
    if not re.fullmatch("[0-9a-f]{6,64}", prefix):
        raise ArgumentTypeError("write six or more of the first digits of the request's digest")
    return prefix
