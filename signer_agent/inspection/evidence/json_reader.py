# SPDX-License-Identifier: Apache-2.0
"""Parses the JSON that other tools write. This parser is more lenient than the parser for signed documents.

Duplicate keys are rejected, because parsers disagree about which value to use. Numbers are kept as strings,
so that a huge number cannot cause an overflow or a slow conversion.
"""

import json
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final, NoReturn

type Json = dict[str, Json] | list[Json] | str | bool | None

_SPACE: Final = re.compile(r"[ \t\r\n]*")
_DIGEST_CHARS: Final = {"sha256": 64, "sha512": 128}


class UnreadableEvidenceError(Exception):
    """An evidence file cannot be parsed. The message is a lowercase clause that is quoted in a finding."""


def read_documents(data: bytes) -> Iterator[Json]:
    """Yield the JSON documents in a file. Most files have one, but GitHub writes one attestation per line."""
    try:
        text = data.decode("utf-8-sig")
        position = _skip_space(text, 0)
        while position < len(text):
            document, position = _DECODER.raw_decode(text, position)
            yield document
            position = _skip_space(text, position)
    except RecursionError:
        raise UnreadableEvidenceError("the JSON is nested too deeply") from None
    except ValueError as error:
        raise UnreadableEvidenceError(f"the JSON is malformed: {error}") from None


def _skip_space(text: str, position: int) -> int:
    space = _SPACE.match(text, position)
    return space.end() if space else position


def _read_object(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
    fields = dict(pairs)
    if len(fields) != len(pairs):
        raise UnreadableEvidenceError("the JSON has a duplicate key, which parsers handle differently")
    return fields


def _refuse_constant(text: str) -> NoReturn:
    raise UnreadableEvidenceError(f"the file contains {text}, which is not a valid JSON number")


_DECODER: Final = json.JSONDecoder(
    object_pairs_hook=_read_object, parse_int=str, parse_float=str, parse_constant=_refuse_constant
)


class JsonNode:
    """A JSON object with typed accessors for its fields.

    A missing or null field is read as an empty value. A field of the wrong type raises
    ``UnreadableEvidenceError``.
    """

    def __init__(self, value: Json) -> None:
        if not isinstance(value, dict | None):
            raise UnreadableEvidenceError("a value that must be a JSON object has a different type")
        self.fields = value or {}

    def __contains__(self, name: str) -> bool:
        return name in self.fields

    def begins(self, name: str, beginning: str) -> bool:
        """Return whether the field ``name`` is a string that starts with ``beginning``."""
        value = self.fields.get(name)
        return isinstance(value, str) and value.startswith(beginning)

    def text(self, name: str) -> str:
        """Return the string or number in the field ``name``, as a string."""
        value = self.fields.get(name)
        if not isinstance(value, str | None):
            raise UnreadableEvidenceError(f"the field {name} is not a string")
        return value or ""

    def part(self, name: str) -> JsonNode:
        """Return the object in the field ``name``."""
        return JsonNode(self.fields.get(name))

    def values(self, name: str) -> list[Json]:
        """Return the list in the field ``name``."""
        value = self.fields.get(name)
        if not isinstance(value, list | None):
            raise UnreadableEvidenceError(f"the field {name} is not a list")
        return value or []

    def parts(self, name: str) -> Iterator[JsonNode]:
        """Iterate over the list of objects in the field ``name``."""
        return map(JsonNode, self.values(name))

    def texts(self, name: str) -> list[str]:
        """Return the strings in the list field ``name``, skipping items of other types."""
        return [value for value in self.values(name) if isinstance(value, str)]

    def time(self, name: str) -> datetime | None:
        """Return the timestamp in the field ``name``, or None if it is missing or invalid."""
        return read_time(self.text(name))


def read_time(text: str) -> datetime | None:
    """Parse an ISO 8601 timestamp, or return None if it is invalid. The default time zone is UTC."""
    try:
        at = datetime.fromisoformat(text)
        if at.tzinfo is None:
            at = at.replace(tzinfo=UTC)
        return at.astimezone(UTC)
    except ValueError, OverflowError:
        return None


def read_digest(algorithm: str, text: str) -> frozenset[str]:
    """Return a set with the digest as ``algorithm:hex``, or an empty set unless it is SHA-256 or SHA-512."""
    algorithm = algorithm.lower()
    text = text.lower()
    if re.fullmatch("[0-9a-f]+", text) and len(text) == _DIGEST_CHARS.get(algorithm):
        return frozenset({f"{algorithm}:{text}"})
    return frozenset()


def find_digest(text: str) -> frozenset[str]:
    """Like ``read_digest``, for the digest at the end of a reference such as ``example/image@sha256:…``."""
    algorithm, _, digest = text.rpartition("@")[2].partition(":")
    return read_digest(algorithm, digest)
