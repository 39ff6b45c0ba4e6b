# SPDX-License-Identifier: Apache-2.0
"""Mutations of JSON values: plausible values to test the rules, and invalid values to test the parsers."""

import re
from collections.abc import Callable, Iterator
from datetime import datetime, timedelta
from random import Random
from typing import Any, Final

from quorumseal.proofs.strict_json.values import format_timestamp
from tests.harness.documents import DAY, MINUTE

type Json = dict[str, Any]
type Meddler = Callable[[str, Any], Any]
"""Is shown each part with the name of its place, and returns what to write instead."""
type _Path = tuple[str | int, ...]

_DIGEST: Final = re.compile(r"sha256:[0-9a-f]{64}")
_INSTANT: Final = re.compile(r"202[0-9]-[01][0-9]-[0-3][0-9]T[0-9:.]{12}Z")
_SPANS: Final = (timedelta(0), timedelta(0), 5 * MINUTE, -5 * MINUTE, *(DAY * n for n in (3, 7, 20, 30, 90)))
_NUMBERS: Final = (-1, 0, 1, 2, 3, 32, 33, 64, 65, 1_209_600, 1_209_601, 31_622_400, 31_622_401)
_LARGE_NUMBERS: Final = (2**31, 2**32 + 1, 2**53 - 1, 2**53, 1 - 2**53, -(2**53), 2**63, 2**64 + 1)
_OTHER_TYPES: Final[tuple[Any, ...]] = (
    None,
    True,
    False,
    0,
    1,
    1.0,
    0.5,
    "",
    "1",
    "true",
    [],
    [[]],
    {},
    [{}],
)
_CHARACTERS: Final[tuple[str, ...]] = (
    *'\0\b\t\n\r\x1c\x1f "\\/.-_+:~@=<&!Aa0\x7f\x80\x85\x9f\xa0\xe9',
    *"\u0131\u017f\u0301\u0661\u180e\u200b\u2028\u212a\u3000\ue000\ufeff\ufffd\uffff\U0001f600\U0010ffff",
    *("..", "/../", "/./", "//"),
)
_ODD_INSTANTS: Final = (
    *(
        f"{day}T00:00:00.000Z"
        for day in ("2000-01-01", "3000-01-01", "2027-02-29", "2028-02-29", "2100-02-29")
    ),
    *(f"2027-01-04T{time}" for time in ("24:00:00.000Z", "08:59:60.000Z", "09:00:00Z", "09:00:00,000Z")),
    *(f"2027-01-04T{time}" for time in ("09:00:00.000z", "09:00:00.000+00:00", "9:00:00.000Z")),
    *("1999-12-31T23:59:59.999Z", "2999-12-31T23:59:59.999Z"),
)
_OPTIONAL: Final = (
    "notes previous ceremony body application uri until on_behalf_of status_url oldest_policy"
    " mldsa44 post_quantum_required"
)


class FieldValuePool:
    """The values in honest documents, by field name, which serve as plausible replacements elsewhere."""

    def __init__(self, by_field: dict[str, list[Any]]) -> None:
        self.by_field = by_field
        """Shared by all stories; digests and instants mean something only in their own."""
        self.digests: list[str] = []
        self.instants: list[str] = []

    def learn(self, place: str, document: Any) -> None:
        for path, value in _nodes(document):
            lists = [self.by_field.setdefault(_field(place, path), [])]
            if isinstance(value, str):
                lists += [self.digests] * bool(_DIGEST.fullmatch(value))
                lists += [self.instants] * bool(_INSTANT.fullmatch(value))
            for array in lists:
                if value not in array:
                    array.append(value)

    def near_a_limit(self, chance: Random) -> str:
        """Return a time at or next to a boundary at which the result of some rule changes."""
        beside = timedelta(milliseconds=chance.choice((-1000, -1, 0, 0, 1, 1000)))
        span = chance.choice(_SPANS) * chance.choice((1, 1, 1, -1))
        return format_timestamp(datetime.fromisoformat(chance.choice(self.instants)) + span + beside)


def change_plausibly(place: str, document: Any, kin: FieldValuePool, chance: Random) -> Any:
    path, value = chance.choice([*_nodes(document)])
    field = _field(place, path)
    others = [other for other in kin.by_field.get(field, ()) if type(other) is type(value)] or [value]
    match value:
        case bool():
            changed: Any = not value
        case int():
            changed = chance.choice((value - 1, value + 1, chance.choice(_NUMBERS)))
        case str() if _INSTANT.fullmatch(value):
            changed = kin.near_a_limit(chance)
        case str() if _DIGEST.fullmatch(value):
            changed = chance.choice(kin.digests)
        case list():
            changed = _change_list(value, kin.by_field.get(f"{field}[]") or kin.digests, chance)
        case dict():
            changed = chance.choice(({**chance.choice(others), **value}, chance.choice(others)))
        case _:
            changed = chance.choice((*others, "revoke", "gadget"))
    return _put(document, path, changed) if path or isinstance(changed, dict) else document


def change_wildly(document: Any, kin: FieldValuePool, chance: Random) -> Any:
    path, value = chance.choice([*_nodes(document)])
    if path and chance.random() < 0.2:
        return _put(document, path, chance.choice((*_OTHER_TYPES, [value], str(value))))
    match value:
        case dict():
            changed: Any = _change_fields(value, kin, chance)
        case list():
            length = chance.choice((0, 1, 8, 9, 10, 11, 32, 33, 64, 65, 100, 101))
            changed = chance.choice((value[::-1], (value * length)[:length], [*value, *value[-1:]]))
        case str() if _INSTANT.fullmatch(value):
            changed = chance.choice(_ODD_INSTANTS)
        case str():
            changed = change_text(value, chance)
        case _:
            changed = chance.choice((*_NUMBERS, *_LARGE_NUMBERS))
    return _put(document, path, changed)


def change_text(text: str, chance: Random) -> str:
    at = chance.choice((0, len(text), chance.randint(0, len(text))))
    odd = chance.choice(_CHARACTERS)
    length = chance.choice((64, 128, 256, 512, 2048)) + chance.randint(0, 1)
    return chance.choice(
        (
            *[f"{text[:at]}{odd}{text[at:]}", f"{text[:at]}{odd}{text[at + 1 :]}"] * 2,
            text[:at] + text[at + 1 :],
            text.swapcase(),
            text.ljust(length, chance.choice("a\xe9")),
            text.rstrip("="),
            text.replace("+", "-").replace("/", "_"),
            re.sub(r".(?==+$)", lambda last: chr(ord(last[0]) + 1), text, count=1),  # spare bits of base64
        )
    )


def _change_list(items: list[Any], others: list[Any], chance: Random) -> list[Any]:
    at = chance.randint(0, len(items))
    if items and chance.random() < 0.5:
        return items[: max(at - 1, 0)] + items[at or 1 :]
    longer = [*items[:at], chance.choice(others), *items[at:]]
    is_set = all(isinstance(element, str) for element in longer)
    return sorted(set(longer)) if is_set else longer


def _change_fields(fields: Json, kin: FieldValuePool, chance: Random) -> Json:
    name = chance.choice([*fields] or ["notes"])
    without = {field: fields[field] for field in fields if field != name}
    optional = chance.choice(_OPTIONAL.split())
    return chance.choice(
        (
            *[without] * 2,
            {**without, change_text(name, chance): fields.get(name)},
            {**fields, change_text(name, chance): fields.get(name)},
            {**fields, optional: chance.choice((*kin.by_field.get(optional, ()), None, "", {}, "ssh:"))},
            *[{**fields, chance.choice(("notes", "notes", "body")): _any_object(chance)}] * 2,
        )
    )


def _any_object(chance: Random) -> Json:
    """Return an object that tests the limits of the JSON parser, for a field that no rule reads."""
    deep: Any = chance.choice((*_OTHER_TYPES, *_LARGE_NUMBERS, *_CHARACTERS))
    for _ in range(chance.choice((0, chance.randint(26, 32)))):
        deep = chance.choice(([deep], {"": deep}))
    names = [
        *chance.sample([character for character in _CHARACTERS if character.isascii()], 5),
        chance.choice(_CHARACTERS),
    ]
    return {"deep": deep, **{name: chance.choice(_CHARACTERS) for name in names}}


def _nodes(value: Any, path: _Path = ()) -> Iterator[tuple[_Path, Any]]:
    yield path, value
    if isinstance(value, dict | list):
        for step, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _nodes(inner, (*path, step))


def _field(place: str, path: _Path) -> str:
    if not path:
        return f"whole {place}"
    return path[-1] if isinstance(path[-1], str) else f"{_field(place, path[:-1])}[]"


def _put(document: Any, path: _Path, value: Any) -> Any:
    if not path:
        return value
    copy = document.copy()
    copy[path[0]] = _put(document[path[0]], path[1:], value)
    return copy
