# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal verify --require-timestamp``."""

import os
from datetime import datetime

from quorumseal.errors import UserFacingError, missing_extra_error
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.verification.result import VerificationResult


def open_timestamp(verified: VerificationResult, root_file: str) -> datetime:
    """Verify the timestamp of a verified bundle, and return the time by which its commit entry existed.

    Args:
        root_file: The path of the timestamp authority's root certificate.
    """
    try:
        from quorumseal.interop import rfc3161
    except ModuleNotFoundError:
        reason = "The library that verifies timestamps is not installed"
        raise missing_extra_error(reason, "timestamps") from None
    root, directory = rfc3161.load_root(root_file), f"{verified.product}@{verified.version}.{rfc3161.SERVICE}"
    path = os.path.join(os.path.dirname(verified.bundle), directory, rfc3161.RESPONSE_FILE)
    if not os.path.isfile(path):
        reason = f"no timestamp was found in {shell_quote(directory)}"
        next_step = "Download that directory next to the bundle. Break-glass releases have no timestamp."
        raise UserFacingError("timestamp.missing", reason, next_step)
    response = read_bytes(path, rfc3161.MAX_RESPONSE_BYTES)
    return rfc3161.open_timestamp_response(response, verified.release.commit.entry.data, root).latest
