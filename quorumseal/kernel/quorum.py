# SPDX-License-Identifier: Apache-2.0
"""Distinct signers in the seats of a quorum.  It is a bipartite matching, so order never matters."""

from collections.abc import Mapping, Sequence, Set
from typing import Annotated, Final, TypeAlias

from quorumseal.proofs.strict_json.objects import Bounds, JsonObject, Name

MAX_THRESHOLD: Final = 64
MAX_ROLES_PER_QUORUM: Final = 10


class RoleRequirement(JsonObject):
    """So many members of a role, each of whom states these checks."""

    role: Name
    threshold: Annotated[int, Bounds(1, MAX_THRESHOLD)]
    checks: frozenset[Name]


Quorum: TypeAlias = Annotated[tuple[RoleRequirement, ...], Bounds(1, MAX_ROLES_PER_QUORUM)]


def count_seats(quorum: Sequence[RoleRequirement]) -> int:
    return sum(requirement.threshold for requirement in quorum)


def fill_seats(quorum: Sequence[RoleRequirement], roles_of: Mapping[str, Set[str]]) -> dict[str, str]:
    """Return the role in which each signer sits, with as many seats filled as can be."""
    seated: dict[str, str] = {}
    names = sorted(roles_of)

    def seat_one_more(role: str, tried: set[str]) -> bool:
        """Take somebody who is free, or somebody whose own seat can be filled again."""
        tried.add(role)
        for name in names:
            if role not in roles_of[name]:
                continue
            if name not in seated or (seated[name] not in tried and seat_one_more(seated[name], tried)):
                seated[name] = role
                return True
        return False

    for requirement in quorum:
        for _ in range(requirement.threshold):
            seat_one_more(requirement.role, set())
    return seated
