# SPDX-License-Identifier: Apache-2.0
"""The base class for immutable values, and their conversion to JSON-compatible data.

``Frozen`` is a thin layer over ``msgspec.Struct``. Dataclasses would offer the same features, but defining
hundreds of them takes longer than everything else that a short command does (ADR 32). Quorumseal does not
decode signed documents with msgspec, because they need the stricter parser in ``proofs.strict_json``.
"""

from collections.abc import Iterable, Mapping
from datetime import UTC, datetime
from functools import cache
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeVar, dataclass_transform

from msgspec import Struct
from msgspec import field as field

if TYPE_CHECKING:  # mypy checks the keyword arguments of this function, but not those of msgspec's version.
    from dataclasses import replace as replace
else:
    from msgspec.structs import replace as replace

_T = TypeVar("_T")
_HIDDEN: Final = "hidden"
Hidden = Annotated[_T, _HIDDEN]
"""Marks a field that ``repr()`` and ``plain()`` omit, which keeps secrets out of logs and ``--json`` output.

The marker must enclose the whole type, without quotes: write ``Hidden[str | None]``. A ``type``
statement would conceal the marker, so this alias and those of ``strict_json.objects`` are plain assignments.
"""


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
class Frozen(Struct, frozen=True):
    """An immutable object that is equal to another object of the same class if all their fields are equal.

    Declare fields as in a dataclass. The type checker requires callers to pass fields by keyword, unless the
    class is declared with ``kw_only=False``.

    msgspec does not inherit ``kw_only``. If a required field follows a field with a default, declare the
    class and all its subclasses with ``kw_only=True``. Without that option, msgspec would move the fields of
    a subclass in front of the inherited fields.

    To cache a value that is derived from the fields, use ``functools.cached_property`` and declare the class
    with ``dict=True``.
    """

    def __rich_repr__(self) -> list[tuple[str, Any]]:
        """Return the fields that pretty printers may show. The inherited method would reveal secrets."""
        return [(name, getattr(self, name)) for name in visible_field_names(type(self))]

    def __repr__(self) -> str:
        arguments = ", ".join(f"{name}={value!r}" for name, value in self.__rich_repr__())
        return f"{type(self).__qualname__}({arguments})"


def field_annotations(cls: type[Frozen]) -> dict[str, Any]:
    """Return the type annotation of every field of a class, starting with the inherited fields."""
    annotations: dict[str, Any] = {}
    for base in reversed(cls.__mro__):
        annotations |= getattr(base, "__annotations__", {})
    return {name: annotation for name, annotation in annotations.items() if name in cls.__struct_fields__}


@cache
def visible_field_names(cls: type[Frozen]) -> tuple[str, ...]:
    """Return the names of the fields of a class that are not marked as ``Hidden``."""
    annotations = field_annotations(cls).items()
    return tuple(name for name, hint in annotations if _HIDDEN not in getattr(hint, "__metadata__", ()))


def format_timestamp(at: datetime) -> str:
    """Format a time as an RFC 3339 timestamp in UTC with milliseconds: ``2026-11-20T14:07:00.000Z``."""
    if at.tzinfo is None:
        raise ValueError("the datetime must have a time zone")
    return at.astimezone(UTC).isoformat(timespec="milliseconds").removesuffix("+00:00") + "Z"


type Plain = dict[str, Plain] | list[Plain] | str | int | bool | None
"""Data that ``json.dumps`` can serialize."""


def plain(value: object) -> Plain:
    """Convert a value recursively to JSON-compatible data, for example for ``--json`` output.

    A ``Frozen`` object becomes a dictionary of its visible fields, a datetime becomes a timestamp string, and
    a set becomes a sorted list.

    Raises:
        TypeError: If the value contains bytes or another type that has no JSON representation.
    """
    match value:
        case None | int():
            return value
        case float():
            # Floats appear only in command output. Signed documents never contain them.
            return value  # type: ignore[return-value]
        case str():
            return str(value)
        case datetime():
            return format_timestamp(value)
        case Mapping():
            return {str(name): plain(item) for name, item in value.items()}
        case frozenset() | set():
            return [plain(item) for item in sorted(value)]
        case Frozen():
            return fields(value)
        case tuple() if hasattr(value, "_asdict"):
            return plain(value._asdict())
        case Iterable() if not isinstance(value, bytes):
            return [plain(item) for item in value]
    raise TypeError(f"cannot convert {type(value).__name__} to JSON")


def fields(value: Frozen, *names: str) -> dict[str, Plain]:
    """Convert the named attributes of an object with ``plain()``. The default is all its visible fields."""
    names = names or visible_field_names(type(value))
    return {name: plain(getattr(value, name)) for name in names}
