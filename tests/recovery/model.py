# SPDX-License-Identifier: Apache-2.0
"""What really happened in a history, and what consumers must therefore see.

Events tell the model who did what, in which order. The model never asks the product, and it never reads a
date from the log, so a forged date cannot mislead the product and its judge in the same way.
"""

from dataclasses import dataclass, field
from datetime import datetime
from enum import Enum, auto
from typing import Final

ROLES: Final = ("engineering", "security", "release")
"""A release or a revocation needs one member of each role. Only the role ``security`` has a veto."""
ROOT_THRESHOLD: Final = 2


@dataclass(eq=False)
class Member:
    """A signer with one computer. After a theft, a new ``Member`` with the same name has the new laptop."""

    name: str
    role: str
    laptop: str
    is_in_root: bool = False
    rotations: int = 0
    is_blocked: bool = False
    is_revoked: bool = False
    stored_commits: int = 0
    """The number of commits that existed when this laptop last read the log."""
    join_line: str | None = None
    """The line with which this member must still follow the coordinator to a new machine."""


def list_names(members: list[Member]) -> str:
    *others, last = (member.name for member in members)
    return f"{', '.join(others)} and {last}" if others else last


class Expectation(Enum):
    """What ``verify`` must say about a release, given the current status file."""

    VALID = auto()
    VOID = auto()
    """It needed a stolen key after the theft."""
    REVOKED = auto()
    HELD = auto()
    UNSPECIFIED = auto()
    """It needed the victim before the theft, but the drafter of the recovery had no evidence of that."""


@dataclass(eq=False)
class Commit:
    """A release, a revocation, or an emergency that reached its quorum."""

    version: str
    signers: list[Member]
    """The last signer's laptop is also the witness, because it cosigns before its command ends."""
    policy_number: int
    is_release: bool = True
    """Whether it is a regular release."""
    expectation: Expectation = Expectation.VALID
    targets: tuple[str, ...] = ()
    """The targets that the policy had when the signers approved."""


@dataclass
class Theft:
    """A copy of a member's laptop, including its keys, that a thief holds."""

    victim: Member
    laptop: str
    at: datetime
    earlier_commits: int
    stored_commits: dict[Member, int]
    """The number of commits that each laptop had stored at the time of the theft."""
    rotations: int
    is_backdated: bool

    @property
    def has_current_key(self) -> bool:
        return self.victim.rotations == self.rotations


@dataclass(eq=False)
class ReviewedRequest:
    """A request that one member besides its requester has reviewed and approved."""

    version: str
    requester: Member
    reviewer: Member
    policy_number: int
    """The policy under which the request was last made. Any later policy has interrupted it."""

    def __post_init__(self) -> None:
        self._rotations = (self.requester.rotations, self.reviewer.rotations)

    @property
    def has_same_keys(self) -> bool:
        return self._rotations == (self.requester.rotations, self.reviewer.rotations)


@dataclass
class Model:
    """The true state of the organization."""

    members: list[Member]
    commits: list[Commit] = field(default_factory=list)
    policy_number: int = 1
    absent: Member | None = None
    has_missed_restore: bool = False
    """Whether the database was restored since the absent member left."""
    has_discarded_absent_entries: bool = False
    """Whether a new log has dropped entries that only the absent member has."""
    theft: Theft | None = None
    thief_proposals: set[str] = field(default_factory=set)
    unfinished_request: ReviewedRequest | None = None
    publisher: Member | None = None
    targets: tuple[str, ...] = ()
    checked_commits: int = 0
    """The number of commits that existed when the targets were last checked."""
    emergency_versions: list[str] = field(default_factory=list)
    delivered_emergencies: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """The targets of each version that was delivered as an emergency, before anybody called it off."""
    witnesses: list[Member] = field(default_factory=list)
    """The witnesses that the policy names. If there are none, every member is a witness."""
    contested_version: str | None = None
    """A version that the coordinator tried to release on one side of a split view."""

    @property
    def machine_signers(self) -> list[Member]:
        servers = [witness for witness in self.witnesses if witness not in self.members]
        return [self.publisher, *servers] if self.publisher else servers

    @property
    def releases(self) -> list[Commit]:
        return [commit for commit in self.commits if commit.is_release]

    @property
    def valid_releases(self) -> list[Commit]:
        return [release for release in self.releases if release.expectation is Expectation.VALID]

    @property
    def present(self) -> list[Member]:
        return [member for member in self.members if member is not self.absent]

    @property
    def available(self) -> list[Member]:
        """The members who can sign statements now."""
        return [member for member in self.present if not member.is_blocked]

    @property
    def available_root(self) -> list[Member]:
        return [member for member in self.available if member.is_in_root]

    @property
    def dispensable(self) -> list[Member]:
        """The available members outside the root, except for a victim whose recovery is still to come."""
        victim = self.theft.victim if self.theft else None
        return [member for member in self.available if not member.is_in_root and member is not victim]

    def available_in(self, role: str) -> list[Member]:
        return [member for member in self.available if member.role == role]

    @property
    def can_release(self) -> bool:
        return all(self.available_in(role) for role in ROLES)

    @property
    def has_root_quorum(self) -> bool:
        return len(self.available_root) >= ROOT_THRESHOLD

    @property
    def can_change_policy(self) -> bool:
        """While a key is blocked, the next policy must be the recovery, because every draft revokes it."""
        return self.has_root_quorum and not any(member.is_blocked for member in self.members)

    def record_commit(self, version: str, signers: list[Member], *, is_release: bool = True) -> None:
        self.commits.append(Commit(version, signers, self.policy_number, is_release, targets=self.targets))

    def record_block(self, member: Member) -> None:
        member.is_blocked = True
        request = self.unfinished_request
        if request and member in (request.requester, request.reviewer):
            self.unfinished_request = None

    def record_restore(self) -> None:
        self.has_missed_restore = self.absent is not None

    def has_evidence(self, member: Member, position: int) -> bool:
        """Return whether a member can prove that the commit at this position preceded the current theft."""
        assert self.theft is not None
        witness = self.commits[position].signers[-1]
        has_trusted_witness = witness is not self.theft.victim and not witness.is_revoked
        return has_trusted_witness or position < self.theft.stored_commits.get(member, 0)

    def has_complete_evidence(self, member: Member) -> bool:
        assert self.theft is not None
        return all(self.has_evidence(member, position) for position in range(self.theft.earlier_commits))

    def record_recovery(self, drafter: Member, replacement: Member) -> None:
        """Record that the root revoked the victim's keys as of the theft, and listed a new laptop."""
        theft = self.theft
        assert theft is not None
        for position, commit in enumerate(self.commits):
            if theft.victim not in commit.signers or commit.expectation is Expectation.REVOKED:
                continue
            if position >= theft.earlier_commits:
                commit.expectation = Expectation.VOID
            elif commit.expectation is Expectation.VALID and not self.has_evidence(drafter, position):
                commit.expectation = Expectation.UNSPECIFIED
        theft.victim.is_revoked = True
        self.members[self.members.index(theft.victim)] = replacement
        self.theft = None
