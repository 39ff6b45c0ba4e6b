# SPDX-License-Identifier: Apache-2.0
"""Chooses the deliveries and withdrawals that a publisher's ``agent run`` makes, and runs them in threads.

``quorumseal.rules.delivery`` decides what is due, and ``delivery_attempt`` does it. Each target has one
worker, which makes one attempt at a time, so a registry that hangs delays no other target. After a restart,
the receipts in the log and in the agent's outbox say what is left to do.

A worker repeats two things until they have a result: the check of a submitted upload, and a withdrawal. The
delay between repeats doubles up to a limit. A repeat runs only while nothing else is due, and is stopped when
something else becomes due, so it delays no other release.
"""

import time
from collections.abc import Callable
from datetime import datetime, timedelta
from threading import Event, Thread
from typing import Final, NamedTuple

from quorumseal.errors import QuorumsealError
from quorumseal.platforms.support import check_unix
from quorumseal.record.awaited_holders import WAITING
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import approved_request, load_ceremony
from quorumseal.replay.log_state import revocations_of
from quorumseal.replay.log_store import find_backward
from quorumseal.replay.receipts import MAX_REQUEST_AGE
from quorumseal.rules.delivery import (
    NOT_YET_SERVED,
    RETRY_DELAY,
    Delivery,
    DeliveryReason,
    DeliveryState,
    deliveries_of,
)
from quorumseal.rules.release_validity import applicable_revocations
from quorumseal.statements.notes import Receipt, Unreadable
from quorumseal.statements.policy_settings import Target
from quorumseal.terminal.error_screen import draw_error
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent
from signer_agent.publisher.delivery_attempt import DeliveryAttempt
from signer_agent.replica.errors import explain
from signer_agent.signing.statements import now

MIN_REPEAT_DELAY: Final = timedelta(seconds=5)
MAX_REPEAT_DELAY: Final = timedelta(minutes=5)
MAX_REPLACEMENT_WAIT: Final = timedelta(minutes=10)
"""How long after a failed withdrawal other files for the same version wait for it to succeed."""
_OUTAGE_PAUSE_SECONDS: Final = 5.0


class Publisher:
    """The workers for all targets of one agent. It does nothing unless the policy assigns it a target.

    Args:
        open_agent: Opens a new agent, which each attempt needs because an ``Agent`` is not thread-safe.
        screen: Receives the result of each attempt.
    """

    def __init__(self, open_agent: Callable[[], Agent], screen: Screen) -> None:
        self._open_agent = open_agent
        self._screen = screen
        self._workers: dict[str, _Worker] = {}
        self.is_busy = False
        """Whether an attempt was unfinished at the last call of ``start_due``."""

    def start_due(self, agent: Agent) -> None:
        """Start the most urgent attempt of each idle worker, without waiting for it."""
        self.is_busy = False
        for target in own_targets(agent):
            if target.name not in agent.settings.publish:
                agent.warn(
                    f"Nothing is delivered to {target.name}, because agent.toml has no command for it."
                )

            check_unix("The publisher")  # The policy can gain a target while the agent runs.
            worker = self._workers.setdefault(target.name, _Worker(self._open_agent, self._screen))
            is_working = worker.keep_working(agent, target)
            if is_working:
                self.is_busy = True


def own_targets(agent: Agent) -> list[Target]:
    """Return the targets that the active policy assigns to this agent."""
    settings = agent.state.settings
    if isinstance(settings, Unreadable) or not settings.targets:
        return []
    return [target for target in settings.targets if target.publisher == agent.settings.name]


class _Backoff(NamedTuple):
    """The end of the last attempt for a release, and the delay before a repeat."""

    ended_at: datetime
    delay: timedelta
    was_withdrawal: bool


class _Unfinished(NamedTuple):
    """A delivery that may still need work, and the monotonic time until which it is left alone."""

    delivery: Delivery
    release: str
    paused_until: float


class _Worker:
    """Tracks the releases that may still need work at one target, and runs one attempt at a time."""

    def __init__(self, open_agent: Callable[[], Agent], screen: Screen) -> None:
        self._open_agent = open_agent
        self._screen = screen
        self._thread = Thread()
        self._stop_repeat: Event | None = None
        """Stops the running attempt, if that attempt is a repeat."""
        self._backoffs: dict[str, _Backoff] = {}
        self._waits: dict[str, str] = {}
        """The last report for each request whose image was waiting for key share holders."""
        self._unfinished: dict[str, float] = {}
        """Maps a request's digest to the monotonic time until which it is left alone after an error."""
        self._basis: object = None
        """The inputs whose change can give a finished release more work."""
        self._position = -1
        """The position of the newest commit entry that has been considered."""

    def keep_working(self, agent: Agent, target: Target) -> bool:
        """Start an attempt if one is due and none is running, and return whether one is running now."""
        if self._thread.is_alive():
            if self._stop_repeat:
                unfinished = self._update_unfinished(agent, target)
                waiting = self._find_due(unfinished)
                if waiting and not self._is_repeat(waiting):
                    self._stop_repeat.set()
            return True

        # The order matters. Once the outbox has no receipt, the refreshed replica has all of the receipts.
        unlogged = (item.statement for item in agent.outbox.unlogged())
        if any(isinstance(receipt, Receipt) and receipt.target == target.name for receipt in unlogged):
            return True
        agent.refresh()

        unfinished = self._update_unfinished(agent, target)
        delivery = self._find_due(unfinished)
        if delivery is None:
            return False

        stop = Event()
        self._stop_repeat = stop if self._is_repeat(delivery) else None
        self._thread = Thread(target=self._attempt, args=(delivery, stop), name=target.name, daemon=True)
        self._thread.start()
        return True

    def _update_unfinished(self, agent: Agent, target: Target) -> list[_Unfinished]:
        """Start tracking new releases, forget the finished ones, and return the others."""
        self._track_new_releases(agent, target)
        commands = agent.settings.publish.get(target.name)
        can_withdraw = commands is not None and bool(commands.withdraw)
        at = now()

        unfinished = []
        for request, paused_until in list(self._unfinished.items()):
            ceremony = load_ceremony(agent.history, request)
            for delivery in deliveries_of(ceremony, agent.state, agent.history, at=at):
                if delivery.target != target:
                    continue
                if delivery.request != request or _is_finished(delivery, can_withdraw=can_withdraw):
                    del self._unfinished[request]
                    self._backoffs.pop(request, None)
                else:
                    unfinished.append(_Unfinished(delivery, ceremony.release, paused_until))
        return unfinished

    def _find_due(self, unfinished: list[_Unfinished]) -> Delivery | None:
        """Return what is due: a new withdrawal, or else the oldest delivery, or else a repeat."""
        at = now()
        due = list[tuple[Delivery, str]]()
        repeats = list[Delivery]()
        being_withdrawn = set[str]()
        for delivery, release, paused_until in unfinished:
            if _delays_replacement(delivery, at=at):
                being_withdrawn.add(release)
            if not _is_due(delivery, at=at) or time.monotonic() < paused_until:
                continue

            if self._is_repeat(delivery):
                repeats.append(delivery)
            else:
                due.append((delivery, release))

        for delivery, _ in due:
            if delivery.is_revoked:
                return delivery

        # A withdraw command knows only the version, so it would also remove files that replace revoked ones.
        others = [delivery for delivery, release in due if release not in being_withdrawn]
        if others:
            return min(others, key=self._place_in_line)
        return self._choose_repeat(repeats, at=at)

    def _choose_repeat(self, repeats: list[Delivery], *, at: datetime) -> Delivery | None:
        """Return the repeat that has been due for the longest time, so that a slow one starves no other."""
        chosen = None
        earliest = at
        for delivery in repeats:
            backoff = self._backoffs.get(delivery.request)
            due_at = backoff.ended_at + backoff.delay if backoff else delivery.at
            if due_at <= earliest:
                chosen = delivery
                earliest = due_at
        return chosen

    def _is_repeat(self, delivery: Delivery) -> bool:
        """Return whether the next attempt is a check, or a withdrawal that has been tried before."""
        if not delivery.is_revoked:
            return _needs_check(delivery)
        if delivery.state is DeliveryState.NOT_WITHDRAWN:
            return True
        backoff = self._backoffs.get(delivery.request)
        return backoff is not None and backoff.was_withdrawal

    def _back_off(self, delivery: Delivery) -> None:
        previous = self._backoffs.get(delivery.request)
        delay = MIN_REPEAT_DELAY
        if previous and self._is_repeat(delivery):
            delay = min(2 * previous.delay, MAX_REPEAT_DELAY)
        self._backoffs[delivery.request] = _Backoff(now(), delay, was_withdrawal=delivery.is_revoked)

    def _place_in_line(self, delivery: Delivery) -> float:
        # Releases that wait for holders take turns after the others, so that they cannot starve those.
        if delivery.request in self._waits:
            return self._unfinished[delivery.request]
        return 0

    def _track_new_releases(self, agent: Agent, target: Target) -> None:
        """Add the releases that are new, or all releases again if a finished one may have more work."""
        state = agent.state
        history = agent.history
        basis = (
            state.policy.digest,
            state.first,
            history.find(index_keys.revocations(target.product), newest=1),
            history.find(index_keys.GO_AHEADS, newest=1) if target.is_image else None,
            agent.settings,
        )
        if basis != self._basis:
            self._basis = basis
            self._position = -1
            self._unfinished = {}

        index_key = index_keys.released(target.product)
        has_new_commit = any(commit.position > self._position for commit in history.find(index_key, newest=1))
        if not has_new_commit:
            return

        revocations = revocations_of(state, history, target.product)
        at = now()
        newest_first = list(find_backward(history, index_key, after=self._position))
        for commit in reversed(newest_first):
            request = approved_request(history, commit)
            self._position = commit.position
            is_recent = at <= request.signed_at + MAX_REQUEST_AGE
            if is_recent or applicable_revocations(request, revocations, at=at):
                self._unfinished[request.digest] = 0

    def _attempt(self, delivery: Delivery, stop: Event) -> None:
        """Make an attempt. If it ends with an error, pause the release so that it cannot block others."""
        pause = RETRY_DELAY.total_seconds()
        try:
            with self._open_agent() as agent:
                attempt = DeliveryAttempt(agent, delivery, self._screen, stop)
                if delivery.is_revoked:
                    attempt.withdraw(is_repeat=self._is_repeat(delivery))
                elif _needs_check(delivery):
                    attempt.check()
                elif delivery.state is DeliveryState.DELIVERING:
                    attempt.report_interruption()
                else:
                    attempt.deliver()
            self._back_off(delivery)
            pause = 0
        except QuorumsealError as error:
            if self._waits.get(delivery.request) != str(error):
                draw_error(explain(error))
            if error.code == WAITING:
                self._waits[delivery.request] = str(error)
            if error.code in ("coordinator.unreachable", WAITING):
                pause = _OUTAGE_PAUSE_SECONDS
        finally:
            self._unfinished[delivery.request] = time.monotonic() + pause


def _needs_check(delivery: Delivery) -> bool:
    """Return whether an upload is submitted, and nobody has asked for another upload."""
    return delivery.state in NOT_YET_SERVED and delivery.due is None


def _delays_replacement(delivery: Delivery, *, at: datetime) -> bool:
    if delivery.state is DeliveryState.NOT_WITHDRAWN:
        # The replacement ends the repeats, which an upload that has yet to appear still needs.
        may_appear = delivery.hidden_until is not None
        return may_appear or at < delivery.at + MAX_REPLACEMENT_WAIT
    return delivery.is_revoked


def _is_due(delivery: Delivery, *, at: datetime) -> bool:
    """Return whether an idle worker should attend to a delivery."""
    # No attempt is running, so a delivery that the log shows as running was interrupted.
    if delivery.state is DeliveryState.DELIVERING or _needs_check(delivery):
        return delivery.at <= at
    return delivery.due is not None and delivery.due <= at


def _is_finished(delivery: Delivery, *, can_withdraw: bool) -> bool:
    """Return whether only a new policy, revocation, or go-ahead could give the publisher more work."""
    if delivery.is_revoked:
        is_worth_attempting = can_withdraw or delivery.state is DeliveryState.WITHDRAWING
        return delivery.due is None or not is_worth_attempting

    is_done = delivery.state in (DeliveryState.DELIVERED, DeliveryState.WITHDRAWN)
    return is_done or delivery.reason is DeliveryReason.TOO_OLD
