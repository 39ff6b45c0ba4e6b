# SPDX-License-Identifier: Apache-2.0
"""Outlets that publish something for each release that stands, and withdraw it once it does not (D5).

Stock tools know no revocation.  So nothing is made for a break-glass, and one rule ends all that was made.
"""

import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import TypeAlias

from quorumseal.addon_api.delivery_state import (
    AGENDA,
    DeliveryCursor,
    DeliveryRecord,
    find_delivered,
    keep_delivered,
)
from quorumseal.addon_api.host import reporting
from quorumseal.addon_api.log_subscribers import MAX_PAUSE_SECONDS, WAIT_SECONDS, SubscriberHost
from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.rules import index_keys
from quorumseal.rules.ceremony_state import CeremonyState, labelled_cases, load_case
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.policies import LoggedPolicy
from quorumseal.rules.publication import witnessed_since
from quorumseal.rules.state import LogState
from quorumseal.rules.validity import Validity, standing_of

Edition: TypeAlias = Callable[[LogState, CeremonyState], str]
"""What a delivery depends on beside its release, such as a key.  If that changes, it is made anew."""


def publish_beside(
    host: SubscriberHost,
    add_on: str,
    make: Callable[[CeremonyState], Mapping[str, bytes]],
    stop: threading.Event,
    *,
    edition: Edition = lambda *_: "",
) -> None:
    """Keep the directory ``PRODUCT@VERSION.ADD_ON`` beside the bundle of each release that stands."""
    ReleaseExporter(
        host,
        add_on,
        publish=lambda ceremony_state: host.put_beside(add_on, ceremony_state.release, make(ceremony_state)),
        withdraw=lambda ceremony_state: host.put_beside(add_on, ceremony_state.release, {}),
        edition=edition,
    ).follow(stop)


class ReleaseExporter:
    """Calls ``publish`` and ``withdraw`` until they return; after a crash, perhaps twice."""

    def __init__(
        self,
        host: SubscriberHost,
        add_on: str,
        *,
        publish: Callable[[CeremonyState], None],
        withdraw: Callable[[CeremonyState], None],
        edition: Edition = lambda *_: "",
    ) -> None:
        self._host, self._add_on = host, add_on
        self._publish, self._withdraw, self._edition = publish, withdraw, edition
        self._put_off: dict[str, tuple[float, float]] = {}
        """By release: when to try again, and after which pause.  One that fails holds up no other."""

    def follow(self, stop: threading.Event) -> None:
        self._host.expect(self._add_on)
        while not stop.is_set():
            with reporting(self._host, self._add_on):
                self.work(stop, wait_seconds=WAIT_SECONDS)
                continue
            stop.wait(WAIT_SECONDS)

    def work(self, stop: threading.Event, *, wait_seconds: float = 0) -> None:
        """Note what is new in the log, and deliver what is due."""
        kept = self._host.get_value(self._add_on, AGENDA)
        cursor = DeliveryCursor() if kept is None else read_file(kept, DeliveryCursor)
        if self._host.entries(cursor.position, wait_seconds=wait_seconds):
            with self._host.log() as (state, history):
                touched = [
                    ceremony_state.release
                    for ceremony_state in touched_since(cursor.position, state, history)
                ]
            for release in touched:
                self._put_off.pop(release, None)
            cursor = DeliveryCursor(
                position=state.size, due=tuple(dict.fromkeys([*touched[::-1], *cursor.due]))
            )
        elif not self._host.is_serving:
            return
        ends_at = time.monotonic() + WAIT_SECONDS  # what has just been revoked must not wait for a backlog
        settled = set()
        for release in sorted(cursor.due, key=lambda each: self._put_off.get(each, (0.0,))[0]):
            if stop.is_set() or time.monotonic() > ends_at:
                break
            if self._try(release):
                settled.add(release)
        cursor = replace(cursor, due=tuple(each for each in cursor.due if each not in settled))
        if (written := write_file(cursor)) != kept:
            self._host.put_value(self._add_on, AGENDA, written)

    def _try(self, release: str) -> bool:
        due, pause = self._put_off.get(release, (0, WAIT_SECONDS))
        if time.monotonic() < due:
            return False
        with reporting(self._host, self._add_on, release):
            if self._settle(release):
                self._put_off.pop(release, None)
                return True
        self._put_off[release] = time.monotonic() + pause, min(2 * pause, MAX_PAUSE_SECONDS)
        return False

    def _settle(self, release: str) -> bool:
        """Return False if a hold runs, which ends without an entry."""
        had = find_delivered(self._host.recall, self._add_on, release)
        with self._host.log() as (state, history):
            cases = labelled_cases(history, index_keys.released(*release.split("@", 1)))
            conditions = {
                standing_of(ceremony_state, state, history, at=self._host.now()).condition: ceremony_state
                for ceremony_state in cases
                if ceremony_state.release == release
            }
            earlier = None if had is None else load_case(history, had.request)
        ceremony_state = conditions.get(Validity.GOOD)
        wanted = (
            DeliveryRecord(
                request=ceremony_state.request.digest, edition=self._edition(state, ceremony_state)
            )
            if ceremony_state
            else None
        )
        if had is not None and earlier is not None and replace(had, is_done=False) != wanted:
            keep_delivered(self._host.put_value, self._add_on, release, replace(had, is_done=False))
            self._withdraw(earlier)
            keep_delivered(self._host.put_value, self._add_on, release, had := None)
        if ceremony_state is not None and wanted is not None and not (had and had.is_done):
            keep_delivered(
                self._host.put_value, self._add_on, release, wanted
            )  # half of it is withdrawn, too
            self._publish(ceremony_state)
            keep_delivered(self._host.put_value, self._add_on, release, replace(wanted, is_done=True))
        return Validity.HELD not in conditions


def touched_since(position: int, state: LogState, history: LogHistory) -> Iterator[CeremonyState]:
    """Yield the releases whose standing the entries from a position on may have changed."""
    yield from (
        ceremony_state
        for ceremony_state in witnessed_since(history, position)
        if ceremony_state.request.action.releases
    )
    most = max(state.size - position, 1)
    stops = (
        stored
        for stored in history.find(index_keys.revocations(), newest=most)
        if stored.position >= position
    )
    products = {load_case(history, stored.entry.ceremony or "").request.product for stored in stops}
    for product in products:  # a revocation reaches its bytes under any version (V6)
        yield from labelled_cases(history, index_keys.released(product))
    for before in history.find(index_keys.POLICIES, newest=1, before=position):
        old, new = LoggedPolicy.of(before.position, before.entry).policy, state.policy
        has_other_keys = (old.revoked_keys, old.release_keys) != (new.revoked_keys, new.release_keys)
        if has_other_keys or old.log.origin != new.log.origin:
            cases = labelled_cases(history, index_keys.COMMITS)
            yield from (ceremony_state for ceremony_state in cases if ceremony_state.request.action.releases)
