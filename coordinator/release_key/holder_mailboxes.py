# SPDX-License-Identifier: Apache-2.0
"""Lets the coordinator send tasks to key share holders, which accept no incoming connections.

Each holder keeps one ``PollSigningTask`` RPC open. The coordinator completes that RPC with its next task, and
the holder sends its reply with the following RPC.
"""

import os
import time
from collections.abc import Mapping
from concurrent.futures import Future
from dataclasses import dataclass, field
from threading import Condition, Event
from typing import Final

from coordinator.api.service_calls import POLL_SECONDS
from quorumseal.rpc.v1 import coordinator_pb2 as wire

MAX_REPLY_SECONDS: Final = 5.0
_MAX_IDLE_SECONDS: Final = POLL_SECONDS + MAX_REPLY_SECONDS
"""A holder that has not polled for this long is not running, so no attempt waits for its reply."""
MAX_RESTART_SECONDS: Final = 20.0
"""A holder that is absent for less time may only be restarting, or reconnecting to this coordinator."""


@dataclass
class _Mailbox:
    polled_at: float
    acceptance: str = ""
    poll: Future[wire.SigningTask] = field(default_factory=Future)
    task: wire.SigningTask | None = None
    """The task that the holder has not answered yet."""
    reply: wire.SigningReply | None = None

    def deliver(self) -> None:
        if self.task is None or self.poll.done():
            return

        is_still_polling = self.poll.set_running_or_notify_cancel()
        if is_still_polling:
            self.poll.set_result(self.task)


class HolderMailboxes:
    """Relays one task at a time to the holders, which are identified by the IDs of their agent keys."""

    def __init__(self) -> None:
        self.has_returned = Event()
        """Set when a holder polls after an absence, so that waiting releases are tried again at once."""
        self._changed = Condition()
        self._started_at = time.monotonic()
        self._reachable_since = self._started_at
        self._mailboxes: dict[str, _Mailbox] = {}

    def poll(self, agent: str, request: wire.PollSigningTaskRequest) -> Future[wire.SigningTask]:
        """Take a holder's reply to its last task, and return a future for its next task."""
        with self._changed:
            mailbox = self._mailbox(agent)
            if not self._is_running(mailbox):
                self.has_returned.set()

            if mailbox.task is not None and request.reply.task_id == mailbox.task.id:
                mailbox.task = None
                mailbox.reply = request.reply
                self._changed.notify_all()

            mailbox.polled_at = time.monotonic()
            mailbox.acceptance = request.acceptance
            mailbox.poll = Future()
            mailbox.deliver()
            return mailbox.poll

    def acceptance_of(self, agent: str) -> str:
        """Return the value that changes whenever a holder's operator accepts, or "" if it is not known."""
        with self._changed:
            return self._mailbox(agent).acceptance

    def excuse_absences(self) -> None:
        """Record that holders cannot poll this coordinator now, so the time until now is no one's absence."""
        with self._changed:
            self._reachable_since = time.monotonic()

    def has_stopped(self, agent: str) -> bool:
        """Return whether a holder has been absent for longer than a restart takes."""
        with self._changed:
            absent_since = max(self._mailbox(agent).polled_at, self._reachable_since)
            return time.monotonic() - absent_since > MAX_RESTART_SECONDS

    def ask(self, agents: Mapping[str, str], task: wire.SigningTask) -> dict[str, wire.SigningReply]:
        """Send a task to the running holders, and return the unverified replies that arrive in time.

        Args:
            agents: The ID of each holder's agent key, by the holder's name.
            task: The task, which this method gives a new ID.
        """
        task.id = os.urandom(16)
        with self._changed:
            mailboxes = {name: self._mailbox(agent) for name, agent in agents.items()}
            running = {name: mailbox for name, mailbox in mailboxes.items() if self._is_running(mailbox)}
            for mailbox in running.values():
                mailbox.task = task
                mailbox.reply = None
                mailbox.deliver()

            self._changed.wait_for(lambda: not any(box.task for box in running.values()), MAX_REPLY_SECONDS)
            replies = {name: mailbox.reply for name, mailbox in running.items() if mailbox.reply is not None}

            for mailbox in running.values():
                mailbox.task = None
                mailbox.reply = None
        return replies

    def _mailbox(self, agent: str) -> _Mailbox:
        # Right after a restart, a holder that has not polled yet may well be running.
        return self._mailboxes.setdefault(agent, _Mailbox(polled_at=self._started_at))

    def _is_running(self, mailbox: _Mailbox) -> bool:
        return time.monotonic() - mailbox.polled_at < _MAX_IDLE_SECONDS
