# SPDX-License-Identifier: Apache-2.0
"""Tests that a ``JsonObject`` class accepts only the JSON that it could have written itself."""

import re
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from typing import Annotated

import pytest

from quorumseal.errors import FormatError
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import (
    AnyObject,
    Bounds,
    Digest,
    Hash,
    Inline,
    JsonName,
    JsonObject,
    Name,
    NotInJson,
    Utf8,
    hex_format,
)
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from tests.proofs.error_assertions import refuses

HASH = b"\x07" * 32


class Color(StrEnum):
    RED = "red"
    BLUE = "blue"


class Place(JsonObject):
    shelf: Name
    row: Annotated[int, Bounds(1)]


class Box(JsonObject):
    place: Inline[Place]
    label: NotInJson[str]
    color: Color
    duration: Annotated[timedelta, Bounds(1, 60)]
    packed: datetime
    owners: Annotated[frozenset[Name], Bounds(1, 2)]
    hashes: tuple[Hash, ...]
    seal: Hash
    notes: Annotated[tuple[Utf8, ...], Bounds(0, 2)] = ()
    inside: tuple[Place, ...] = ()
    full: bool = False
    count: int = 0
    waits: timedelta = timedelta(0)
    extra: AnyObject | None = None
    lid: Place | None = None
    digest: Digest | None = None


BOX = Box(
    place=Place(shelf="a", row=1),
    label="L",
    color=Color.RED,
    duration=timedelta(seconds=9),
    packed=datetime(2026, 12, 23, tzinfo=UTC),
    owners=frozenset({"erin", "bob"}),
    hashes=(HASH,),
    seal=HASH,
)
WRITTEN: dict[str, JsonValue] = {
    "shelf": "a",
    "row": 1,
    "color": "red",
    "duration_seconds": 9,
    "packed": "2026-12-23T00:00:00.000Z",
    "owners": ["bob", "erin"],
    "hashes": [HASH.hex()],
    "seal": HASH.hex(),
    "notes": [],
    "inside": [],
    "full": False,
    "count": 0,
    "waits_seconds": 0,
}


def test_an_object_serializes_according_to_its_field_declarations() -> None:
    assert BOX.to_json() == WRITTEN


@pytest.mark.parametrize(
    "more",
    [
        {},
        {"full": True},
        {"extra": {"any": [None, -1]}},
        {"lid": {"shelf": "b", "row": 2}},
        {"digest": "sha256:" + "0" * 64},
        {"notes": ["Größe"], "inside": [{"shelf": "c", "row": 3}]},
    ],
)
def test_an_object_that_was_read_is_written_unchanged(more: dict[str, JsonValue]) -> None:
    fields = FieldReader({**WRITTEN, **more}, "box")
    box = Box.read(fields, label="L")
    fields.require_all_read()
    assert box.to_json() == {**WRITTEN, **more}
    assert (box == BOX) is (not more)


@pytest.mark.parametrize(
    ("field", "value", "said"),
    [
        ("row", 0, "box.row: expected an integer, 1 or more, got 0"),
        (
            "duration_seconds",
            61,
            "box.duration_seconds: expected an integer, 1 to 60, got 61",
        ),
        ("color", "green", "box.color: expected one of red, blue"),
        ("owners", [], "box.owners: expected 1 to 2 items"),
        ("owners", ["a", "a"], "box.owners: expected each item once"),
        ("owners", ["b", "a"], "box.owners: expected each item once, in ascending order"),
        ("owners", ["a", "B"], "box.owners: expected a name"),
        ("count", -1, "box.count: expected an integer, 0 or more"),
        ("waits_seconds", 31_622_401, "box.waits_seconds: expected an integer, 0 to 31622400"),
        ("extra", [], "box.extra: expected an object"),
        ("extra", None, "box.extra: expected an object, got null"),
        ("notes", ["a"] * 3, "box.notes: expected 0 to 2 items"),
        ("hashes", ["00"], "box.hashes: expected 64 lowercase"),
        ("seal", "A" * 64, "box.seal: expected 64 lowercase"),
        ("shelf", "A", "box.shelf: expected a name"),
        ("inside", [{"shelf": "a", "row": "1"}], "box.inside[0].row: expected an int"),
        ("lid", None, "box.lid: expected an object, got null"),
    ],
)
def test_an_invalid_field_value_is_refused_with_an_error_that_names_its_constraint(
    field: str, value: JsonValue, said: str
) -> None:
    with refuses(FormatError, re.escape(said)):
        Box.read(FieldReader({**WRITTEN, field: value}, "box"), label="L")


def test_an_object_without_a_required_field_is_refused() -> None:
    for name in WRITTEN:
        kept = {key: value for key, value in WRITTEN.items() if key != name}
        with refuses(FormatError, f"{name} is missing"):
            Box.read(FieldReader(kept), label="L")


def test_a_hex_field_must_be_lowercase_and_of_the_exact_length() -> None:
    spelling = hex_format(2)
    assert spelling.write(spelling.read(FieldReader({"part": "00ff"}), "part")) == "00ff"
    for text in ("00FF", "00f", "0 ff", "00ff00"):
        with pytest.raises(FormatError):
            spelling.read(FieldReader({"part": text}), "part")


class Renamed(JsonObject):
    owner: Annotated[Name, JsonName("who")]
    duration: Annotated[timedelta | None, JsonName("lasts_seconds")] = None


@pytest.mark.parametrize(
    ("written", "duration"),
    [({"who": "bob"}, None), ({"who": "bob", "lasts_seconds": 60}, timedelta(minutes=1))],
)
def test_a_field_with_a_json_name_is_read_and_written_under_that_name(
    written: JsonValue, duration: timedelta | None
) -> None:
    expected = Renamed(owner="bob", duration=duration)
    assert Renamed.read(FieldReader(written)) == expected
    assert expected.to_json() == written


def test_a_field_with_a_json_name_is_refused_under_its_attribute_name() -> None:
    with refuses(FormatError, "who is missing"):
        Renamed.read(FieldReader({"owner": "bob"}))
    fields = FieldReader({"who": "bob", "duration_seconds": 60})
    Renamed.read(fields)
    with refuses(FormatError, "duration_seconds is not a known field"):
        fields.require_all_read()


def test_a_list_below_its_minimum_is_refused_without_naming_a_maximum_if_it_has_none() -> None:
    class Team(JsonObject):
        members: Annotated[tuple[Name, ...], Bounds(2)]

    with refuses(FormatError, "expected 2 or more items"):
        Team.read(FieldReader({"members": ["bob"]}))
