# SPDX-License-Identifier: Apache-2.0
"""Models the events in a team's history, and the files that its consumers have."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

SEATS: Final = {"release": 3, "revoke": 2, "break-glass": 2, "hold": 2}
"""Any member may ask, and counts."""
ROOT_SEATS: Final = 3
DURATION: Final = timedelta(days=14)


@dataclass(frozen=True, eq=False)
class PolicyPeriod:
    """The period in which one policy is active. Each member uses one laptop for all of their duties."""

    number: int
    root: int
    """Roots are numbered, too.  Each change of the team makes one."""
    team: frozenset[str]
    threshold: int
    expires: datetime
    seen: tuple[ApprovedAction, ...]
    revoked: Mapping[str, int]
    """The number of the first act in which a laptop no longer counts."""
    hybrid: frozenset[str] = frozenset()
    """The members whose keys are hybrid, and "log" if the log's key is. Only a new root changes this set."""
    previous: PolicyPeriod | None = None

    @property
    def signed_by(self) -> frozenset[str]:
        """The members who signed the policy, and also its root if that is new."""
        return self.team & (self.previous or self).team


@dataclass(frozen=True, eq=False)
class ApprovedAction:
    """A request that the team really approved and witnessed."""

    number: int
    era: PolicyPeriod
    at: datetime
    action: str
    product: str
    version: str
    content: str | None
    requester: str
    approvers: frozenset[str]
    witnesses: frozenset[str]
    lifts: frozenset[ApprovedAction]

    @property
    def revokes(self) -> bool:
        return self.action in ("revoke", "hold")

    def forbids_at(self, at: datetime) -> bool:
        return self.action == "revoke" or (self.action == "hold" and at < self.at + DURATION)


@dataclass(frozen=True)
class Forgery:
    """A release that the team never approved, which is signed and cosigned with all stolen laptops."""

    era: PolicyPeriod
    action: str
    has_own_policy: bool
    """Under that era's root, the thieves also signed a policy that suits them."""
    has_own_status: bool
    """And a status under that policy."""


@dataclass(frozen=True)
class Status:
    era: PolicyPeriod
    as_of: datetime
    signed_at: datetime
    listed: tuple[ApprovedAction | None, ...]
    """``None`` is a forgery."""
    recent: tuple[ApprovedAction, ...] = ()
    has_log_key: bool = True
    forgers: frozenset[str] | None = None
    """The laptops for which the attacker could cosign its list, if that is forged."""
    cosigners: frozenset[str] = frozenset()
    """The laptops that really cosigned its list, whether honest or stolen."""

    @property
    def tells(self) -> list[ApprovedAction]:
        """Return the actions that the file reveals. Even a forgery cannot hide what its policy has seen."""
        return [action for action in (*self.listed, *self.recent, *self.era.seen) if action is not None]


@dataclass(frozen=True)
class Consumer:
    pinned: PolicyPeriod
    has_oldest_policy: bool
    requires_status: bool
    allows_break_glass: bool
    at: datetime
