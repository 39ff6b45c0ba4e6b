# SPDX-License-Identifier: Apache-2.0
"""Tests that serialized JSON is canonical (RFC 8785) and can be parsed again."""

from typing import cast

import pytest
import rfc8785
from hypothesis import given
from hypothesis import strategies as st

from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER, JsonValue, read_json, write_json

texts = st.text(st.characters(exclude_categories=["Cs"]), max_size=12)
names = st.text(st.characters(codec="ascii"), max_size=4)
values: st.SearchStrategy[JsonValue] = st.recursive(
    st.none() | st.booleans() | st.integers(-MAX_INTEGER, MAX_INTEGER) | texts,
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(names, inner, max_size=4),
    max_leaves=20,
)


@pytest.mark.slow
@given(values)
def test_the_output_matches_an_independent_canonical_json_writer(value: JsonValue) -> None:
    assert write_json(value) == rfc8785.dumps(value)
    assert read_json(rfc8785.dumps(value)) == value


def test_control_characters_use_short_escapes_where_json_has_them() -> None:
    assert (
        write_json('\x00\x08\t\n\x0b\x0c\r\x1f"\\/\x7f')
        == b'"\\u0000\\b\\t\\n\\u000b\\f\\r\\u001f\\"\\\\/\x7f"'
    )


@pytest.mark.slow
def test_every_character_is_written_as_the_independent_writer_writes_it() -> None:
    text = "".join(map(chr, [*range(0xD800), *range(0xE000, 0x110000)]))
    value: JsonValue = {chr(code) + suffix: code for code in reversed(range(128)) for suffix in ("a", "")}
    assert write_json([text, value]) == rfc8785.dumps([text, value])


CANNOT_BE_WRITTEN: list[tuple[str, object]] = [
    ("a fraction", 1.5),
    ("a whole number that is a float", {"a": 1.0}),
    ("NaN", float("nan")),
    ("an integer past 2^53", [MAX_INTEGER + 1]),
    ("a lone surrogate", "\ud800"),
    ("bytes", b"abc"),
    ("a number as key", {1: "a"}),
    ("None as key", {None: "a"}),
    ("a tuple, which would come back as a list", (1, 2)),
    ("a key that is not ASCII", {"\xe9": 1}),
    ("numbers as keys that cannot be sorted with texts", {1: "a", "b": 2}),
]


@pytest.mark.parametrize(
    "value", [row[1] for row in CANNOT_BE_WRITTEN], ids=[row[0] for row in CANNOT_BE_WRITTEN]
)
def test_writing_a_value_that_strict_json_cannot_represent_raises_value_error(value: object) -> None:
    with pytest.raises(ValueError, match="cannot represent"):
        write_json(cast("JsonValue", value))


def test_writing_a_value_that_is_nested_too_deeply_raises_value_error() -> None:
    value: JsonValue = []
    for _ in range(32):
        value = [value]
    with pytest.raises(ValueError, match="more than 32 levels"):
        write_json(value)
    for _ in range(5000):
        value = [value]
    with pytest.raises(ValueError, match="cannot"):
        write_json(value)
