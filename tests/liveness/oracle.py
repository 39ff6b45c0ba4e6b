# SPDX-License-Identifier: Apache-2.0
"""Says what must be finished, without using the product's definition of work or duties.

The product derives work from the log. The oracle is instead told what people want while they act, and ignores
how their requests ended. It relies on the product only to say what is approved, valid, or admissible.
"""

from collections.abc import Callable, Iterator
from datetime import datetime
from enum import StrEnum
from typing import Final, NamedTuple

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.rules.admission import check_admissible
from quorumseal.rules.release_validity import Validity
from quorumseal.statements.notes import Report, RequestNotes, request_notes, require_readable
from tests.harness.agents import code_of
from tests.harness.documents import DAY
from tests.harness.liveness_org import VERSIONS, Organization

_FOLLOW_UP_TIME: Final = 7 * DAY
_ACHIEVED_BY: Final = {
    Action.RELEASE: (Action.RELEASE, Action.REVOKE),
    Action.BREAK_GLASS: (Action.BREAK_GLASS, Action.RELEASE),
    Action.HOLD: (Action.HOLD, Action.REVOKE),
    Action.REVOKE: (Action.REVOKE,),
}


class Need(StrEnum):
    """What a version can lack. The first four values are the actions of requests."""

    RELEASE = "release"
    EMERGENCY = "break-glass"
    HOLD = "hold"
    REVOCATION = "revoke"
    STOP = "stop after a veto"
    RATIFICATION = "ratification"
    VALIDITY = "valid approval"
    SIGNATURE = "signature"
    DELIVERY = "delivery"
    BUNDLE = "permanent bundle"
    REPORT = "report"


class Goal(NamedTuple):
    """Something that must be finished."""

    version: str
    need: Need

    def __str__(self) -> str:
        return f"the {self.need} of {self.version}"


class Oracle:
    """Remembers what people want, and compares it with what has been achieved."""

    def __init__(self, org: Organization) -> None:
        self._org = org
        self._wishes: list[Request] = []
        self._vetoed: set[str] = set()
        """The digests of the approved releases whose version was vetoed afterward."""
        self._vetoed_files: set[tuple[Subject, ...]] = set()
        """The files that were requested before a veto. Even their author has to bring them again."""
        self._called_off: set[str] = set()
        """The digests of the regular requests that were canceled, or that may be a thief's."""
        self._go_ahead_times: dict[str, datetime] = {}

    def note_request(self, request: Request) -> None:
        self._forget(lambda wish: _purpose(wish) == _purpose(request))
        self._wishes.append(request)

    def note_cancellation(self, request: Request) -> None:
        self._forget(lambda wish: _purpose(wish) == _purpose(request))
        self._call_off(
            lambda other: _purpose(other) == _purpose(request) and other.artifacts == request.artifacts
        )

    def note_veto(self, version: str) -> None:
        self._forget(lambda wish: wish.version == version and wish.action.releases)
        self._vetoed_files |= {ceremony.request.artifacts for ceremony in self._org.ceremonies(version)}
        if release := self._org.find_release(version):
            self._vetoed.add(release.request.digest)

    def note_go_ahead(self, version: str) -> None:
        self._go_ahead_times[version] = self._org.now

    def note_distrust(self, name: str, key_id: str) -> None:
        """Forget what was requested while a member had a key that is now blocked or revoked."""

        def may_be_from_thief(wish: Request) -> bool:
            keys_then = {key.id for key in self._org.ceremony_state_of(wish).policy.keys}
            return name in wish.requesters and key_id in keys_then

        self._forget(may_be_from_thief)
        self._call_off(may_be_from_thief)

    def note_removal(self, name: str) -> None:
        self._forget(lambda wish: wish.signer == name and wish.action is not Action.RELEASE)

    def unfinished(self) -> set[Goal]:
        """Return what is still wanted, apart from what has to wait for the end of a hold."""
        goals = set()
        for wish in self._open_wishes():
            lifts_all_holds = self._org.active_holds(wish.version) <= wish.lifts
            is_blocked = self._org.is_held(wish.version) and not lifts_all_holds
            if not (is_blocked and wish.action.releases):
                goals.add(Goal(wish.version, Need(wish.action)))

        for version in VERSIONS:
            goals |= {Goal(version, need) for need in self._needs_after_approval(version)}
        return goals

    def repeatable(self, action: Action) -> Iterator[Request]:
        """Yield wishes for unapproved files without an open request, if their signers may repeat them."""
        org = self._org
        open_requests = (ceremony.request for ceremony in org.state.open_ceremonies.values())
        requested = {request.artifacts for request in open_requests if request.action is action}
        for wish in self._open_wishes():
            if wish.action is not action or wish.artifacts in requested or org.find_release(wish.version):
                continue
            if wish.signer in org.laptop_users and self._may_repeat(wish):
                yield wish

    def declarers(self, version: str) -> set[str]:
        """Return the people who still want an emergency release of a version."""
        emergencies = (wish for wish in self._open_wishes() if wish.action is Action.BREAK_GLASS)
        return {wish.signer for wish in emergencies if wish.version == version}

    def has_rival(self, wish: Request) -> bool:
        """Return whether an open request would release other files as the same version."""
        requests = (ceremony.request for ceremony in self._org.state.open_ceremonies.values())
        releases = (request for request in requests if request.action.releases)
        return any(other.version == wish.version and other.artifacts != wish.artifacts for other in releases)

    def is_being_stopped(self, version: str) -> bool:
        return any(wish.version == version and not wish.action.releases for wish in self._open_wishes())

    def check_deliveries(self, versions: list[str]) -> None:
        for version in versions:
            is_stopped = self.is_being_stopped(version) or self._is_stopped(version)
            assert not is_stopped, f"Lost pause: {version} was delivered despite a stop."

    def _is_stopped(self, version: str) -> bool:
        org = self._org
        approved = [commit.request for commit in org.commits(version)]
        is_revoked = any(request.action is Action.REVOKE for request in approved)
        newest = [request for request in approved if request.action.releases][-1]
        return is_revoked or org.is_held(version) or newest.digest in self._vetoed

    def _forget(self, is_ended: Callable[[Request], bool]) -> None:
        self._wishes = [wish for wish in self._wishes if not is_ended(wish)]

    def _call_off(self, is_withdrawn: Callable[[Request], bool]) -> None:
        """End the emergencies that escalate any of the withdrawn requests."""
        for version in VERSIONS:
            requests = (ceremony.request for ceremony in self._org.ceremonies(version))
            self._called_off |= {request.digest for request in requests if is_withdrawn(request)}
        self._forget(self._is_called_off)

    def _may_repeat(self, wish: Request) -> bool:
        if wish.artifacts in self._vetoed_files:
            return False

        org = self._org
        key = org.ceremony_state_of(wish).ceremony.request_key
        notes = RequestNotes(deadline=org.now + DAY).to_json()
        draft = org.draft(wish.signer, wish.action, wish.version, artifacts=wish.artifacts, notes=notes)
        return code_of(lambda: check_admissible(draft, key, org.state, org.store, at=org.now)) is None

    def _open_wishes(self) -> Iterator[Request]:
        for wish in self._wishes:
            deadline = require_readable(request_notes(wish)).deadline
            if self._org.now < deadline and not self._is_settled(wish):
                yield wish

    def _is_settled(self, wish: Request) -> bool:
        """Return whether a quorum has since done what was asked, or has given the version other files."""
        requested_at = self._org.ceremony_state_of(wish).chain[0].position
        return any(
            commit.request.action in _ACHIEVED_BY[wish.action] or commit.request.artifacts != wish.artifacts
            for commit in self._org.commits(wish.version)
            if commit.chain[-1].position > requested_at
        )

    def _needs_after_approval(self, version: str) -> Iterator[Need]:
        org = self._org
        for commit in org.commits(version):
            if commit.request.action is Action.BREAK_GLASS and not commit.declarations(Report):
                yield Need.REPORT

        release = org.find_release(version)
        validity = org.validity(version)
        if release is None or validity is Validity.REVOKED:
            return
        if org.is_held(version):
            return

        if release.request.digest in self._vetoed:
            if validity in (Validity.GOOD, Validity.PROVISIONAL, Validity.AWAITS_WITNESS):
                yield Need.STOP
        elif self._awaits_possible_stop(version):
            return
        elif release.request.action is Action.BREAK_GLASS:
            yield from self._needs_of_emergency(release.request)
        elif validity is Validity.GOOD:
            yield from self._needs_of_valid_release(release.request)
        else:
            yield Need.VALIDITY

    def _awaits_possible_stop(self, version: str) -> bool:
        """A stop whose rule the administrators have removed still pauses deliveries, but nothing else."""
        stops = (wish for wish in self._open_wishes() if not wish.action.releases)
        return any(stop.version == version and stop.action in self._org.rules for stop in stops)

    def _needs_of_emergency(self, emergency: Request) -> Iterator[Need]:
        if self._is_called_off(emergency) or not self._is_recent_emergency(emergency):
            return

        yield Need.RATIFICATION
        is_valid = self._org.validity(emergency.version) is Validity.PROVISIONAL
        if is_valid and self._needs_delivery(emergency):
            yield Need.DELIVERY

    def _needs_of_valid_release(self, release: Request) -> Iterator[Need]:
        version = release.version
        if version not in self._org.signed:
            yield Need.SIGNATURE

        if self._needs_delivery(release):
            yield Need.DELIVERY
        elif self._is_recent_emergency(self._org.delivered[version]):
            yield Need.BUNDLE

    def _needs_delivery(self, release: Request) -> bool:
        """An image must have the bundle of its newest approval, and be delivered after each go-ahead."""
        org = self._org
        version = release.version
        if version not in org.delivered:
            return True
        if not org.target.is_image:
            return False

        asked_at = self._go_ahead_times.get(version)
        is_asked_again = asked_at is not None and org.delivered_at[version] < asked_at
        return is_asked_again or org.delivered[version] != release

    def _is_called_off(self, request: Request) -> bool:
        return require_readable(request_notes(request)).escalates in self._called_off

    def _is_recent_emergency(self, request: Request) -> bool:
        until = self._org.ceremony_state_of(request).ceremony.until
        return until is not None and self._org.now < until + _FOLLOW_UP_TIME


def _purpose(request: Request) -> object:
    return request.requesters, request.action, request.version
