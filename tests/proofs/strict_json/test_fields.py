# SPDX-License-Identifier: Apache-2.0
"""Tests that field errors state the path and the expected and actual values, and that unknown fields fail."""

from collections.abc import Callable
from enum import StrEnum

import pytest

from quorumseal.errors import FormatError
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue
from tests.proofs.error_assertions import refuses


class Kind(StrEnum):
    RELEASE = "release"
    REVOKE = "revoke"


REQUEST: dict[str, JsonValue] = {
    "kind": "release",
    "product": "editor",
    "size": 3,
    "demo": False,
    "roles": ["engineering", "security"],
    "subjects": [{"name": "editor.tar.gz", "digest": {"sha256": "00"}}],
    "policy": {"version": 7},
    "anything": [1, None, {"x": "y"}],
}


def test_every_field_is_read_by_its_type() -> None:
    fields = FieldReader(REQUEST, "request")
    assert fields.choice("kind", Kind) is Kind.RELEASE
    assert fields.text("product") == "editor"
    assert fields.integer("size", at_least=1, at_most=3) == 3
    assert fields.flag("demo") is False
    assert fields.texts("roles") == ["engineering", "security"]
    (subject,) = fields.objects("subjects")
    assert subject.text("name") == "editor.tar.gz"
    assert subject.object("digest").text("sha256") == "00"
    assert fields.object("policy").integer("version") == 7
    assert fields.value("anything") == [1, None, {"x": "y"}]
    assert fields.names() == tuple(REQUEST)
    fields.require_all_read()


Reader = Callable[[FieldReader], object]

REFUSED: list[tuple[str, JsonValue, Reader, str]] = [
    ("number for text", {"name": 7}, lambda f: f.text("name"), "name: expected a string, got 7"),
    ("null for text", {"name": None}, lambda f: f.text("name"), "name: expected a string, got null"),
    ("text for number", {"size": "3"}, lambda f: f.integer("size"), "size: expected an integer, got '3'"),
    ("true for number", {"size": True}, lambda f: f.integer("size"), "size: expected an integer, got true"),
    ("negative", {"size": -1}, lambda f: f.integer("size"), "size: expected an integer, 0 or more, got -1"),
    (
        "too small",
        {"size": 0},
        lambda f: f.integer("size", at_least=1),
        "size: expected an integer, 1 or more, got 0",
    ),
    (
        "too large",
        {"size": 9},
        lambda f: f.integer("size", at_least=1, at_most=8),
        "size: expected an integer, 1 to 8, got 9",
    ),
    ("number for flag", {"demo": 0}, lambda f: f.flag("demo"), "demo: expected true or false, got 0"),
    (
        "list for object",
        {"policy": []},
        lambda f: f.object("policy"),
        "policy: expected an object, got a list",
    ),
    (
        "null for object",
        {"policy": None},
        lambda f: f.object("policy"),
        "policy: expected an object, got null",
    ),
    ("object for list", {"roles": {}}, lambda f: f.texts("roles"), "roles: expected a list, got an object"),
    ("text for list", {"roles": "ab"}, lambda f: f.texts("roles"), "roles: expected a list, got 'ab'"),
    (
        "number in texts",
        {"roles": ["a", 1]},
        lambda f: f.texts("roles"),
        "roles[1]: expected a string, got 1",
    ),
    (
        "text in objects",
        {"subjects": [{}, "x"]},
        lambda f: f.objects("subjects"),
        "subjects[1]: expected an object, got 'x'",
    ),
    (
        "a fault deep inside",
        {"subjects": [{"digest": {"sha256": 1}}]},
        lambda f: f.objects("subjects")[0].object("digest").text("sha256"),
        "subjects[0].digest.sha256: expected a string, got 1",
    ),
    (
        "outside a closed set",
        {"kind": "Release"},
        lambda f: f.choice("kind", Kind),
        "kind: expected one of release, revoke, got 'Release'",
    ),
    (
        "controls and bidi in a value",
        {"size": "\x1b[2J\u202e"},
        lambda f: f.integer("size"),
        "size: expected an integer, got '\\x1b[2J\\u202e'",
    ),
    (
        "controls in a name",
        {"a\x1b b": 1},
        lambda f: f.text("a\x1b b"),
        "['a\\x1b b']: expected a string, got 1",
    ),
]


@pytest.mark.parametrize(
    ("value", "reader", "message"), [row[1:] for row in REFUSED], ids=[row[0] for row in REFUSED]
)
def test_a_field_of_another_type_is_refused(value: JsonValue, reader: Reader, message: str) -> None:
    with pytest.raises(FormatError) as error:
        reader(FieldReader(value, "request"))
    separator = "" if message.startswith("[") else "."
    assert error.value.facts["detail"] == f"request{separator}{message}"


def test_a_very_long_value_is_cut_in_the_error() -> None:
    with pytest.raises(FormatError) as error:
        FieldReader({"size": "x" * 1000}).integer("size")
    assert len(str(error.value.facts["detail"])) < 120


def test_a_document_that_is_not_an_object_is_refused() -> None:
    with refuses(FormatError, "document: expected an object, got a list"):
        FieldReader([])


def test_the_error_for_a_missing_field_names_its_path() -> None:
    with refuses(FormatError, "request.policy.version is missing"):
        FieldReader({"policy": {}}, "request").object("policy").integer("version")


def test_invalid_field_reports_the_path_the_expected_value_and_the_actual_value() -> None:
    fields = FieldReader({"opened": "yesterday"}, "request")
    error = fields.invalid_field("opened", "a time such as 2026-11-20T14:07:00.000Z")
    assert (
        error.facts["detail"]
        == "request.opened: expected a time such as 2026-11-20T14:07:00.000Z, got 'yesterday'"
    )


@pytest.mark.parametrize(
    ("value", "path"),
    [
        ({"a": 1, "b": 2}, "request.b"),
        ({"a": {"x": 1}}, "request.a.x"),
        ({"a": [{}, {"x": 1}]}, r"request.a\[1\].x"),
        ({"a": 1, "": 2}, r"request\[''\]"),
    ],
)
def test_require_all_read_refuses_a_document_with_an_unread_field(
    value: dict[str, JsonValue], path: str
) -> None:
    fields = FieldReader(value, "request")
    match value["a"]:
        case dict():
            fields.object("a")
        case list():
            fields.objects("a")
        case _:
            fields.integer("a")
    with refuses(FormatError, f"{path} is not a known field"):
        fields.require_all_read()


def test_checking_that_a_field_exists_does_not_mark_it_as_read() -> None:
    fields = FieldReader({"note": "x"})
    assert "note" in fields
    assert fields.names() == ("note",)
    with refuses(FormatError, r"document\.note"):
        fields.require_all_read()


def test_require_constant_refuses_any_other_value() -> None:
    fields = FieldReader({"type": "file"})
    fields.require_constant("type", "file")
    fields.require_all_read()
    with refuses(FormatError, r"document\.type: expected 'image', got 'file'"):
        fields.require_constant("type", "image")


def test_an_unknown_field_can_be_refused_before_any_field_is_read() -> None:
    fields = FieldReader({"product": "editor"})
    fields.require_known("kind", "product")
    with refuses(FormatError, "product is not a known field"):
        fields.require_known("kind")


def test_an_object_that_is_read_by_its_index_must_have_no_unread_fields() -> None:
    fields = FieldReader({"items": [1, {"name": "a", "zone": 2}]})
    assert fields.object_at("items", 1).text("name") == "a"
    with refuses(FormatError, r"items\[1\].zone is not a known field"):
        fields.require_all_read()
