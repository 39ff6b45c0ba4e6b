# SPDX-License-Identifier: Apache-2.0
"""Tests the mutant generator, because missing or ineffective mutants would make the score meaningless."""

import ast

import pytest

from tests.mutation.mutants import find_mutants


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("LIMIT = 8", {"LIMIT = 9", "LIMIT = 7"}),
        ("x = a < b", {"x = a <= b", "x = a >= b"}),
        ("x = a & b", {"x = a | b", "x = a", "x = b"}),
        ("x = not any(a)", {"x = any(a)", "x = not all(a)"}),
        ("require(a, 'code', b=b)", {"pass", "require(a, 'code')", "require(a, 'codex', b=b)"}),
        ("x: Some[a | b, Between(1)]", {"x: Some[a | b, Between(2)]", "x: Some[a | b, Between(0)]"}),
        ("'A docstring.'", set()),
    ],
)
def test_each_mutant_changes_exactly_one_piece_of_executable_code(source: str, expected: set[str]) -> None:
    planted = set()
    for index, _ in enumerate(find_mutants(ast.parse(source))):
        tree = ast.parse(source)
        planted.add(ast.unparse(list(find_mutants(tree))[index].plant(tree)))
    assert planted == expected
