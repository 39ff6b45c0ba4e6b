# SPDX-License-Identifier: Apache-2.0
"""Tests that compare the assignment of signers to seats with a brute-force search."""

from collections import Counter
from collections.abc import Mapping, Set
from itertools import product

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.quorum import count_seats, fill_seats
from tests.harness.documents import need
from tests.harness.example_org import FOUR, ROOT
from tests.kernel.results import MALFORMED, OK, answer, reread


def most_seated(seats: str, roles_of: Mapping[str, Set[str]]) -> int:
    """Return the most seats that can be filled, by brute force. Each letter of ``seats`` is a role."""
    if not seats:
        return 0
    able = (name for name, roles in roles_of.items() if seats[0] in roles)
    taken = (1 + most_seated(seats[1:], {**roles_of, name: set()}) for name in able)
    return max([most_seated(seats[1:], roles_of), *taken])


@pytest.mark.parametrize(
    ("seats", "signers"), [("abc", "xyz"), ("aab", "wxyz"), ("aabb", "wxyz"), ("abbc", "xyz")]
)
def test_seat_assignment_is_maximal_for_every_combination_of_signer_roles(seats: str, signers: str) -> None:
    thresholds = Counter(seats)
    quorum = [need(role, threshold) for role, threshold in thresholds.items()]
    choices = [set("".join(roles)) for roles in product(*(("", role) for role in thresholds))]
    for held in product(choices, repeat=len(signers)):
        roles_of = dict(zip(signers, held, strict=True))
        seated = fill_seats(quorum, roles_of)
        assert len(seated) == most_seated(seats, roles_of), roles_of
        assert all(role in roles_of[name] for name, role in seated.items()), roles_of
        assert Counter(seated.values()) <= thresholds, roles_of
        assert seated == fill_seats(quorum, dict(reversed(roles_of.items()))), roles_of


def test_seat_assignment_reassigns_signers_along_a_chain_of_ten_roles() -> None:
    roles_of = {f"s{number}": {f"r{number}", f"r{number + 1}"} for number in range(9)} | {"tail": {"r0"}}
    seated = fill_seats([need(f"r{number}") for number in range(10)], roles_of)
    assert seated == {f"s{number}": f"r{number + 1}" for number in range(9)} | {"tail": "r0"}


def test_the_seat_count_of_a_quorum_is_the_sum_of_its_thresholds() -> None:
    assert count_seats(FOUR) == 4


@pytest.mark.parametrize(("threshold", "expected"), [(0, MALFORMED), (1, OK), (64, OK), (65, MALFORMED)])
def test_a_threshold_is_one_to_sixty_four(threshold: int, expected: str) -> None:
    assert answer(reread, need("root", threshold)) == expected


@pytest.mark.parametrize(("size", "expected"), [(0, MALFORMED), (1, OK), (10, OK), (11, MALFORMED)])
def test_a_quorum_has_one_to_ten_role_requirements(size: int, expected: str) -> None:
    assert (
        answer(reread, replace(ROOT, quorum=tuple(need(f"r{number}") for number in range(size)))) == expected
    )
