# SPDX-License-Identifier: Apache-2.0
"""Plays random events directly on the coordinator's state machine, and tells the oracle what people want."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from random import Random
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.statements.notes import DeliveryOutcome, GoAhead
from tests.harness.documents import HOUR, MINUTE, names, need, revoked_keys
from tests.harness.keys import key
from tests.harness.liveness_org import (
    ADMINISTRATORS,
    BUILDS,
    PHONE_USER,
    RULES,
    VERSIONS,
    Organization,
)
from tests.liveness.oracle import Oracle

_LENGTH: Final = 18
_FIRST_SEED_WITH_ALL_EVENTS: Final = 300
"""Lower seeds keep their witnesses and seats, so fewer policy changes interrupt their releases."""
_LENGTH_WITH_ALL_EVENTS: Final = 24
_FIRST_SEED_WITH_OUTAGE: Final = 400
OUTAGE_VERSION: Final = VERSIONS[-1]
"""A history with an outage saves this version for that event, so that nobody has uploaded its files."""
_SEEDS_WITH_IMAGE: Final = range(420, 1000)
"""These histories release a container image. They keep their witnesses and seats, and have no outage."""
_ROLES: Final = ("engineering", "security")


class _NotPossibleError(Exception):
    """The organization has nothing that an event could apply to."""


class History:
    """One random history. Each event returns its description, or raises an error if it is not possible."""

    def __init__(self, seed: int, trace: list[str]) -> None:
        self._random = Random(seed)
        has_image = seed in _SEEDS_WITH_IMAGE
        self._has_all_events = seed >= _FIRST_SEED_WITH_ALL_EVENTS and not has_image
        self.has_outage = seed >= _FIRST_SEED_WITH_OUTAGE and not has_image
        self._versions: list[str] = list(VERSIONS)
        if self.has_outage:
            self._versions.remove(OUTAGE_VERSION)
        self._trace = trace
        self.org = Organization(has_holders=seed % 2 == 1, has_image=has_image)
        self.oracle = Oracle(self.org)
        self.events: list[str] = []
        self._blocked: list[str] = []
        self._first_head = self.org.state.witness_state.head

    def play(self) -> None:
        weights = EVENT_WEIGHTS
        length = _LENGTH
        if self._has_all_events:
            weights = EVENT_WEIGHTS | WITNESS_AND_SEAT_WEIGHTS
            length = _LENGTH_WITH_ALL_EVENTS
            self._play_event(History.give_seat)
        elif self.org.target.is_image:
            weights = EVENT_WEIGHTS | IMAGE_WEIGHTS
            self._deliver_first_image()

        while len(self.events) < length:
            (event,) = self._random.choices(list(weights), list(weights.values()))
            with suppress(QuorumsealError, _NotPossibleError):
                self._play_event(event)

        while self._blocked:
            self._play_event(History.revoke_blocked_key)

    def _deliver_first_image(self) -> None:
        """Start with a delivered release or emergency, because few histories would get as far as a repeat."""
        self._play_event(History.request_release)
        if self._random.random() < 0.5:
            self._play_event(History.escalate)
            self._play_event(History.complete_emergency)
        else:
            self._play_event(History.complete_quorum)
        self.org.cosign_checkpoint()
        self._play_event(History.deliver)

    def _play_event(self, event: Callable[[History], str]) -> None:
        self.org.wait(MINUTE)
        self._trace.append(event(self))
        self.events.append(event.__name__)

        if self._has_all_events:
            self._run_some_witnesses()
        elif self._random.random() < 0.8:
            self.org.cosign_checkpoint()

    def _run_some_witnesses(self) -> None:
        """Leave most laptops closed, so that new witnesses have to wait and changes overlap."""
        for name in sorted(self.org.witnesses):
            if self._random.random() < 0.3:
                self.org.run_witness(name)

    # Requests

    def request_release(self) -> str:
        version = self._pick(self._versions)
        return self._request(Action.RELEASE, version, self.org.build_of(version))

    def request_other_build(self) -> str:
        version = self._pick(version for version in VERSIONS if self.org.ceremonies(version))
        return self._request(Action.RELEASE, version, BUILDS[1])

    def request_from_ci(self) -> str:
        request = self.org.run_job(self._pick(self._versions))
        self.oracle.note_request(request)
        return f"CI opens {_describe(request)}."

    def request_hold(self) -> str:
        return self._request_stop(Action.HOLD)

    def request_revocation(self) -> str:
        return self._request_stop(Action.REVOKE)

    def request_lift(self) -> str:
        version = self._pick(filter(self.org.is_held, VERSIONS))
        holds = self.org.active_holds(version)
        return f"{self._request(Action.RELEASE, version, self.org.build_of(version), holds)} It lifts a hold."

    def escalate(self) -> str:
        regular = self._pick_open(Action.RELEASE)
        emergency = self.org.escalate(regular, self.org.label_of(self._pick(self.org.laptop_users)))
        self.oracle.note_request(emergency)
        return f"{emergency.signer} escalates {_describe(regular)}."

    def _request_stop(self, action: Action) -> str:
        version = self._pick(filter(self.org.find_release, VERSIONS))
        return self._request(action, version, self.org.build_of(version))

    def _request(self, action: Action, version: str, build: str, lifts: frozenset[str] = frozenset()) -> str:
        org = self.org
        name = self._pick(org.laptop_users)
        notes = org.request_notes("It is needed.")
        artifacts = org.artifacts_of(version, build)
        request = org.submit_request(
            org.label_of(name), action, version, artifacts=artifacts, notes=notes, lifts=lifts
        )
        self.oracle.note_request(request)
        return f"{name} requests: {action} {version}, with the {build} build."

    # Decisions

    def approve(self) -> str:
        return self._approve(self._pick_open(*Action), [self._pick(self.org.laptop_users)])

    def approve_by_phone(self) -> str:
        return self._approve(self._pick_open(*Action), [PHONE_USER])

    def complete_quorum(self) -> str:
        people = list(self.org.roles)
        self._random.shuffle(people)
        return self._approve(self._pick_open(*Action), people)

    def complete_emergency(self) -> str:
        description = self._approve(self._pick_open(Action.BREAK_GLASS), self.org.laptop_users[::-1])
        self.org.wait(self.org.settings.veto_window)
        return description

    def complete_hold(self) -> str:
        return self._approve(self._pick_open(Action.HOLD), self.org.laptop_users)

    def go_ahead(self) -> str:
        org = self.org
        release = self._pick(filter(None, map(org.find_release, org.delivered))).request
        name = self._pick(org.laptop_users)
        org.declare(GoAhead, org.label_of(name), request=release.digest, policy=org.state.policy.digest)
        self.oracle.note_go_ahead(release.version)
        return f"{name} asks to deliver {release.version} again."

    def veto(self) -> str:
        version = self._pick(version for version in VERSIONS if self.org.ceremonies(version))
        self.org.veto("bob", version=version)
        self.oracle.note_veto(version)
        return f"bob vetoes {version}."

    def cancel(self) -> str:
        request = self._pick_open(*Action)
        name = request.on_behalf_of or request.signer
        self.org.cancel(request, self.org.label_of(name))
        self.oracle.note_cancellation(request)
        return f"{name} cancels {_describe(request)}."

    def abort_falsely(self) -> str:
        request = self._pick_open(*Action)
        ending = self._pick(["expired", "rejected", "cancelled", "superseded", "void"])
        self.org.force("abort", {"ending": ending}, request)
        return f"The coordinator falsely logs {_describe(request)} as {ending}."

    def _approve(self, request: Request, people: list[str]) -> str:
        approvers = []
        for name in people:
            with suppress(QuorumsealError):
                self.org.approve(request, self.org.label_of(name), self.org.roles[name])
                approvers.append(name)

        if not approvers:
            raise _NotPossibleError
        return f"Approvals of {_describe(request)}: {', '.join(approvers)}."

    # Staff and rules

    def add_member(self) -> str:
        name = self._pick(name for name in ("grace", "heidi") if name not in self.org.labels)
        self.org.labels[name] = name
        self.org.roles[name] = self._pick(_ROLES)
        self._adopt_changes()
        return f"{name} joins {self.org.roles[name]}."

    def remove_member(self) -> str:
        name = self._pick_dispensable_employee()
        if name in self.org.witnesses:
            self._drop_witness(name)
        self.org.seated.discard(name)
        del self.org.roles[name]
        self._adopt_changes()
        self.oracle.note_removal(name)
        return f"{name} leaves."

    def rotate_key(self) -> str:
        name = self._pick_employee()
        self._replace_key(name)
        self._adopt_changes()
        return f"{name} rotates their key."

    def reset_key(self) -> str:
        name = self._pick_dispensable_employee()
        self._revoke_key(name, good_until=self.org.state.witness_state.head)
        return f"{name} gets a new key, and the old key is revoked from now on."

    def block_key(self) -> str:
        name = self._pick_dispensable_employee()
        self.org.block(name, " ".join(ADMINISTRATORS))
        self._blocked.append(name)
        self.oracle.note_distrust(name, key(self.org.label_of(name)).id)
        return f"{name} is blocked."

    def revoke_blocked_key(self) -> str:
        name = self._pick(self._blocked)
        self._blocked.remove(name)
        self._revoke_key(name, good_until=self._first_head)
        return f"{name} gets a new key, and the blocked key is revoked from the beginning."

    def change_quorum(self) -> str:
        action = self._pick(["release", *RULES])
        larger_role = self._pick(_ROLES)
        quorum = tuple(need(role, 2 if role == larger_role else 1) for role in _ROLES)
        self.org.rules[action] = replace(RULES[action], quorum=quorum)
        self._adopt_changes()
        return f"The {action} rule now needs two approvals from {larger_role}."

    def change_requesters(self) -> str:
        action = self._pick(["release", *RULES])
        role = self._pick(_ROLES)
        self.org.rules[action] = replace(RULES[action], requesters=names(role))
        self._adopt_changes()
        return f"The {action} rule now has its first quorum, and allows requests only from {role}."

    def remove_rule(self) -> str:
        action = self._pick(action for action in ("hold", "break-glass") if action in self.org.rules)
        del self.org.rules[action]
        self._adopt_changes()
        return f"The {action} rule is removed."

    def _replace_key(self, name: str) -> None:
        self.org.labels[name] = f"{name}/{len(self.events)}"

    def _revoke_key(self, name: str, *, good_until: str) -> None:
        old_label = self.org.label_of(name)
        self.oracle.note_distrust(name, key(old_label).id)
        self._replace_key(name)
        revoked = revoked_keys(f"{old_label} {old_label}/witness", good_until)
        self._adopt_changes(revoked_keys=self.org.state.policy.revoked_keys + revoked)

    def _adopt_changes(self, **changes: object) -> None:
        try:
            self.org.adopt_changes(**changes)
        except QuorumsealError as error:
            # This event cannot be skipped like others, because it has already changed the staff or the rules.
            raise AssertionError(f"The history's policy was refused: {error.code_and_cause}") from error

    # Witnesses

    def add_witness(self) -> str:
        name = self._pick(name for name in self._unblocked_users() if name not in self.org.witnesses)
        self.org.witnesses.add(name)
        self._adopt_changes()
        return f"{name} becomes a witness."

    def remove_witness(self) -> str:
        name = self._pick(sorted(self.org.witnesses))
        self._drop_witness(name)
        self._adopt_changes()
        return f"{name} stops being a witness, and the threshold is {self.org.witness_threshold}."

    def replace_witness(self) -> str:
        old = self._pick(sorted(self.org.witnesses))
        new = self._pick(name for name in self._unblocked_users() if name not in self.org.witnesses)
        self.org.witnesses.add(new)
        self._drop_witness(old)
        self._adopt_changes()
        return f"{new} replaces {old} as a witness."

    def change_witness_threshold(self) -> str:
        possible = range(1, len(self.org.witnesses) + 1)
        threshold = self._pick(number for number in possible if number != self.org.witness_threshold)
        self.org.witness_threshold = threshold
        self._adopt_changes()
        return f"The log now needs {threshold} of the witnesses {sorted(self.org.witnesses)}."

    def _drop_witness(self, name: str) -> None:
        if self.org.witnesses == {name}:
            raise _NotPossibleError
        self.org.witnesses.remove(name)
        self.org.witness_threshold = min(self.org.witness_threshold, len(self.org.witnesses))

    # Seats of protected roles

    def give_seat(self) -> str:
        name = self._pick(name for name in self._unblocked_users() if name not in self.org.seated)
        self.org.seated.add(name)
        self._adopt_changes()
        return f"{name} gets a seat for {self.org.roles[name]}."

    def move_seat(self) -> str:
        old = self._pick(sorted(self.org.seated))
        new = self._pick(name for name in self._unblocked_colleagues(old) if name not in self.org.seated)
        self.org.seated.remove(old)
        self.org.seated.add(new)
        self._adopt_changes()
        return f"{new} takes over {old}'s seat for {self.org.roles[old]}."

    def lose_seat(self) -> str:
        name = self._pick(filter(self._is_dispensable, sorted(self.org.seated)))
        self.org.seated.remove(name)
        self._adopt_changes()
        return f"{name} loses their seat for {self.org.roles[name]}."

    def end_protection(self) -> str:
        role = self._pick(self.org.seats)
        self.org.seated -= self.org.seats[role]
        self._adopt_changes()
        return f"The {role} role is no longer protected."

    def _is_dispensable(self, name: str) -> bool:
        """Losing the last administrator of a protected role locks the policy, which is by design."""
        if name not in self.org.seated:
            return True
        return any(colleague in self.org.seated for colleague in self._unblocked_colleagues(name))

    # Time and machines

    def wait_hours(self) -> str:
        self.org.wait(3 * HOUR)
        return "Three hours pass."

    def expire(self) -> str:
        request = self._pick_open(*Action)
        self.org.wait(self.org.ceremony_state_of(request).deadline - self.org.now + HOUR)
        return f"Time passes until an hour after the deadline of {_describe(request)}."

    def sign(self) -> str:
        if not self.org.list_unsigned():
            raise _NotPossibleError
        self.org.sign_releases()
        return f"The release key is online, and has now signed {sorted(self.org.signed)}."

    def accept_policy(self) -> str:
        holder = self._pick(self.org.holders)
        self.org.accept_policy(holder)
        return f"{holder} accepts the policy."

    def deliver(self) -> str:
        return self._attempt_deliveries(DeliveryOutcome.DELIVERED)

    def refuse_delivery(self) -> str:
        return self._attempt_deliveries(DeliveryOutcome.REFUSED)

    def _attempt_deliveries(self, outcome: DeliveryOutcome) -> str:
        if self.org.target.is_image:
            self.org.sign_releases()
        versions = self.org.deliver_releases(outcome)
        if not versions:
            raise _NotPossibleError
        self.oracle.check_deliveries(versions)
        return f"The publisher reports {versions} as {outcome}."

    # Random choices

    def _pick[T](self, items: Iterable[T]) -> T:
        choices = list(items)
        if not choices:
            raise _NotPossibleError
        return self._random.choice(choices)

    def _pick_open(self, *actions: Action) -> Request:
        requests = [ceremony.request for ceremony in self.org.state.open_ceremonies.values()]
        requests.sort(key=lambda request: request.signed_at)
        return self._pick(request for request in requests if request.action in actions)

    def _pick_employee(self) -> str:
        return self._pick(name for name in self._unblocked_users() if name not in ADMINISTRATORS)

    def _pick_dispensable_employee(self) -> str:
        name = self._pick_employee()
        if not self._is_dispensable(name):
            raise _NotPossibleError
        return name

    def _unblocked_users(self) -> list[str]:
        return [name for name in self.org.laptop_users if name not in self._blocked]

    def _unblocked_colleagues(self, name: str) -> list[str]:
        roles = self.org.roles
        return [other for other in self._unblocked_users() if other != name and roles[other] == roles[name]]


def _describe(request: Request) -> str:
    return f"{request.signer}'s {request.action} of {request.version}"


EVENT_WEIGHTS: Final[dict[Callable[[History], str], int]] = {
    History.request_release: 12,
    History.request_other_build: 3,
    History.request_from_ci: 5,
    History.request_hold: 7,
    History.request_revocation: 5,
    History.escalate: 9,
    History.approve: 6,
    History.approve_by_phone: 8,
    History.complete_quorum: 18,
    History.complete_emergency: 12,
    History.veto: 3,
    History.cancel: 3,
    History.abort_falsely: 4,
    History.add_member: 1,
    History.remove_member: 3,
    History.rotate_key: 2,
    History.reset_key: 1,
    History.block_key: 1,
    History.revoke_blocked_key: 4,
    History.change_quorum: 3,
    History.change_requesters: 1,
    History.remove_rule: 1,
    History.wait_hours: 1,
    History.expire: 3,
    History.sign: 3,
    History.accept_policy: 1,
    History.deliver: 6,
    History.refuse_delivery: 2,
}
"""How often each event is tried. Events that are rarely possible have greater weights."""

WITNESS_AND_SEAT_WEIGHTS: Final[dict[Callable[[History], str], int]] = {
    History.add_witness: 4,
    History.remove_witness: 2,
    History.replace_witness: 4,
    History.change_witness_threshold: 4,
    History.give_seat: 3,
    History.move_seat: 2,
    History.lose_seat: 4,
    History.end_protection: 1,
}

IMAGE_WEIGHTS: Final[dict[Callable[[History], str], int]] = {
    History.complete_hold: 30,
    History.request_lift: 30,
    History.go_ahead: 6,
    History.refuse_delivery: 8,
}
