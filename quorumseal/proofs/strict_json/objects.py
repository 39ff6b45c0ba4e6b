# SPDX-License-Identifier: Apache-2.0
"""Maps JSON objects to typed, immutable classes.

A subclass of ``JsonObject`` declares its JSON fields as annotated attributes::

    class Requirement(JsonObject):
        role: Name
        threshold: Annotated[int, Bounds(1, 64)]
        until: datetime | None = None

The parser and the serializer are both derived from these annotations. An alias such as ``Name`` is a ``str``
that is validated when it is read. A field may be absent only if its type allows None, and a value of None is
written by omitting the field. A field has its attribute's name in JSON, unless a ``JsonName`` states another
name. Renaming an attribute without a ``JsonName`` therefore changes the signed or stored format.
"""

from collections.abc import Callable, Iterable
from datetime import datetime, timedelta
from enum import StrEnum
from functools import cache
from itertools import pairwise
from types import NoneType
from typing import Annotated, Any, Final, Self, TypeVar, get_args, get_origin

from quorumseal.errors import FormatError
from quorumseal.frozen import Frozen, field_annotations, format_timestamp
from quorumseal.proofs.strict_json import values
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER, JsonValue

_MAX_SECONDS: Final = 366 * 86400


class FieldFormat(Frozen, kw_only=False, eq=False):
    """The functions that read and write the JSON representation of one type of value."""

    read: Callable[[FieldReader, str], Any]
    write: Callable[[Any], JsonValue] = lambda value: value
    read_all: Callable[[FieldReader, str], Iterable[Any]] | None = None
    """Reads a list of values of this type. The function is None for types that cannot be list items."""
    unit: str = ""
    """A suffix that is added to the attribute's name to form the JSON name, such as ``_seconds``."""


class Bounds(Frozen, kw_only=False):
    """The inclusive range for a number, or for the length of a list."""

    minimum: int
    maximum: int = MAX_INTEGER

    def __str__(self) -> str:
        if self.maximum == MAX_INTEGER:
            return f"{self.minimum} or more"
        return f"{self.minimum} to {self.maximum}"


class JsonName(Frozen, kw_only=False):
    """The complete JSON name of a field whose attribute has a different name.

    The marker must enclose the whole type: write ``Annotated[str | None, JsonName("other")]``. The
    attribute's own name is then an unknown field in JSON.
    """

    name: str


def text_format(parse: Callable[[str], Any], write: Callable[[Any], str] = str) -> FieldFormat:
    """Return the format for a value that is stored as a string. Parse errors get the field's path."""

    def read(fields: FieldReader, name: str, listed: str | None = None) -> Any:
        text = fields.text(name) if listed is None else listed
        try:
            return parse(text)
        except FormatError as error:
            raise FormatError(f"{fields.path(name)}: {error.facts['detail']}") from None

    def read_all(fields: FieldReader, name: str) -> list[Any]:
        return [read(fields, name, text) for text in fields.texts(name)]

    return FieldFormat(read, write, read_all)


def hex_format(size: int) -> FieldFormat:
    """Return the format for exactly ``size`` bytes that are stored as lowercase hexadecimal digits."""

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
_INLINE = "inline"
_NOT_IN_JSON = "elsewhere"
Inline = Annotated[_T, _INLINE]
"""Marks a nested object whose fields are written directly into its parent object."""
NotInJson = Annotated[_T, _NOT_IN_JSON]
"""Marks an attribute that is not a JSON field. The caller of ``read`` passes in its value."""

Name = Annotated[str, text_format(values.check_name)]
Digest = Annotated[str, text_format(values.check_digest)]
Origin = Annotated[str, text_format(values.check_log_origin)]
ProductVersion = Annotated[str, text_format(values.check_version)]
ArtifactName = Annotated[str, text_format(values.check_artifact_name)]
Address = Annotated[str, text_format(values.check_address)]
Hash = Annotated[bytes, text_format(values.read_hash, bytes.hex)]
Utf8 = Annotated[bytes, text_format(str.encode, bytes.decode)]
AnyObject = Annotated[dict[str, JsonValue], FieldFormat(_read_any_object)]


class FieldSpec(Frozen, kw_only=False):
    """Describes how one attribute of a ``JsonObject`` maps to JSON."""

    attribute: str
    name: str
    """The JSON field name. For a duration, it ends in ``_seconds``."""
    field_format: FieldFormat
    optional: bool
    inline: type[JsonObject] | None


class JsonObject(Frozen):
    """The base class for immutable values that are read from and written to JSON objects."""

    @classmethod
    def read(cls, fields: FieldReader, /, **extra_attributes: Any) -> Self:
        """Read and validate an instance. Keyword arguments supply the ``NotInJson`` attributes.

        This does not detect unknown fields. The caller must call ``require_all_read`` on the outermost
        reader.
        """
        attributes = extra_attributes
        for spec in field_specs(cls):
            if spec.inline is not None:
                attributes[spec.attribute] = spec.inline.read(fields)
            elif spec.optional and spec.name not in fields:
                attributes[spec.attribute] = None
            else:
                attributes[spec.attribute] = spec.field_format.read(fields, spec.name)

        instance = cls(**attributes)
        instance.check()
        return instance

    def to_json(self) -> dict[str, JsonValue]:
        written: dict[str, JsonValue] = {}
        for spec in field_specs(type(self)):
            value = getattr(self, spec.attribute)
            if spec.inline is not None:
                written |= value.to_json()
            elif value is not None:
                written[spec.name] = spec.field_format.write(value)
        return written

    def check(self) -> None:
        """Raise an error if the fields are inconsistent. ``read`` calls this; the constructor does not."""


@cache
def field_specs(kind: type[JsonObject]) -> tuple[FieldSpec, ...]:
    """Return the JSON mapping for each attribute of a class, in declaration order."""
    specs = []
    for attribute, annotation in field_annotations(kind).items():
        metadata = getattr(annotation, "__metadata__", ())
        if _NOT_IN_JSON in metadata:
            continue

        value_type = annotation.__origin__ if metadata else annotation
        optional = NoneType in get_args(value_type)
        field_format = _format_of(annotation)
        inline = value_type if _INLINE in metadata else None

        stated_names = (marker.name for marker in metadata if isinstance(marker, JsonName))
        name = next(stated_names, attribute + field_format.unit)
        specs.append(FieldSpec(attribute, name, field_format, optional, inline))
    return tuple(specs)


def _format_of(kind: Any) -> FieldFormat:
    metadata = getattr(kind, "__metadata__", ())
    if metadata:
        kind = kind.__origin__

    bounds = None
    for marker in metadata:
        if isinstance(marker, FieldFormat):
            return marker
        if isinstance(marker, Bounds):
            bounds = marker

    if kind in _FORMATS:
        return _FORMATS[kind]
    if kind is int:
        return _integer_format(bounds or Bounds(0))
    if kind is timedelta:
        return _duration_format(bounds or Bounds(0, _MAX_SECONDS))

    origin = get_origin(kind)
    arguments = get_args(kind)
    if origin is tuple:
        return _list_format(_format_of(arguments[0]), bounds)
    if origin is frozenset:
        return _set_format(_format_of(arguments[0]), bounds)
    if origin is not None:  # This is an optional type, ``X | None``.
        return _format_of(arguments[0])

    if issubclass(kind, StrEnum):
        return FieldFormat(lambda fields, name: fields.choice(name, kind), str)
    return _object_format(kind)


def _integer_format(bounds: Bounds) -> FieldFormat:
    minimum = bounds.minimum
    maximum = bounds.maximum
    return FieldFormat(lambda fields, name: fields.integer(name, at_least=minimum, at_most=maximum))


def _duration_format(bounds: Bounds) -> FieldFormat:
    number = _integer_format(bounds)
    return FieldFormat(
        lambda fields, name: timedelta(seconds=number.read(fields, name)),
        lambda duration: int(duration.total_seconds()),
        unit="_seconds",
    )


def _list_format(item_format: FieldFormat, bounds: Bounds | None) -> FieldFormat:
    read_all = item_format.read_all
    assert read_all is not None  # noqa: S101 - only a wrongly declared class can fail this, not its input

    def read(fields: FieldReader, name: str) -> tuple[Any, ...]:
        if bounds is not None and not bounds.minimum <= len(fields.values(name)) <= bounds.maximum:
            raise fields.invalid_field(name, f"{bounds} items")
        return tuple(read_all(fields, name))

    return FieldFormat(read, lambda items: [item_format.write(item) for item in items])


def _set_format(item_format: FieldFormat, bounds: Bounds | None) -> FieldFormat:
    listed = _list_format(item_format, bounds)

    def read(fields: FieldReader, name: str) -> frozenset[Any]:
        items = listed.read(fields, name)
        # Sorting gives a set exactly one encoding.
        if any(earlier >= later for earlier, later in pairwise(items)):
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
    datetime: text_format(values.read_instant, format_timestamp),
}
