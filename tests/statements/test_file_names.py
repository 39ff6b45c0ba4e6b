# SPDX-License-Identifier: Apache-2.0
"""Tests for the restrictions on file names in a request."""

import hashlib
import sys
from unicodedata import combining, normalize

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
    # Python 3.15 knows these characters, and 3.14 does not. They also disagree about the second name's NFC.
    "request.file_name unicode": ["notes-\U000323b0.txt", "a\u1acf\u0323", "\ua7ce", "\ua7cf"],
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


def test_names_that_differ_in_case_only_in_unicode_17_are_refused_for_the_same_reason_everywhere() -> None:
    assert answer(check_names, ["\ua7ce", "\ua7cf"]) == "request.file_name unicode"


@pytest.mark.slow
def test_every_python_allows_the_same_characters_and_normalizes_and_folds_them_alike() -> None:
    """Python 3.14 and 3.15 both give this digest. If a later version does not, members would disagree."""
    facts = hashlib.sha256()
    for character in map(chr, range(sys.maxunicode + 1)):
        if answer(check_names, [f"0{character}0"]) == OK:
            forms = character.casefold(), normalize("NFD", character), combining(character)
            facts.update(ascii((character, forms)).encode())

    assert facts.hexdigest() == "c5309b160b909cc1077ac85bcc69d1ca2de5081d782372257e5062bd915bd1e3"
