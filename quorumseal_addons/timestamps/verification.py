# SPDX-License-Identifier: Apache-2.0
"""``verify --require-timestamp``."""

from datetime import datetime
from pathlib import Path

from quorumseal.consumer.verification import VerificationResult
from quorumseal.errors import UserFacingError
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote


def open_timestamp(verified: VerificationResult, root_file: str) -> datetime:
    """Return by when the commit of a verified bundle existed, as the authority with this root says."""
    try:
        from quorumseal_addons.timestamps import rfc3161
    except ModuleNotFoundError:
        reason, next_step = "A library for timestamps is missing", "Install quorumseal[timestamps]."
        raise UserFacingError("usage.install", reason, next_step) from None
    root, directory = rfc3161.load_root(root_file), f"{verified.product}@{verified.version}.{rfc3161.ADD_ON}"
    path = Path(verified.bundle).parent / directory / rfc3161.ANSWER_FILE
    if not path.is_file():
        next_step = "Download that directory from where the bundle lies. A break-glass has none."
        raise UserFacingError(
            "timestamp.missing", f"it has no timestamp in {shell_quote(directory)}", next_step
        )
    answer = read_bytes(str(path), rfc3161.MAX_ANSWER_BYTES)
    return rfc3161.open_answer(answer, verified.release.commit.entry.data, root).latest
