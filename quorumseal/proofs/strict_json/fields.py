# SPDX-License-Identifier: Apache-2.0
"""Reads the fields of a JSON object by name and type, and detects unknown fields."""

import json
import re
from enum import StrEnum
from typing import Final

from quorumseal.errors import FormatError, quoted
from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER, JsonValue

_PLAIN_NAME: Final = re.compile(r"[A-Za-z_$][A-Za-z0-9_$-]{0,63}")


class FieldReader:
    """Provides typed access to the fields of one JSON object, and records which fields have been read.

    Read every expected field, and then call ``require_all_read`` on the outermost reader to reject unknown
    fields. A missing or invalid field raises ``FormatError``, whose message includes the field's path.
    """

    __slots__ = ("_children", "_index", "_parent", "_place", "_read", "_values")

    def __init__(self, value: JsonValue, where: str = "document") -> None:
        if not isinstance(value, dict):
            raise _invalid_field(where, "an object", value)
        self._parent: FieldReader | None = None
        self._place = where
        self._index: int | None = None
        self._values = value
        self._read: set[str] = set()
        self._children: list[FieldReader] = []

    @property
    def where(self) -> str:
        """The object's path in the document. It is computed on demand, because only errors need it."""
        if self._parent is None:
            return self._place
        return _with_index(self._parent.path(self._place), self._index)

    def __contains__(self, name: str) -> bool:
        """Return whether the field exists, without marking it as read."""
        return name in self._values

    def names(self) -> tuple[str, ...]:
        """Return all field names. This is for objects that are used as maps with arbitrary keys."""
        return tuple(self._values)

    def value(self, name: str) -> JsonValue:
        """Return the field's value, of any type."""
        self._read.add(name)
        try:
            return self._values[name]
        except KeyError:
            raise FormatError(f"{self.path(name)} is missing") from None

    def text(self, name: str) -> str:
        self._read.add(name)
        value = self._values.get(name)
        if isinstance(value, str):
            return value
        self.value(name)  # This raises a more specific error if the field is missing.
        raise self.invalid_field(name, "a string")

    def require_constant(self, name: str, expected: str) -> None:
        if self.value(name) != expected:
            raise self.invalid_field(name, quoted(expected))

    def choice[T: StrEnum](self, name: str, choices: type[T]) -> T:
        text = self.text(name)
        try:
            return choices(text)
        except ValueError:
            raise self.invalid_field(name, "one of " + ", ".join(choices)) from None

    def integer(self, name: str, *, at_least: int = 0, at_most: int = MAX_INTEGER) -> int:
        value = self.value(name)
        if isinstance(value, bool) or not isinstance(value, int):
            raise self.invalid_field(name, "an integer")
        if not at_least <= value <= at_most:
            bounds = f"{at_least} or more" if at_most == MAX_INTEGER else f"{at_least} to {at_most}"
            raise self.invalid_field(name, f"an integer, {bounds}")
        return value

    def flag(self, name: str) -> bool:
        value = self.value(name)
        if not isinstance(value, bool):
            raise self.invalid_field(name, "true or false")
        return value

    def object(self, name: str) -> FieldReader:
        """Return a reader for a nested object. This reader's ``require_all_read`` also covers that object."""
        return self._child(self.value(name), name)

    def objects(self, name: str) -> list[FieldReader]:
        return [self._child(item, name, index) for index, item in enumerate(self.values(name))]

    def object_at(self, name: str, index: int) -> FieldReader:
        """Return a reader for one object in a list. The caller must validate the other items."""
        return self._child(self.values(name)[index], name, index)

    def texts(self, name: str) -> list[str]:
        texts = []
        for index, item in enumerate(self.values(name)):
            if not isinstance(item, str):
                raise _invalid_field(f"{self.path(name)}[{index}]", "a string", item)
            texts.append(item)
        return texts

    def values(self, name: str) -> list[JsonValue]:
        value = self.value(name)
        if not isinstance(value, list):
            raise self.invalid_field(name, "a list")
        return value

    def require_known(self, *names: str) -> None:
        """Raise an error if the object has a field that is not among the given names.

        Call this before reading a file that people edit, so that the error for a misspelled required key
        names the misspelling instead of the missing key.
        """
        for name in self._values:
            if name not in names:
                raise FormatError(f"{self.path(name)} is not a known field")

    def require_all_read(self) -> None:
        """Raise ``FormatError`` if this object, or a nested object read from it, has an unread field."""
        if not self._read.issuperset(self._values):
            self.require_known(*self._read)
        for child in self._children:
            child.require_all_read()

    def path(self, name: str) -> str:
        """Return a field's path for use in an error message, with an unusual name quoted and escaped."""
        return f"{self.where}.{name}" if _PLAIN_NAME.fullmatch(name) else f"{self.where}[{_describe(name)}]"

    def invalid_field(self, name: str, expected: str) -> FormatError:
        """Return an error for a field that fails the caller's own check, given what was expected."""
        return _invalid_field(self.path(name), expected, self._values.get(name))

    def _child(self, value: JsonValue, name: str, index: int | None = None) -> FieldReader:
        if not isinstance(value, dict):
            raise _invalid_field(_with_index(self.path(name), index), "an object", value)

        child = FieldReader(value, name)
        child._parent = self
        child._index = index
        self._children.append(child)
        return child


def _with_index(path: str, index: int | None) -> str:
    return path if index is None else f"{path}[{index}]"


def _invalid_field(where: str, expected: str, value: JsonValue) -> FormatError:
    return FormatError(f"{where}: expected {expected}, got {_describe(value)}")


def _describe(value: JsonValue) -> str:
    match value:
        case dict():
            return "an object"
        case list():
            return "a list"
        case str():
            return quoted(value)
    return json.dumps(value)
