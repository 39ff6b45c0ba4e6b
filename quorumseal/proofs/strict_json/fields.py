# SPDX-License-Identifier: Apache-2.0
"""Read the fields of a JSON object by name and type; refuse unknown ones."""

import json
import re
from enum import StrEnum
from typing import Final, TypeVar

from quorumseal.errors import FormatError, quoted
from quorumseal.proofs.strict_json.document import MAX_INTEGER, JsonValue

_Choice = TypeVar("_Choice", bound=StrEnum)
_PLAIN_NAME: Final = re.compile(r"[A-Za-z_$][A-Za-z0-9_$-]{0,63}")


class FieldReader:
    """The fields of one object.  Read each, then call ``require_all_read`` on the outermost object.

    Every error names the field's path, what was expected and what was found.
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
        """The object's path in the document, computed only for errors: it costs time."""
        if self._parent is None:
            return self._place
        return self._parent.path(self._place) + ("" if self._index is None else f"[{self._index}]")

    def __contains__(self, name: str) -> bool:
        """Whether the field exists; this does not count as reading it."""
        return name in self._values

    def names(self) -> tuple[str, ...]:
        """Return all names, for objects whose keys are data."""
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
        if isinstance(value := self._values.get(name), str):
            return value
        self.value(name)  # refuses one that is missing
        raise self.invalid_field(name, "a text")

    def require_constant(self, name: str, expected: str) -> None:
        if self.value(name) != expected:
            raise self.invalid_field(name, quoted(expected))

    def choice(self, name: str, choices: type[_Choice]) -> _Choice:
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

    def object(self, name: str) -> "FieldReader":
        """Return the fields of an object; ``require_all_read`` checks them, too."""
        return self._child(self.value(name), name)

    def objects(self, name: str) -> "list[FieldReader]":
        return [self._child(item, name, index) for index, item in enumerate(self.values(name))]

    def texts(self, name: str) -> list[str]:
        texts = []
        for index, item in enumerate(self.values(name)):
            if not isinstance(item, str):
                raise _invalid_field(f"{self.path(name)}[{index}]", "a text", item)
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
        """Refuse unread fields, here and in the objects read from here."""
        if not self._read.issuperset(self._values):
            self.require_known(*self._read)
        for child in self._children:
            child.require_all_read()

    def path(self, name: str) -> str:
        return f"{self.where}.{name}" if _PLAIN_NAME.fullmatch(name) else f"{self.where}[{_shown(name)}]"

    def invalid_field(self, name: str, expected: str) -> FormatError:
        """Return the error for a field that breaks a rule of the caller."""
        return _invalid_field(self.path(name), expected, self._values.get(name))

    def _child(self, value: JsonValue, name: str, index: int | None = None) -> "FieldReader":
        if not isinstance(value, dict):
            raise _invalid_field(
                self.path(name) + ("" if index is None else f"[{index}]"), "an object", value
            )
        child = FieldReader(value, name)
        child._parent, child._index = self, index
        self._children.append(child)
        return child


def _invalid_field(where: str, expected: str, value: JsonValue) -> FormatError:
    return FormatError(f"{where}: expected {expected}, got {_shown(value)}")


def _shown(value: JsonValue) -> str:
    match value:
        case dict():
            return "an object"
        case list():
            return "a list"
        case str():
            return quoted(value)
    return json.dumps(value)
