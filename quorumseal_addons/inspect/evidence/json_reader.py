# SPDX-License-Identifier: Apache-2.0
"""Reads the JSON of other programs: less strict than what people sign, but with one meaning or none.

A name that an object has twice is refused, since readers differ in which of the two they take.  Numbers stay
text, so that none is too large.
"""

import json
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Final, NoReturn, TypeAlias

Json: TypeAlias = dict[str, "Json"] | list["Json"] | str | bool | None

_SPACE: Final = re.compile(r"[ \t\r\n]*")
_DIGEST_CHARS: Final = {"sha256": 64, "sha512": 128}


class UnreadableEvidenceError(Exception):
    """Why a file of evidence says nothing: a clause about "it"."""


def read_documents(data: bytes) -> Iterator[Json]:
    """Yield the documents of a file, which are usually one; GitHub writes one attestation to a line."""
    try:
        text = data.decode("utf-8-sig")
        at = _skip_space(text, 0)
        while at < len(text):
            document, at = _DECODER.raw_decode(text, at)
            yield document
            at = _skip_space(text, at)
    except RecursionError:
        raise UnreadableEvidenceError("it is nested too deeply") from None
    except ValueError as error:
        raise UnreadableEvidenceError(f"it is damaged: {error}") from None


def _skip_space(text: str, at: int) -> int:
    found = _SPACE.match(text, at)
    return found.end() if found else at


def _read_object(pairs: list[tuple[str, Json]]) -> dict[str, Json]:
    found = dict(pairs)
    if len(found) != len(pairs):
        raise UnreadableEvidenceError("it gives a name twice, so readers may differ in what it says")
    return found


def _refuse_constant(text: str) -> NoReturn:
    raise UnreadableEvidenceError(f"it has the number {text}, which JSON does not know")


_DECODER: Final = json.JSONDecoder(
    object_pairs_hook=_read_object, parse_int=str, parse_float=str, parse_constant=_refuse_constant
)


class JsonNode:
    """An object in a document.  What is absent or null is empty; what has another type is refused."""

    def __init__(self, value: Json) -> None:
        if not isinstance(value, dict | None):
            raise UnreadableEvidenceError("it has something else where an object belongs")
        self.fields = value or {}

    def __contains__(self, name: str) -> bool:
        return name in self.fields

    def begins(self, name: str, beginning: str) -> bool:
        """Whether a field is a text with this beginning."""
        value = self.fields.get(name)
        return isinstance(value, str) and value.startswith(beginning)

    def text(self, name: str) -> str:
        value = self.fields.get(name)
        if not isinstance(value, str | None):
            raise UnreadableEvidenceError(f"its {name} is no text")
        return value or ""

    def part(self, name: str) -> "JsonNode":
        return JsonNode(self.fields.get(name))

    def values(self, name: str) -> list[Json]:
        value = self.fields.get(name)
        if not isinstance(value, list | None):
            raise UnreadableEvidenceError(f"its {name} is no list")
        return value or []

    def parts(self, name: str) -> Iterator["JsonNode"]:
        return map(JsonNode, self.values(name))

    def texts(self, name: str) -> list[str]:
        return [value for value in self.values(name) if isinstance(value, str)]

    def time(self, name: str) -> datetime | None:
        return read_time(self.text(name))


def read_time(text: str) -> datetime | None:
    """Return an instant; a time without a zone is UTC, and an impossible one None."""
    try:
        at = datetime.fromisoformat(text)
        return (at if at.tzinfo else at.replace(tzinfo=UTC)).astimezone(UTC)
    except (ValueError, OverflowError):
        return None


def read_digest(algorithm: str, text: str) -> frozenset[str]:
    """Return a digest as this program writes it; nothing if it is none, or of another kind."""
    algorithm, text = algorithm.lower().replace("-", ""), text.lower()
    is_digest = re.fullmatch("[0-9a-f]+", text) and len(text) == _DIGEST_CHARS.get(algorithm)
    return frozenset({f"{algorithm}:{text}"} if is_digest else ())


def find_digest(text: str) -> frozenset[str]:
    """Return the digest with which a text ends, as ``registry.example/image@sha256:…`` does."""
    algorithm, _, digest = text.rpartition("@")[2].partition(":")
    return read_digest(algorithm, digest)
