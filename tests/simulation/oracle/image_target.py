# SPDX-License-Identifier: Apache-2.0
"""Models the registry of an image target, and judges what a publisher does to it (ADR 78)."""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from tests.simulation.oracle import promise

DURATION: Final = timedelta(days=3)
"""How long a hold or an emergency lasts after its request."""
MAX_SIGNATURE_AGE: Final = timedelta(hours=2)
MAX_REQUEST_AGE: Final = timedelta(days=30)


@dataclass(frozen=True)
class Stop:
    """An approved revocation or hold, which applies to its version and to its image."""

    commit: str
    version: str
    image: str
    until: datetime | None


@dataclass(eq=False)
class Release:
    """One approval of an image as a version. A ratification or a lift is another approval."""

    version: str
    image: str
    is_emergency: bool
    lifts: frozenset[str]
    requested_at: datetime
    signed_at: datetime
    """When a person last signed an approval or a go-ahead."""

    @property
    def numbers(self) -> list[int]:
        """The parts of the version, or nothing if it is not numeric."""
        parts = self.version.split(".")
        if not all(part.isdigit() for part in parts):
            return []
        return [int(part) for part in parts]

    def is_same_as(self, other: Release) -> bool:
        return (self.version, self.image) == (other.version, other.image)


class ImageTarget:
    """What people have approved, and what the registry has."""

    def __init__(self) -> None:
        self.releases: list[Release] = []
        self.stops: list[Stop] = []
        self.latest: str | None = None
        """The image that the tag ``latest`` names."""
        self._delivered: list[Release] = []
        """The approvals whose delivery was completed, and whose version and image are not withdrawn."""

    def stops_of(self, version: str, image: str, *, at: datetime) -> list[Stop]:
        """Return the stops that apply to an approval that lifts nothing."""
        active = [stop for stop in self.stops if stop.until is None or at < stop.until]
        return [stop for stop in active if stop.version == version or stop.image == image]

    def condition_of(self, release: Release, *, at: datetime) -> str:
        stops = self.stops_of(release.version, release.image, at=at)
        ends = [stop.until for stop in stops if stop.commit not in release.lifts]
        if None in ends:
            return "revoked"
        if release.is_emergency and at >= release.requested_at + DURATION:
            return "expired"
        return "held" if ends else "valid"

    def is_delivered(self, release: Release) -> bool:
        """Return whether the registry has the version and image, even with another approval's proofs."""
        return any(release.is_same_as(other) for other in self._delivered)

    def is_replaced(self, release: Release) -> bool:
        """Return whether the version has also been approved with another image."""
        return any(
            other.version == release.version and other.image != release.image for other in self.releases
        )

    def judge_attempt(self, release: Release, *, at: datetime) -> None:
        condition = self.condition_of(release, at=at)
        promise(condition == "valid", f"no attempt starts for a release that is {condition}")
        promise(at <= release.signed_at + MAX_SIGNATURE_AGE, "an attempt needs a recent signature")
        promise(at <= release.requested_at + MAX_REQUEST_AGE, "no attempt starts after 30 days")

    def tag_as_latest(self, release: Release, *, at: datetime) -> None:
        """Set ``latest`` during an attempt that ``judge_attempt`` has allowed, and whose release is valid."""
        promise(bool(release.numbers), "only a numeric version becomes latest")
        for other in filter(self.is_delivered, self.releases):
            if self.condition_of(other, at=at) != "revoked":
                promise(other.numbers <= release.numbers, "a backport does not become latest")
        self.latest = release.image

    def complete_delivery(self, release: Release) -> None:
        self._delivered.append(release)

    def move_latest_back(self, fallback: Release, image: str, *, at: datetime) -> None:
        """Set ``latest`` to ``image`` during a withdrawal."""
        promise(image == fallback.image, "latest moves back to an approved image")
        promise(self.condition_of(fallback, at=at) == "valid", "latest moves back to a valid release")
        promise(not fallback.is_emergency, "latest never moves back to an unratified emergency")
        promise(fallback in self._delivered, "latest moves back to an approval whose proofs were delivered")
        for other in self._delivered:
            if self.condition_of(other, at=at) == "valid" and not other.is_emergency:
                promise(other.numbers <= fallback.numbers, "latest moves back to the highest version")
        self.latest = image

    def complete_withdrawal(self, release: Release) -> None:
        self._delivered = [other for other in self._delivered if not release.is_same_as(other)]

    def list_revoked_as_latest(self, *, at: datetime) -> list[Release]:
        """Return the approvals of the image that ``latest`` names, if all of them are revoked."""
        releases = [release for release in self.releases if release.image == self.latest]
        if any(self.condition_of(release, at=at) != "revoked" for release in releases):
            return []
        return releases

    def judge_warnings(self, warned: Collection[Release], *, at: datetime) -> None:
        """After the withdrawals, judge the approvals whose records say that ``latest`` may be revoked."""
        revoked = self.list_revoked_as_latest(at=at)
        is_known = any(release in warned for release in revoked)
        promise(is_known or not revoked, "the record says so if latest names a revoked image")
