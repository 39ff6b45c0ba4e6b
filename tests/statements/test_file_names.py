# SPDX-License-Identifier: Apache-2.0
"""Tests for the restrictions on file names in a request."""

import pytest

from quorumseal.statements.file_names import check_names
from tests.kernel.results import OK, answer

NAMES = {
    OK: ["widget-1.0+b~1.tar.gz", "Widget Setup (x64).exe", "docs/übersicht.pdf", "console", "x" * 255],
    "request.file_name character": [
        "x%(touch pwned).rpm",
        "a;b",
        "$(x)",
        "`x`",
        "a'b",
        "a/b*",
        "a\u202egpj",
        "a\u3164",
        "a\xa0b",
    ],
    "request.file_name ends": ["-rf", "a/.git", " a", "a ", "a.", "a  b"],
    "request.file_name not_portable": ["NUL", "a/com1.txt", "u\u0308", "ü" * 128],
}


@pytest.mark.parametrize(
    ("name", "expected"), [(name, code) for code, names in NAMES.items() for name in names]
)
def test_file_names_that_could_inject_commands_or_hide_characters_are_refused(
    name: str, expected: str
) -> None:
    assert answer(check_names, [name]) == expected


@pytest.mark.parametrize(
    ("names", "fit"),
    [("a/x b/x", True), ("a/x a/y", True), ("README readme", False), ("a/b/c A/b", False), ("a a/b", False)],
)
def test_file_names_that_collide_by_case_or_with_a_directory_are_refused(names: str, *, fit: bool) -> None:
    assert answer(check_names, names.split()) == (OK if fit else "request.file_name duplicate")
