# SPDX-License-Identifier: Apache-2.0
"""Tests for ``Frozen``, and for the rules that all its subclasses must follow."""

import pickle
import pkgutil
from datetime import datetime, timedelta, timezone
from enum import StrEnum
from functools import cached_property
from importlib import import_module
from typing import Any, ClassVar, NamedTuple

import pytest

from quorumseal.frozen import (
    Frozen,
    Hidden,
    field,
    field_annotations,
    fields,
    format_timestamp,
    plain,
    replace,
    visible_field_names,
)


class Named(Frozen):
    kind: ClassVar[str] = "thing"
    name: str


class Box(Named, dict=True):
    """A subclass with defaults, a secret, validation, and a derived value."""

    size: int = 1
    things: list[Any] = field(default_factory=list)
    secret: Hidden[str] = ""

    def __post_init__(self) -> None:
        if self.size < 0:
            raise ValueError("no box is smaller than nothing")

    @cached_property
    def label(self) -> str:
        return f"{self.name} of {self.size}"


class Point(Frozen, kw_only=False):
    x: int
    y: int = 0


class Spot(Point, kw_only=True):
    color: str


class Key(Frozen, eq=False):
    seed: bytes


class State(StrEnum):
    OPEN = "open"


class Pair(NamedTuple):
    left: str
    right: str


def test_a_frozen_object_has_its_given_fields_and_defaults() -> None:
    box = Box(name="a")
    assert box.name == "a"
    assert box.size == 1
    assert box.things == []
    assert box.label == "a of 1"
    assert box.kind == "thing"
    assert Box(name="a").things is not box.things
    assert Point(1) == Point(x=1, y=0)


def test_frozen_objects_are_compared_and_hashed_by_their_fields() -> None:
    assert Box(name="a", secret="x") == Box(name="a", secret="x") != Box(name="b")
    assert Box(name="a", secret="x") != Box(name="a", secret="y")
    assert Named(name="a") != Box(name="a")
    assert hash(Point(1, 2)) == hash(Point(1, 2))
    assert len({Key(seed=b""), Key(seed=b"")}) == 2


def test_setting_or_deleting_an_attribute_raises_an_error() -> None:
    point = Point(1)
    with pytest.raises(AttributeError):
        point.x = 2  # type: ignore[misc]
    with pytest.raises(AttributeError):
        del point.x
    with pytest.raises(AttributeError):
        point.z = 2  # type: ignore[attr-defined]


def test_replace_returns_a_validated_copy_with_the_changed_fields() -> None:
    original = Box(name="a", things=["b"])
    assert original.label == "a of 1"
    box = replace(original, size=3)
    assert box == Box(name="a", size=3, things=["b"])
    assert box.label == "a of 3"
    with pytest.raises(ValueError, match="smaller than nothing"):
        replace(box, size=-1)


def test_repr_omits_hidden_fields() -> None:
    assert repr(Box(name="a", secret="s")) == "Box(name='a', size=1, things=[])"


@pytest.mark.parametrize("given", [{}, {"name": "a", "nme": "b"}, {"name": "a", "label": "c"}])
def test_missing_or_unknown_constructor_arguments_raise_type_error(given: dict[str, str]) -> None:
    with pytest.raises(TypeError):
        Box(**given)  # type: ignore[arg-type] # the mistake in question
    # For most classes, only mypy rejects positional arguments. It would report this comment if it did not.
    Box("a")  # type: ignore[call-arg]
    with pytest.raises(TypeError):
        replace(Box(name="a"), nme="b")  # type: ignore[call-arg]


def test_positional_fields_stay_positional_in_a_subclass() -> None:
    spot = Spot(1, 2, color="red")
    assert spot.x == 1
    assert spot.y == 2
    assert spot.color == "red"
    with pytest.raises(TypeError):
        Spot(1, 2, "red")  # type: ignore[call-arg]


def test_positional_fields_work_in_match_statements() -> None:
    match Point(1, 2):
        case Point(x, y):
            assert x == 1
            assert y == 2


def test_a_value_can_be_pickled() -> None:
    assert pickle.loads(pickle.dumps(Point(1, 2))) == Point(1, 2)  # noqa: S301 - our own
    box = Box(name="a", secret="s")
    assert pickle.loads(pickle.dumps(box)) == box  # noqa: S301 - our own


def test_plain_converts_nested_values_to_json_types() -> None:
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
    }
    assert fields(Box(name="a"), "size", "kind") == {"size": 1, "kind": "thing"}
    with pytest.raises(TypeError):
        plain({"key": b"bytes"})


def test_formatting_a_naive_datetime_raises_value_error() -> None:
    with pytest.raises(ValueError, match="time zone"):
        format_timestamp(datetime(2026, 11, 20))  # noqa: DTZ001 - the mistake in question


SECRET_FIELDS = [
    ("coordinator.process.server_certificate:ServerTls", "key"),
    ("coordinator.server.settings:CoordinatorSettings", "database"),
    ("quorumseal.keys.key_files:KeyFile", "private_pem"),
    ("quorumseal.proofs.signatures.keys:Ed25519PrivateKey", "seed"),
    ("quorumseal.proofs.signatures.keys:P256PrivateKey", "scalar"),
    ("quorumseal.system.http_client:HttpUrl", "target"),
    ("quorumseal.system.http_client:_Proxy", "login"),
    ("quorumseal.rpc.auth_tokens:AuthToken", "signature"),
    ("quorumseal.rpc.invitations:Invitation", "code"),
    ("quorumseal.oci.credentials:RegistryCredentials", "user"),
    ("quorumseal.oci.credentials:RegistryCredentials", "password"),
    ("quorumseal.oci.credentials:RegistryCredentials", "token"),
    ("quorumseal.channels.email_channel:EmailChannel", "login"),
    ("quorumseal.channels.webhooks:WebhookChannel", "secrets"),
]


@pytest.mark.parametrize(("class_path", "name"), SECRET_FIELDS)
def test_a_secret_appears_in_neither_repr_nor_json(class_path: str, name: str) -> None:
    cls = pkgutil.resolve_name(class_path)
    secret = "the secret".center(32, "-")
    values: dict[str, object] = dict.fromkeys(cls.__struct_fields__, "public")
    assert name in values
    value = cls(**values | {name: secret.encode() if name in ("seed", "scalar") else secret})
    assert secret not in f"{value!r} {value.__rich_repr__()} {plain(value)}"


def subclasses_of(cls: type[Frozen]) -> set[type[Frozen]]:
    return {subclass for child in cls.__subclasses__() for subclass in (child, *subclasses_of(child))}


@pytest.mark.slow
def test_every_class_keeps_its_field_order_and_its_hidden_markers() -> None:
    for package in ("quorumseal", "coordinator", "signer_agent", "auditor"):
        for module in pkgutil.walk_packages(import_module(package).__path__, f"{package}."):
            if not module.name.endswith("__main__"):
                import_module(module.name)
    for cls in subclasses_of(Frozen):
        annotations = field_annotations(cls)
        assert tuple(annotations) == cls.__struct_fields__, f"{cls} needs kw_only=True"
        for name in visible_field_names(cls):  # A marker inside a union or a string would have no effect.
            assert "hidden" not in repr(annotations[name]).lower(), f"{cls}.{name}"
