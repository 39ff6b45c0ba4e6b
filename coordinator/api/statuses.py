# SPDX-License-Identifier: Apache-2.0
"""Chooses the standard gRPC status code, and the message for developers, with which an error is returned."""

import re
from typing import Final

from grpc import StatusCode

from quorumseal.errors import FormatError, QuorumsealError
from quorumseal.messages.errors import explain_to_member
from quorumseal.rpc.errors import HALTED_CODES, RETRYABLE_CODES, write_fact

MAX_MESSAGE_CHARACTERS: Final = 300
_STATUSES: Final = {
    StatusCode.INTERNAL: r"coordinator\.internal_error",
    StatusCode.UNAUTHENTICATED: r"caller\.(token|server|unknown|clock)|job\.token|invitation\.unknown",
    StatusCode.PERMISSION_DENIED: r".*\.not_allowed|key\.(blocked|unlisted)",
    StatusCode.RESOURCE_EXHAUSTED: r"limit\..*|.*(quota|too_many|no_room|full)",
    StatusCode.INVALID_ARGUMENT: r"(format|message|attachment)\..*|.*\.(signature|file_name|wrong_upload)"
    r"|(statement|request|proposal)\.(too_large|subjects)|request\.invalid",
    StatusCode.NOT_FOUND: r".*\.(unknown|missing)",
    StatusCode.ALREADY_EXISTS: r".*\.(repeated|taken|open_exists|already_.*)",
}
"""The pattern of the error codes that have each status. The first match applies."""


def status_of(error: QuorumsealError) -> StatusCode:
    """Return the gRPC status code for an error. The default is ``FAILED_PRECONDITION``."""
    if error.code in RETRYABLE_CODES | HALTED_CODES:
        return StatusCode.UNAVAILABLE

    for status, pattern in _STATUSES.items():
        if re.fullmatch(pattern, error.code):
            return status
    return StatusCode.FAILED_PRECONDITION


def message_of(error: QuorumsealError) -> str:
    """Return an error's code and a sentence about it, for tools such as grpcurl.

    An error's free text is left out, because it can describe the coordinator's database or files. The only
    exception is a parser's description of what is malformed.
    """
    if status_of(error) is StatusCode.UNAVAILABLE:
        reason = "This coordinator cannot serve the request now. Try another address, or try again later"
    else:
        facts = {name: fact for name, fact in error.facts.items() if write_fact(fact) is not None}
        shown = error if isinstance(error, FormatError) else QuorumsealError(error.code, **facts)
        reason = explain_to_member(shown).reason
    return f"{error.code}: {reason}"[:MAX_MESSAGE_CHARACTERS]
