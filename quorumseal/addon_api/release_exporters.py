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
        publish=lambda case: host.put_beside(add_on, case.release, make(case)),
        withdraw=lambda case: host.put_beside(add_on, case.release, {}),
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
        kept = self._host.recall(self._add_on, AGENDA)
        agenda = DeliveryCursor() if kept is None else read_file(kept, DeliveryCursor)
        if self._host.entries(agenda.position, wait_seconds=wait_seconds):
            with self._host.log() as (state, history):
                touched = [each.release for each in touched_since(agenda.position, state, history)]
            for release in touched:
                self._put_off.pop(release, None)
            agenda = DeliveryCursor(
                position=state.size, due=tuple(dict.fromkeys([*touched[::-1], *agenda.due]))
            )
        elif not self._host.is_serving:
            return
        ends_at = time.monotonic() + WAIT_SECONDS  # what has just been revoked must not wait for a backlog
        settled = set()
        for release in sorted(agenda.due, key=lambda each: self._put_off.get(each, (0.0,))[0]):
            if stop.is_set() or time.monotonic() > ends_at:
                break
            if self._try(release):
                settled.add(release)
        agenda = replace(agenda, due=tuple(each for each in agenda.due if each not in settled))
        if (written := write_file(agenda)) != kept:
            self._host.remember(self._add_on, AGENDA, written)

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
                standing_of(each, state, history, at=self._host.now()).condition: each
                for each in cases
                if each.release == release
            }
            earlier = None if had is None else load_case(history, had.request)
        case = conditions.get(Validity.GOOD)
        wanted = (
            DeliveryRecord(request=case.request.digest, edition=self._edition(state, case)) if case else None
        )
        if had is not None and earlier is not None and replace(had, is_done=False) != wanted:
            keep_delivered(self._host.remember, self._add_on, release, replace(had, is_done=False))
            self._withdraw(earlier)
            keep_delivered(self._host.remember, self._add_on, release, had := None)
        if case is not None and wanted is not None and not (had and had.is_done):
            keep_delivered(self._host.remember, self._add_on, release, wanted)  # half of it is withdrawn, too
            self._publish(case)
            keep_delivered(self._host.remember, self._add_on, release, replace(wanted, is_done=True))
        return Validity.HELD not in conditions


def touched_since(position: int, state: LogState, history: LogHistory) -> Iterator[CeremonyState]:
    """Yield the releases whose standing the entries from a position on may have changed."""
    yield from (each for each in witnessed_since(history, position) if each.request.action.releases)
    most = max(state.size - position, 1)
    stops = (
        each for each in history.find(index_keys.revocations(), newest=most) if each.position >= position
    )
    products = {load_case(history, each.entry.ceremony or "").request.product for each in stops}
    for product in products:  # a revocation reaches its bytes under any version (V6)
        yield from labelled_cases(history, index_keys.released(product))
    for before in history.find(index_keys.POLICIES, newest=1, before=position):
        old, new = LoggedPolicy.of(before.position, before.entry).policy, state.policy
        has_other_keys = (old.revoked_keys, old.release_keys) != (new.revoked_keys, new.release_keys)
        if has_other_keys or old.log.origin != new.log.origin:
            cases = labelled_cases(history, index_keys.COMMITS)
            yield from (each for each in cases if each.request.action.releases)
