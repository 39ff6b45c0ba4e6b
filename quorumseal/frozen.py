# SPDX-License-Identifier: Apache-2.0
"""Values: objects that never change, and that are equal where all their fields are.

They are written like dataclasses, and type checkers take them for such.  A dataclass compiles its methods
when it is defined; a command that defines hundreds and makes a few spends more time on that than on all that
it does.  Here one set of methods serves all, and only classes of many values get an ``__init__`` compiled.
"""

from collections.abc import Callable, Iterable, Mapping
from datetime import UTC, datetime
from operator import attrgetter
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple, TypeAlias, dataclass_transform

MISSING: Final[Any] = object()
"""The default of a field that has none."""


class _Field(NamedTuple):
    default: Any = MISSING
    default_factory: Callable[[], Any] | None = None
    init: bool = True
    repr: bool = True
    compare: bool = True


if TYPE_CHECKING:
    from dataclasses import field as field
    from dataclasses import replace as replace
else:
    field = _Field

    def replace(value, /, **changes):
        kept = {name: getattr(value, name) for name, each in value.__fields__.items() if each.init}
        return type(value)(**{**kept, **changes})


_values_made: dict[type, int] = {}
_MAX_UNCOMPILED: Final = 30
"""Compiling takes as long as making so many values without; a command makes only a few of most classes."""


def _set_fields(self: Any, /, *args: Any, **given: Any) -> None:
    """Set the fields one by one; compile an ``__init__`` for many values, or to refuse arguments."""
    kind: Any = type(self)
    _values_made[kind] = made = _values_made.get(kind, 0) + 1
    left = {**dict(zip(kind.__match_args__, args, strict=False)), **given}
    fits = made <= _MAX_UNCOMPILED and len(left) == len(args) + len(given)
    for name, each in kind.__fields__.items() if fits else ():
        if each.init and name in left:
            value = left.pop(name)
        elif each.default_factory is not None:
            value = each.default_factory()
        elif each.default is not MISSING:
            value = each.default
        else:
            fits = fits and not each.init
            continue
        object.__setattr__(self, name, value)
    if left or not fits:
        kind.__init__ = _compile_init(kind)
        kind.__init__(self, *args, **given)
    elif hasattr(kind, "__post_init__"):
        self.__post_init__()


def _compile_init(kind: Any) -> Callable[..., None]:
    names: dict[str, Any] = {"_missing": MISSING}
    taken: dict[bool, list[str]] = {True: [], False: []}
    lines = []
    for name, each in kind.__fields__.items():
        names[f"_set_{name}"], names[f"_usual_{name}"] = getattr(kind, name).__set__, each.default
        names[f"_make_{name}"] = each.default_factory
        usual = each.default is not MISSING or each.default_factory is not None
        if each.init:
            taken[name in kind.__match_args__].append(f"{name}=_usual_{name}" if usual else name)
        given_or_made = name if each.init else f"_usual_{name}"
        if each.default_factory is not None:
            made = f"_make_{name}()"
            given_or_made = f"{made} if {name} is _missing else {name}" if each.init else made
        if each.init or usual:
            lines.append(f"    _set_{name}(self, {given_or_made})")
    if hasattr(kind, "__post_init__"):
        lines.append("    self.__post_init__()")
    named = ["*", *taken[False]] if taken[False] else []
    source = f"def __init__({', '.join(['self', *taken[True], *named])}):\n" + (
        "\n".join(lines) or "    pass"
    )
    exec(source, names)  # noqa: S102 - of names that stand in our own source
    return names["__init__"]  # type: ignore[no-any-return]


def _annotations(namespace: dict[str, Any]) -> dict[str, Any]:
    """From Python 3.14 on, a class's body leaves a function in their place, which only a class calls."""
    written = {name: value for name, value in namespace.items() if name.startswith("__annot")}
    return type("Annotated", (), written).__annotations__


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
class _Kind(type):
    """What makes a class of values."""

    __fields__: dict[str, _Field]
    __key__: Callable[[object], Any]

    def __new__(
        cls,
        name: str,
        bases: tuple[type, ...],
        namespace: dict[str, Any],
        *,
        kw_only: bool = True,
        eq: bool = True,
    ) -> "_Kind":
        own = dict[str, _Field]()
        for each, annotation in _annotations(namespace).items():
            if getattr(annotation, "__origin__", None) is not ClassVar:
                given = namespace.pop(each, MISSING)
                own[each] = given if isinstance(given, _Field) else _Field(given)
        methods: dict[str, Any] = {"__eq__": object.__eq__, "__hash__": object.__hash__} if not eq else {}
        methods |= {"__slots__": tuple(own), "__init__": _set_fields}
        by_position = () if kw_only else tuple(own)
        for base in reversed(bases):
            own = {**getattr(base, "__fields__", {}), **own}
            by_position = getattr(base, "__match_args__", ()) + by_position
        compared = [each for each, field in own.items() if field.compare]
        methods |= {"__match_args__": by_position, "__fields__": own}
        methods |= {"__key__": attrgetter(*compared) if compared else lambda _: ()}
        return super().__new__(cls, name, bases, {**methods, **namespace})


class Frozen(metaclass=_Kind):
    """The base of all values."""

    def __eq__(self, other: object) -> bool:
        key = type(self).__key__
        return bool(key(self) == key(other)) if type(other) is type(self) else NotImplemented

    def __hash__(self) -> int:
        return hash(type(self).__key__(self))

    def __repr__(self) -> str:
        fields = type(self).__fields__.items()
        shown = (f"{name}={getattr(self, name)!r}" for name, each in fields if each.repr)
        return f"{type(self).__qualname__}({', '.join(shown)})"

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError(f"{type(self).__name__}.{name} never changes")

    def __delattr__(self, name: str) -> None:
        raise AttributeError(f"{type(self).__name__}.{name} never changes")

    def __reduce__(self) -> tuple[Any, ...]:
        return _made_again, (type(self), {name: getattr(self, name) for name in type(self).__fields__})


def _made_again(kind: type[Frozen], fields: dict[str, Any]) -> Frozen:
    """Make a value that came from another process."""
    made: Frozen = object.__new__(kind)
    for name, value in fields.items():
        object.__setattr__(made, name, value)
    return made


def instant_text(at: datetime) -> str:
    """Write an instant, in UTC with milliseconds."""
    if at.tzinfo is None:
        raise ValueError("an instant has a time zone")
    return at.astimezone(UTC).isoformat(timespec="milliseconds").removesuffix("+00:00") + "Z"


Plain: TypeAlias = dict[str, "Plain"] | list["Plain"] | str | int | bool | None


def plain(value: object) -> Plain:
    """Return a value as programs read it: fields by their names, instants as text, sets in order."""
    match value:
        case None | int():
            return value
        case float():
            return value  # type: ignore[return-value] # on screens alone: no document that is signed has one
        case str():
            return str(value)
        case datetime():
            return instant_text(value)
        case Mapping():
            return {str(name): plain(each) for name, each in value.items()}
        case frozenset() | set():
            return [plain(each) for each in sorted(value)]
        case Frozen():
            return fields(value)
        case tuple() if hasattr(value, "_asdict"):
            return plain(value._asdict())
        case Iterable() if not isinstance(value, bytes):
            return [plain(each) for each in value]
    raise TypeError(f"programs read no {type(value).__name__}")


def fields(value: Frozen, *names: str) -> dict[str, Plain]:
    """Return what a value shows as programs read it, or the fields and properties that are named."""
    shown = names or [name for name, each in type(value).__fields__.items() if each.repr]
    return {name: plain(getattr(value, name)) for name in shown}
