# SPDX-License-Identifier: Apache-2.0
"""Simulates the releases of a container image, and a publisher that does whatever the delivery rules say.

The coordinator is honest, the policy never changes, and every withdrawal succeeds. The publisher is often
offline, so that stops and time limits overtake the deliveries that were due.
"""

from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.rules.delivery import (
    Delivery,
    deliveries_of,
    find_fallback,
    find_image_at,
    is_latest,
    may_keep_latest,
)
from quorumseal.statements.image_file_split import digest_text
from quorumseal.statements.notes import DeliveryOutcome, GoAhead, Receipt
from tests.harness.clean_audit import check_audit_is_clean
from tests.harness.documents import DAY, HOUR, MINUTE
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.liveness_org import IMAGE_TARGET, image_of
from tests.harness.publishers import with_targets
from tests.simulation.oracle.image_target import DURATION, MAX_REQUEST_AGE, ImageTarget, Release, Stop
from tests.simulation.scenario import RandomScenario

_VERSIONS: Final = ("1.9", "1.9.1", "1.10", "2.0", "3.0-rc1")
_LENGTH: Final = 20


def play(story: RandomScenario) -> None:
    """Play one history, and have the model judge everything that the publisher does."""
    simulation = _Simulation(story)
    simulation.release()
    for event in story.choices(list(_WEIGHTS), list(_WEIGHTS.values()), k=_LENGTH):
        if story.chance(0.7):
            simulation.run_publisher()

        # People also try what the rules forbid, which the coordinator refuses.
        with suppress(QuorumsealError):
            event(simulation)
    simulation.run_publisher()
    simulation.audit_log()


class _Simulation:
    """Makes each event happen in a real log, and tells the model about it."""

    def __init__(self, story: RandomScenario) -> None:
        self._story = story
        self._org = InMemoryOrg(
            **with_targets(IMAGE_TARGET, break_glass_per_quarter=_LENGTH, report_within=365 * DAY)
        )
        self._model = ImageTarget()
        self._requests: dict[Release, Request] = {}
        self._builds: dict[str, str] = {}
        """The name of each image in the story, by its digest."""

    def audit_log(self) -> None:
        check_audit_is_clean(self._org.export(), at=self._org.now)

    # People

    def release(self) -> None:
        self._approve_release("release", self._story.choice(_VERSIONS), self._build())

    def declare_emergency(self) -> None:
        self._approve_release("break-glass", self._story.choice(_VERSIONS), self._build())

    def ratify(self) -> None:
        if emergencies := [release for release in self._model.releases if release.is_emergency]:
            emergency = self._story.choice(emergencies)
            self._approve_release("release", emergency.version, emergency.image)
            self._story.reach("a ratification")

    def lift(self) -> None:
        """Release a stopped image again, usually as the same version."""
        if self._model.stops:
            stop = self._story.choice(self._model.stops)
            version = stop.version if self._story.chance(0.7) else self._story.choice(_VERSIONS)
            self._approve_release("release", version, stop.image)
            self._story.reach("a lifted hold" if stop.until else "a lifted revocation")

    def hold(self) -> None:
        self._approve_stop("hold")

    def revoke(self) -> None:
        self._approve_stop("revoke")

    def go_ahead(self) -> None:
        self._sign_go_ahead(self._story.choice(self._model.releases))

    def go_ahead_at_last_minute(self) -> None:
        """Sign a go-ahead that is still recent when the release becomes too old."""
        release = self._model.releases[-1]
        remaining = release.requested_at + MAX_REQUEST_AGE - self._org.now
        if remaining > MINUTE:
            self._wait(remaining - MINUTE)
            self._sign_go_ahead(release)
            self._wait(2 * MINUTE)
            self._story.reach("a go-ahead outlasts the 30 days")

    def wait(self) -> None:
        self._wait(self._story.choice([10 * MINUTE, 2 * HOUR + MINUTE, 2 * DAY, DURATION]))

    def _build(self) -> str:
        name = f"image-{len(self._builds) + 1}"
        digest = digest_text(image_of(name))
        self._builds[digest] = name
        return digest

    def _approve_release(self, action: str, version: str, image: str) -> None:
        """Approve a release that lifts all stops of its version and its image."""
        lifts = frozenset(stop.commit for stop in self._model.stops_of(version, image, at=self._org.now))
        request = self._approve(action, version, image, lifts)
        release = Release(
            version=version,
            image=image,
            is_emergency=action == "break-glass",
            lifts=lifts,
            requested_at=request.signed_at,
            signed_at=request.signed_at,
        )
        self._model.releases.append(release)
        self._requests[release] = request

    def _approve_stop(self, action: str) -> None:
        releases = self._model.releases
        tagged = [release for release in releases if release.image == self._model.latest]
        release = self._story.choice(tagged if tagged and self._story.chance(0.5) else releases)

        request = self._approve(action, release.version, release.image, frozenset())
        commit = self._org.ceremony_state_of(request).chain[-1].entry.digest
        until = request.signed_at + DURATION if action == "hold" else None
        self._model.stops.append(Stop(commit, release.version, release.image, until))

    def _approve(self, action: str, version: str, image: str, lifts: frozenset[str]) -> Request:
        name = self._builds[image]
        request = self._org.release(version, action, artifacts=(image_of(name),), lifts=lifts)
        remark = ", with a lift" if lifts else ""
        self._tell(f"approved: {action} {version} with {name}{remark}")
        return request

    def _sign_go_ahead(self, release: Release) -> None:
        org = self._org
        org.wait(timedelta(seconds=1))
        org.declare(GoAhead, "alice", request=self._requests[release].digest, policy=org.state.policy.digest)
        release.signed_at = org.now
        self._tell(f"a go-ahead for {self._describe(release)}")

    def _wait(self, time: timedelta) -> None:
        self._org.wait(time)
        self._tell(f"{time} has passed")

    # The publisher

    def run_publisher(self) -> None:
        """Make every attempt that is due, with the withdrawals first as in the real publisher."""
        due = self._list_due()
        withdrawals = [release for release, delivery in due if delivery.is_revoked]
        attempts = [release for release, delivery in due if not delivery.is_revoked]
        for release in attempts:
            self._tell(f"an attempt is due for {self._describe(release)}")
            self._model.judge_attempt(release, at=self._org.now)

        for release in withdrawals:
            self._withdraw(release)
        for release in attempts:
            self._deliver(release)
        self._check_warnings()

    def _list_due(self) -> list[tuple[Release, Delivery]]:
        org = self._org
        due = []
        for release, request in self._requests.items():
            delivery = self._delivery_of(release)
            if delivery.request != request.digest:
                continue

            if delivery.due is not None and delivery.due <= org.now:
                due.append((release, delivery))
            elif delivery.reason and self._model.is_delivered(release):
                self._story.reach(f"a repeat is stopped: {delivery.reason}")
        return due

    def _deliver(self, release: Release) -> None:
        org = self._org
        model = self._model
        self._send_receipt(release, DeliveryOutcome.STARTED)

        # An attempt can also fail after it has set the tag.
        succeeds = self._story.chance(0.8)
        reaches_tag = succeeds or self._story.chance(0.3)
        # As in the real publisher, the repeat of an emergency leaves the tag alone.
        if reaches_tag and not (release.is_emergency and model.is_delivered(release)):
            if is_latest(self._requests[release], IMAGE_TARGET, org.state, org.store, at=org.now):
                self._tell(f"latest names {self._builds[release.image]}")
                model.tag_as_latest(release, at=org.now)
            else:
                self._story.reach("a backport" if release.numbers else "a version that is not numeric")

        if succeeds:
            self._story.reach("a repeat" if model.is_delivered(release) else "a first delivery")
            model.complete_delivery(release)
            self._send_receipt(release, DeliveryOutcome.DELIVERED)
        else:
            self._story.reach("a failed attempt")
            self._send_receipt(release, DeliveryOutcome.FAILED)

    def _withdraw(self, release: Release) -> None:
        org = self._org
        fallback = find_fallback(IMAGE_TARGET, org.state, org.store, at=org.now)
        image = find_image_at(IMAGE_TARGET, fallback) if fallback else None
        if fallback and image and self._model.latest == release.image:
            (approval,) = (other for other, asked in self._requests.items() if asked == fallback.request)
            self._tell(f"latest moves back to {self._describe(approval)}")
            self._story.reach("latest moves back")
            self._model.move_latest_back(approval, image, at=org.now)

        self._model.complete_withdrawal(release)
        self._send_receipt(release, DeliveryOutcome.WITHDRAWN)

    def _check_warnings(self) -> None:
        revoked = self._model.list_revoked_as_latest(at=self._org.now)
        if revoked:
            self._story.reach("latest keeps a revoked image")
        self._model.judge_warnings(list(filter(self._has_warning, revoked)), at=self._org.now)

    def _has_warning(self, release: Release) -> bool:
        org = self._org
        if not self._model.is_replaced(release):
            return any(delivery.may_keep_latest for delivery in org.record(release.version).deliveries)

        # This is a known limit. A record shows only one image of its version, so people may not see the
        # warning about a replaced image, and only the rule behind that warning can be checked.
        return may_keep_latest(self._requests[release], self._delivery_of(release), org.state, org.store)

    def _delivery_of(self, release: Release) -> Delivery:
        org = self._org
        ceremony = org.ceremony_state_of(self._requests[release])
        (delivery,) = deliveries_of(ceremony, org.state, org.store, at=org.now)
        return delivery

    def _send_receipt(self, release: Release, outcome: DeliveryOutcome) -> None:
        self._org.wait(timedelta(seconds=1))
        request = self._requests[release].digest
        self._org.declare(Receipt, "pub", request=request, target=IMAGE_TARGET.name, outcome=outcome)
        self._tell(f"the publisher reports {self._describe(release)} as {outcome}")

    def _describe(self, release: Release) -> str:
        return f"the {self._requests[release].action} of {release.version} with {self._builds[release.image]}"

    def _tell(self, line: str) -> None:
        self._story.tell(f"{self._org.now:%m-%d %H:%M:%S} {line}")


_WEIGHTS: Final[dict[Callable[[_Simulation], None], int]] = {
    _Simulation.release: 6,
    _Simulation.declare_emergency: 4,
    _Simulation.ratify: 2,
    _Simulation.lift: 3,
    _Simulation.hold: 3,
    _Simulation.revoke: 4,
    _Simulation.go_ahead: 5,
    _Simulation.go_ahead_at_last_minute: 1,
    _Simulation.wait: 4,
}
