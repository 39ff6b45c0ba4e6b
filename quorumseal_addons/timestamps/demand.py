# SPDX-License-Identifier: Apache-2.0
"""``verify --require-timestamp``."""

from datetime import datetime
from pathlib import Path

from quorumseal.cli.files import read_bytes
from quorumseal.cli.refusals import ExplainedError
from quorumseal.consumer.verification import Verified
from quorumseal.terminal.foreign_text import as_word


def open_timestamp(verified: Verified, root_file: str) -> datetime:
    """Return by when the commit of a verified bundle existed, as the authority with this root says."""
    try:
        from quorumseal_addons.timestamps import tokens
    except ModuleNotFoundError:
        reason, next_step = "A library for timestamps is missing", "Install quorumseal[timestamps]."
        raise ExplainedError("usage.install", reason, next_step) from None
    root, folder = tokens.load_root(root_file), f"{verified.product}@{verified.version}.{tokens.ADD_ON}"
    path = Path(verified.bundle).parent / folder / tokens.ANSWER_FILE
    if not path.is_file():
        next_step = "Download that folder from where the bundle lies. A break-glass has none."
        raise ExplainedError("timestamp.missing", f"it has no timestamp in {as_word(folder)}", next_step)
    answer = read_bytes(str(path), tokens.MAX_ANSWER_BYTES)
    return tokens.open_answer(answer, verified.release.commit.entry.data, root).latest
