# SPDX-License-Identifier: Apache-2.0
"""Passes a diff as data from the worker, which handles hostile files, to the agent."""

import json

from msgspec import convert, to_builtins

from signer_agent.inspection.diff.model import ReleaseDiff


def encode_diff(change: ReleaseDiff) -> str:
    # msgspec's own encoder would refuse the surrogates that stand for invalid UTF-8.
    return json.dumps(to_builtins(change))


def decode_diff(answer: str) -> ReleaseDiff:
    """Check the type of every field, and return the diff. All of its text is still untrusted.

    Raises:
        ValueError: The answer is malformed, or says anything but a warning about a file.
    """
    try:
        change = convert(json.loads(answer), ReleaseDiff)
    except Exception as error:
        raise ValueError("the diff is malformed") from error

    for file in change.files:
        signs = {line.sign for line in (*file.lines, *file.notable_pieces)}
        if not signs <= {"+", "-", " "}:
            raise ValueError("a line has an unknown sign")
        if not all(finding.is_warning for finding in file.warnings):
            raise ValueError("the diff vouches for a file")
    return change
