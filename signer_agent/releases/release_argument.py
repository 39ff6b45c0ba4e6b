# SPDX-License-Identifier: Apache-2.0
"""Parses the ``PRODUCT@VERSION`` and ``--request`` arguments, and selects the request that they refer to.

If the arguments match several requests, the command fails instead of guessing which one to sign.

This module's main tests are in ``tests/signer_agent/releases/test_refused_arguments.py``,
``tests/signer_agent/releases/test_show_by_hash.py``, and ``tests/ci/test_hostile_escalations.py``.
"""

import re
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Sequence
from typing import Final, NamedTuple

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import check_name, check_version
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.escalation import find_partner
from quorumseal.terminal.formatting import count_text

_VERSION_RULE: Final = (
    "A version has up to 64 characters (A-Z a-z 0-9 . _ + -), and starts with a letter or a digit"
)
_SHOWN_DIGITS: Final = 12
_MAX_SHOWN_REQUESTS: Final = 10


class ReleaseId(NamedTuple):
    """A product name and a version. Both have been validated, so they can be displayed without escaping."""

    product: str
    version: str

    @classmethod
    def of(cls, request: Request) -> ReleaseId:
        """Return the product and version that a request is for."""
        return cls(request.product, request.version)

    def __str__(self) -> str:
        return f"{self.product} {self.version}"

    @property
    def argument(self) -> str:
        """The release as it is written on the command line, such as ``widget@1.0``."""
        return f"{self.product}@{self.version}"


class ReleaseArgument:
    """The argument that ``add_release_argument`` adds."""

    release: ReleaseId


def add_release_argument(parser: ArgumentParser, *, optional: bool = False) -> None:
    """Add the positional ``RELEASE`` argument to a command."""
    nargs = "?" if optional else None
    help_text = "the release, as PRODUCT@VERSION"
    parser.add_argument("release", type=read_release, nargs=nargs, metavar="RELEASE", help=help_text)


class RequestIdOption:
    """The option that ``add_request_option`` adds."""

    request: str | None


def add_request_option(parser: ArgumentParser) -> None:
    """Add the ``--request`` option, which selects a request by a prefix of its digest."""
    help_text = "act only on the request with this ID"
    parser.add_argument("--request", type=_read_prefix, metavar="ID", help=help_text)


def read_release(text: str) -> ReleaseId:
    """Parse ``PRODUCT@VERSION``, raising ``ArgumentTypeError`` so that argparse can report invalid input."""
    product, _, version = text.partition("@")
    try:
        return ReleaseId(check_name(product), check_version(version))
    except FormatError:
        raise ArgumentTypeError(f"expected {_describe_form(text)}") from None


def _describe_form(refused: str) -> str:
    """Say how to write a release, including the allowed characters if the refused text has a bad version."""
    form = "PRODUCT@VERSION, such as widget@1.0"
    _, _, version = refused.partition("@")
    if version:
        try:
            check_version(version)
        except FormatError:
            return f"{form}. {_VERSION_RULE}"
    return form


def parse_release(text: str) -> ReleaseId:
    """Parse ``PRODUCT@VERSION`` outside argparse, for commands whose first argument can also be a file."""
    try:
        return read_release(text)
    except ArgumentTypeError:
        next_step = f"Give the release as the first argument, in the form {_describe_form(text)}."
        raise UserFacingError("usage.arguments", "No valid release was specified", next_step) from None


def request_option(request: Request) -> str:
    """Return the ``--request`` option that selects the given request, for use in a suggested command."""
    return f"--request {request_id(request)}"


def request_id(request: Request) -> str:
    """Return the start of a request's digest, by which people recognize the request."""
    return _hex_digest(request)[:_SHOWN_DIGITS]


def _hex_digest(request: Request) -> str:
    return request.digest.partition(":")[2]


def select_by_prefix(ceremonies: Sequence[CeremonyState], prefix: str) -> CeremonyState:
    """Return the only request whose digest starts with ``prefix``, or raise an error.

    Requests that have ended are also searched. Otherwise, an attacker could craft a new request whose digest
    has the same prefix as an ended request, and collect approvals that were meant for the ended one.
    """
    matches = [ceremony for ceremony in ceremonies if _hex_digest(ceremony.request).startswith(prefix)]
    if len(matches) != 1:
        reason = f"{count_text(len(matches), 'request')} for this release match --request {prefix}"
        next_step = 'Use a full digest from "quorumseal show --explain".'
        raise UserFacingError("usage.arguments", reason, next_step, cause="request")
    return matches[0]


def group_open_requests(ceremonies: Sequence[CeremonyState]) -> list[list[CeremonyState]]:
    """Group a version's open release requests as people see them: a regular request, then its emergencies."""
    releases = [ceremony for ceremony in ceremonies if ceremony.request.action.releases]
    still_open = [ceremony for ceremony in releases if not ceremony.ending]
    regular_first = sorted(still_open, key=lambda ceremony: ceremony.request.action is Action.BREAK_GLASS)

    groups: dict[str, list[CeremonyState]] = {}
    for ceremony in regular_first:
        leader = find_partner(ceremony, ceremonies) or ceremony
        groups.setdefault(leader.request.digest, []).append(ceremony)
    return list(groups.values())


def select_only_group(groups: Sequence[list[CeremonyState]]) -> list[CeremonyState]:
    """Return the single group in a list, or raise an error that shows the user how to select a request."""
    if len(groups) == 1:
        return groups[0]

    requests = [ceremony.request for group in groups for ceremony in group]
    reason = f"There are {len(groups)} competing requests for {ReleaseId.of(requests[0])}"
    next_step = "Cancel the wrong one, or select the right one, by adding its --request option."
    error = UserFacingError("usage.arguments", reason, next_step, cause="request")
    error.warnings = tuple(
        f"{request_option(request)}: {request.action}, requested by {describe_requester(request)}"
        for request in requests[-_MAX_SHOWN_REQUESTS:]
    )
    raise error


def describe_requester(request: Request) -> str:
    """Return a phrase such as ``alice`` or ``ci for alice``."""
    return f"{request.signer} for {request.on_behalf_of}" if request.on_behalf_of else request.signer


def _read_prefix(text: str) -> str:
    prefix = text.removeprefix("sha256:")
    if not re.fullmatch("[0-9a-f]{6,64}", prefix):
        raise ArgumentTypeError("expected at least the first six hexadecimal digits of the request's digest")
    return prefix
