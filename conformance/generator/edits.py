# SPDX-License-Identifier: Apache-2.0
"""Helpers that modify the bytes of a document, to introduce a fault."""

import json
from collections.abc import Callable
from typing import Any, Final

from quorumseal.proofs.strict_json.parser_and_writer import canonical_json

type Edit = Callable[[bytes], bytes]

_ABSENT: Final = object()


def unchanged(data: bytes) -> bytes:
    return data


def alter(path: str, change: Callable[[Any], object]) -> Edit:
    """Return an edit that changes the value at a path such as ``entries.0.at`` and writes canonical JSON."""

    def edit(data: bytes) -> bytes:
        holder = document = json.loads(data)
        *steps, last = (int(step) if step.lstrip("-").isdigit() else step for step in path.split("."))
        for step in steps:
            holder = holder[step]
        holder[last] = change(holder.get(last) if isinstance(holder, dict) else holder[last])
        if holder[last] is _ABSENT:
            del holder[last]
        return _changed(data, canonical_json(document))

    return edit


def put(path: str, value: object) -> Edit:
    return alter(path, lambda _: value)


def drop(path: str) -> Edit:
    return put(path, _ABSENT)


def swap(old: bytes, new: bytes) -> Edit:
    """Return an edit that replaces the first occurrence of ``old`` with ``new``."""
    return lambda data: _changed(data, data.replace(old, new, 1))


def flip_last_bit(data: bytes) -> bytes:
    return data[:-1] + bytes([data[-1] ^ 1])


def _changed(before: bytes, after: bytes) -> bytes:
    if before == after:
        raise ValueError("this edit changes nothing, so its case would show nothing")
    return after
