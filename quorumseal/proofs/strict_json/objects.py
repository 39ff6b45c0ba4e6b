# SPDX-License-Identifier: Apache-2.0
"""Classes that are JSON objects, described by their fields:

    class Need(JsonObject):
        role: Name
        threshold: Annotated[int, Between(1, 64)]
        until: datetime | None = None

Reader and writer follow from this.  ``Name`` is a ``str`` with a check.
"""

from collections.abc import Callable, Iterable
from datetime import datetime, timedelta
from enum import StrEnum
from functools import cache
from itertools import pairwise
from types import NoneType
from typing import Annotated, Any, Final, Self, TypeAlias, TypeVar, get_args, get_origin

from quorumseal.errors import FormatError
from quorumseal.frozen import Frozen, field_annotations, instant_text
from quorumseal.proofs.strict_json import values
from quorumseal.proofs.strict_json.document import MAX_INTEGER, JsonValue
from quorumseal.proofs.strict_json.fields import FieldReader

_MAX_SECONDS: Final = 366 * 86400


class FieldFormat(Frozen, kw_only=False, eq=False):
    """How a value is read from a field, and written to it."""

    read: Callable[[FieldReader, str], Any]
    write: Callable[[Any], JsonValue] = lambda value: value
    read_all: Callable[[FieldReader, str], Iterable[Any]] | None = None
    """How a list of such values is read; None where none is ever listed."""
    unit: str = ""
    """A suffix of the field's name."""


class Bounds(Frozen, kw_only=False):
    """The bounds of a number, or of a list's length."""

    minimum: int
    maximum: int = MAX_INTEGER

    def __str__(self) -> str:
        return (
            f"{self.minimum} or more" if self.maximum == MAX_INTEGER else f"{self.minimum} to {self.maximum}"
        )


def text_format(parse: Callable[[str], Any], write: Callable[[Any], str] = str) -> FieldFormat:
    """Return the format of a text that ``parse`` checks.  Its errors get the path of the field."""

    def read(fields: FieldReader, name: str, listed: str | None = None) -> Any:
        text = fields.text(name) if listed is None else listed
        try:
            return parse(text)
        except FormatError as error:
            raise FormatError(f"{fields.path(name)}: {error.facts['detail']}") from None

    return FieldFormat(
        read, write, lambda fields, name: [read(fields, name, text) for text in fields.texts(name)]
    )


def hex_format(size: int) -> FieldFormat:
    """Return the format of so many bytes, in lower-case hexadecimal digits."""

    def parse(text: str) -> bytes:
        if len(text) != 2 * size or text.strip("0123456789abcdef"):
            raise FormatError(f"expected {size} bytes in hexadecimal digits")
        return bytes.fromhex(text)

    return text_format(parse, bytes.hex)


def _read_any_object(fields: FieldReader, name: str) -> dict[str, JsonValue]:
    value = fields.value(name)
    if not isinstance(value, dict):
        raise fields.invalid_field(name, "an object")
    return value


_T = TypeVar("_T")
_INLINE, _NOT_IN_JSON = "inline", "elsewhere"
Inline: TypeAlias = Annotated[_T, _INLINE]
"""An object whose fields are written among those of its parent."""
NotInJson: TypeAlias = Annotated[_T, _NOT_IN_JSON]
"""A field that the caller of ``read`` passes in, from another part of the document."""

Name: TypeAlias = Annotated[str, text_format(values.check_name)]
Digest: TypeAlias = Annotated[str, text_format(values.check_digest)]
Origin: TypeAlias = Annotated[str, text_format(values.check_log_origin)]
ProductVersion: TypeAlias = Annotated[str, text_format(values.check_version)]
ArtifactName: TypeAlias = Annotated[str, text_format(values.check_artifact_name)]
Address: TypeAlias = Annotated[str, text_format(values.check_address)]
Hash: TypeAlias = Annotated[bytes, text_format(values.read_hash, bytes.hex)]
Utf8: TypeAlias = Annotated[bytes, text_format(str.encode, bytes.decode)]
AnyObject: TypeAlias = Annotated[dict[str, JsonValue], FieldFormat(_read_any_object)]


class FieldSpec(Frozen, kw_only=False):
    """One field of an object."""

    attribute: str
    name: str
    """The JSON name; a duration's ends in ``_seconds``."""
    spelling: FieldFormat
    optional: bool
    inline: type["JsonObject"] | None


class JsonObject(Frozen):
    """A value that is a JSON object."""

    @classmethod
    def read(cls, fields: FieldReader, /, **elsewhere: Any) -> Self:
        """Return the object; the caller then calls ``require_all_read`` on the outermost fields."""
        found = elsewhere
        for spec in field_specs(cls):
            if spec.inline is not None:
                found[spec.attribute] = spec.inline.read(fields)
            elif spec.optional and spec.name not in fields:
                found[spec.attribute] = None
            else:
                found[spec.attribute] = spec.spelling.read(fields, spec.name)
        made = cls(**found)
        made.check()
        return made

    def to_json(self) -> dict[str, JsonValue]:
        written: dict[str, JsonValue] = {}
        for spec in field_specs(type(self)):
            value = getattr(self, spec.attribute)
            if spec.inline is not None:
                written |= value.to_json()
            elif value is not None:
                written[spec.name] = spec.spelling.write(value)
        return written

    def check(self) -> None:
        """Refuse fields that contradict each other; subclasses override this."""


@cache
def field_specs(kind: type[JsonObject]) -> tuple[FieldSpec, ...]:
    """Return how each field is written, in the order of the class."""
    described = []
    for attribute, annotation in field_annotations(kind).items():
        marks = getattr(annotation, "__metadata__", ())
        if _NOT_IN_JSON in marks:
            continue
        optional = NoneType in get_args(annotation)
        spelling = _format_of(annotation)
        inline = annotation.__origin__ if _INLINE in marks else None
        described.append(FieldSpec(attribute, attribute + spelling.unit, spelling, optional, inline))
    return tuple(described)


def _format_of(kind: Any) -> FieldFormat:
    marks, bounds = getattr(kind, "__metadata__", ()), None
    if marks:
        kind = kind.__origin__
    for mark in marks:
        if isinstance(mark, FieldFormat):
            return mark
        if isinstance(mark, Bounds):
            bounds = mark
    if kind in _FORMATS:
        return _FORMATS[kind]
    if kind is int:
        return _integer_format(bounds or Bounds(0))
    if kind is timedelta:
        return _duration_format(bounds or Bounds(0, _MAX_SECONDS))
    origin, (first, *_) = get_origin(kind), (*get_args(kind), None)
    if origin is tuple:
        return _list_format(_format_of(first), bounds)
    if origin is frozenset:
        return _set_format(_format_of(first), bounds)
    if origin is not None:  # a type or None
        return _format_of(first)
    if issubclass(kind, StrEnum):
        return FieldFormat(lambda fields, name: fields.choice(name, kind), str)
    return _object_format(kind)


def _integer_format(bounds: Bounds) -> FieldFormat:
    least, most = bounds.minimum, bounds.maximum
    return FieldFormat(lambda fields, name: fields.integer(name, at_least=least, at_most=most))


def _duration_format(bounds: Bounds) -> FieldFormat:
    number = _integer_format(bounds)
    return FieldFormat(
        lambda fields, name: timedelta(seconds=number.read(fields, name)),
        lambda duration: int(duration.total_seconds()),
        unit="_seconds",
    )


def _list_format(each: FieldFormat, bounds: Bounds | None) -> FieldFormat:
    read_all = each.read_all
    assert read_all is not None  # noqa: S101 - a mistake in a class of ours

    def read(fields: FieldReader, name: str) -> tuple[Any, ...]:
        if bounds is not None and not bounds.minimum <= len(fields.values(name)) <= bounds.maximum:
            raise fields.invalid_field(name, f"{bounds} items")
        return tuple(read_all(fields, name))

    return FieldFormat(read, lambda items: [each.write(item) for item in items])


def _set_format(each: FieldFormat, bounds: Bounds | None) -> FieldFormat:
    listed = _list_format(each, bounds)

    def read(fields: FieldReader, name: str) -> frozenset[Any]:
        items = listed.read(fields, name)
        if any(one >= other for one, other in pairwise(items)):  # a set has one spelling
            raise fields.invalid_field(name, "each item once, in ascending order")
        return frozenset(items)

    return FieldFormat(read, lambda items: listed.write(sorted(items)))


def _object_format(kind: type[JsonObject]) -> FieldFormat:
    return FieldFormat(
        lambda fields, name: kind.read(fields.object(name)),
        kind.to_json,
        lambda fields, name: map(kind.read, fields.objects(name)),
    )


_FORMATS: Final[dict[Any, FieldFormat]] = {
    str: text_format(str),
    bool: FieldFormat(FieldReader.flag),
    datetime: text_format(values.read_instant, instant_text),
}
