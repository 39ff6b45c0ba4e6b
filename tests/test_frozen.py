# SPDX-License-Identifier: Apache-2.0
"""A value behaves as a frozen dataclass would."""

import pickle
from datetime import datetime, timedelta, timezone
from enum import StrEnum
from typing import Any, ClassVar, NamedTuple

import pytest

from quorumseal.frozen import Frozen, field, fields, instant_text, plain, replace
from tests.harness.table_tests import for_each_row


class Named(Frozen):
    kind: ClassVar[str] = "thing"
    name: str


class Box(Named):
    """Has what another has, and more."""

    size: int = 1
    things: list[Any] = field(default_factory=list)
    secret: str = field(default="", repr=False, compare=False)
    label: str = field(default="none", init=False)

    def __post_init__(self) -> None:
        if self.size < 0:
            raise ValueError("no box is smaller than nothing")
        object.__setattr__(self, "label", f"{self.name} of {self.size}")


class Point(Frozen, kw_only=False):
    x: int
    y: int = 0


class Spot(Point):
    color: str


class Key(Frozen, eq=False):
    seed: bytes


class State(StrEnum):
    OPEN = "open"


class Pair(NamedTuple):
    left: str
    right: str


def test_a_value_has_its_given_fields_and_defaults() -> None:
    box = Box(name="a")
    assert (box.name, box.size, box.things, box.label, box.kind) == ("a", 1, [], "a of 1", "thing")
    assert Box(name="a").things is not box.things
    assert Point(1) == Point(x=1, y=0)


def test_values_with_equal_compared_fields_are_equal() -> None:
    assert Box(name="a", secret="x") == Box(name="a", secret="y") != Box(name="b")
    assert Named(name="a") != Box(name="a")
    assert hash(Point(1, 2)) == hash(Point(1, 2))
    assert len({Key(seed=b""), Key(seed=b"")}) == 2


def test_a_value_never_changes() -> None:
    point = Point(1)
    with pytest.raises(AttributeError):
        point.x = 2  # type: ignore[misc]
    with pytest.raises(AttributeError):
        del point.x
    with pytest.raises(AttributeError):
        point.z = 2


def test_another_one_is_made_with_other_fields() -> None:
    box = replace(Box(name="a", things=["b"]), size=3)
    assert box == Box(name="a", size=3, things=["b"])
    assert box.label == "a of 3"
    with pytest.raises(ValueError, match="smaller than nothing"):
        replace(box, size=-1)


def test_a_values_repr_leaves_out_secrets() -> None:
    assert repr(Box(name="a", secret="s")) == "Box(name='a', size=1, things=[], label='a of 1')"


def test_the_first_values_of_a_class_are_made_as_all_later_ones_without_compiling() -> None:
    class New(Box):
        weight: int

    first, interpreted = New(name="a", weight=1), New.__init__
    for _ in range(100):
        assert New(name="a", weight=1) == first != New(name="a", weight=2)
    assert New.__init__ is not interpreted
    assert (first.label, first.things) == ("a of 1", [])
    assert first.things is not New(name="a", weight=1).things


@for_each_row("given", [{}, {"name": "a", "nme": "b"}, {"name": "a", "label": "c"}])
def test_fields_are_given_by_their_names_and_no_others(given: dict[str, str]) -> None:
    with pytest.raises(TypeError):
        Box(**given)  # type: ignore[arg-type] # the mistake in question
    with pytest.raises(TypeError):
        Box("a")  # type: ignore[call-arg]


def test_positional_fields_stay_positional_in_a_subclass() -> None:
    spot = Spot(1, 2, color="red")
    assert (spot.x, spot.y, spot.color) == (1, 2, "red")
    with pytest.raises(TypeError):
        Spot(1, 2, "red")  # type: ignore[call-arg]


def test_positions_match_where_they_are_fields() -> None:
    match Point(1, 2):
        case Point(x, y):
            assert (x, y) == (1, 2)


def test_a_value_can_be_pickled() -> None:
    assert pickle.loads(pickle.dumps(Point(1, 2))) == Point(1, 2)  # noqa: S301 - our own


def test_programs_read_fields_by_their_names_and_everything_inside() -> None:
    at = datetime(2026, 11, 20, 15, 7, tzinfo=timezone(timedelta(hours=1)))
    things = [
        State.OPEN,
        at,
        None,
        True,
        3,
        0.5,
        {"b", "a"},
        frozenset({2, 1}),
        (Point(1), Pair("l", "r")),
    ]
    assert plain(Box(name="a", things=things)) == {
        "name": "a",
        "size": 1,
        "things": [
            "open",
            "2026-11-20T14:07:00.000Z",
            None,
            True,
            3,
            0.5,
            ["a", "b"],
            [1, 2],
            [{"x": 1, "y": 0}, {"left": "l", "right": "r"}],
        ],
        "label": "a of 1",
    }
    assert fields(Box(name="a"), "size", "kind") == {"size": 1, "kind": "thing"}
    with pytest.raises(TypeError):
        plain({"key": b"bytes"})


def test_an_instant_without_a_zone_is_a_mistake_of_the_caller() -> None:
    with pytest.raises(ValueError, match="time zone"):
        instant_text(datetime(2026, 11, 20))  # noqa: DTZ001 - the mistake in question


def test_fields_that_nobody_gives_are_made_alike_before_and_after_compiling() -> None:
    class Made(Frozen):
        fresh: list[int] = field(default_factory=list, init=False)
        late: int = field(init=False)

        def __post_init__(self) -> None:
            object.__setattr__(self, "late", 7)

    class Empty(Frozen):
        pass

    made = [Made() for _ in range(100)]
    assert all((each.fresh, each.late) == ([], 7) for each in made)
    assert len({id(each.fresh) for each in made}) == 100
    assert len({Empty() for _ in range(100)}) == 1
