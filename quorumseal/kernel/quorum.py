# SPDX-License-Identifier: Apache-2.0
"""Assigns signers to the seats of a quorum. A seat is one required approval in one role.

A signer can have several roles but can fill only one seat. This is a maximum bipartite matching problem, so
whether a quorum is reached never depends on the order of the approvals.
"""

from collections.abc import Mapping, Sequence, Set
from typing import Annotated, Final

from quorumseal.proofs.strict_json.objects import Bounds, JsonObject, Name

MAX_THRESHOLD: Final = 64
MAX_ROLES_PER_QUORUM: Final = 10


class RoleRequirement(JsonObject):
    """The number of approvals required from one role, and the checks that each approval must report."""

    role: Name
    threshold: Annotated[int, Bounds(1, MAX_THRESHOLD)]
    checks: frozenset[Name]


Quorum = Annotated[tuple[RoleRequirement, ...], Bounds(1, MAX_ROLES_PER_QUORUM)]


def count_seats(quorum: Sequence[RoleRequirement]) -> int:
    """Return the total number of approvals that a quorum requires."""
    return sum(requirement.threshold for requirement in quorum)


def fill_seats(quorum: Sequence[RoleRequirement], roles_of: Mapping[str, Set[str]]) -> dict[str, str]:
    """Fill as many seats as possible, and return the role assigned to each signer who got a seat.

    ``roles_of`` maps each signer's name to the roles in which that signer's approval counts.
    """
    seated: dict[str, str] = {}
    names = sorted(roles_of)

    def seat_one_more(role: str, tried: set[str]) -> bool:
        """Search for an augmenting path: seat an unassigned signer, or move a signer who can be replaced."""
        tried.add(role)
        for name in names:
            if role not in roles_of[name]:
                continue
            if name in seated:
                current_role = seated[name]
                if current_role in tried or not seat_one_more(current_role, tried):
                    continue  # Nobody else can take over this signer's seat.
            seated[name] = role
            return True
        return False

    for requirement in quorum:
        for _ in range(requirement.threshold):
            seat_one_more(requirement.role, set())
    return seated
