# SPDX-License-Identifier: Apache-2.0
"""The service in ``quorumseal agent run`` that polls for signing tasks once the agent has a key share."""

import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.record.awaited_holders import HolderReason
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.system.services import reporting
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent
from signer_agent.context import AgentContext
from signer_agent.release_key.threshold.holder import KeyShareHolder
from signer_agent.release_key.threshold.share_files import ShareFiles
from signer_agent.replica.errors import explain
from signer_agent.signing.statements import now

_SERVICE: Final = "the key share"
_PAUSE_SECONDS: Final = 0.5
_MAX_REMEMBERED_MESSAGES: Final = 1000
_REASONS: Final = {
    "share.missing": HolderReason.NO_SHARE,
    "share.damaged": HolderReason.NO_SHARE,
    "share.unaccepted key": HolderReason.KEY_NOT_ACCEPTED,
    "share.unaccepted": HolderReason.POLICY_NOT_ACCEPTED,
    "share.attempt": HolderReason.INTERRUPTED,
    "share.stale_log": HolderReason.INTERRUPTED,
}


def serve(context: AgentContext, stop: threading.Event) -> None:
    """Start polling in a daemon thread, so that an open poll does not prevent the agent from exiting."""
    threading.Thread(target=_keep_polling, args=(context, stop), name=_SERVICE, daemon=True).start()


def _keep_polling(context: AgentContext, stop: threading.Event) -> None:
    """Poll until ``stop`` is set. Every error is retried, because it may be temporary."""
    home = context.home
    shown = set[str]()

    def say(severity: Severity, text: str, command: str) -> None:
        if len(shown) > _MAX_REMEMBERED_MESSAGES:
            shown.clear()
        if text not in shown:  # The coordinator repeats a refused task until it succeeds.
            shown.add(text)
            Screen(sys.stderr).say(severity, text)
            if command:
                Screen(sys.stderr).command("", command)

    while not stop.is_set():
        with reporting(context, _SERVICE):
            if ShareFiles(home).has_shares:
                # The agent's main loop already reports problems with its settings and with the coordinator.
                with suppress(QuorumsealError), Agent(home, reports_signatures=False) as agent:
                    poll(agent, stop, say)
        stop.wait(_PAUSE_SECONDS)


def poll(agent: Agent, stop: threading.Event, say: Callable[[Severity, str, str], None]) -> None:
    """Answer the coordinator's tasks until ``stop`` is set or an RPC fails, which discards any nonces."""
    holder = KeyShareHolder(agent, now)
    files = ShareFiles(agent.home)
    reply = None
    while not stop.is_set():
        request = wire.PollSigningTaskRequest(reply=reply, acceptance=files.digest_acceptances())
        polled_at = time.monotonic()
        task = agent.transport.poll_signing_task(request)
        reply = None
        holder.discard_expired_nonces()
        if not task.id:  # A coordinator that responds instantly must not cause a busy loop.
            stop.wait(polled_at + _PAUSE_SECONDS - time.monotonic())
            continue

        try:
            answer = holder.answer(task)
            reply = wire.SigningReply(task_id=task.id, value=answer)
            if task.commitments:
                say(Severity.PROVED, f"This holder takes part in signing {_describe(task, agent)}.", "")
        except QuorumsealError as refusal:
            reply = wire.SigningReply(task_id=task.id, refusal=_reason_for(refusal))
            error = explain(refusal, agent.home.option)
            text = f"This holder did not sign {_describe(task, agent)}. {error.reason}. {error.next_step}"
            say(Severity.WARNING, text, error.command)


def _reason_for(refusal: QuorumsealError) -> HolderReason:
    if refusal.code.startswith("coordinator."):
        return HolderReason.INTERRUPTED
    return _REASONS.get(refusal.code_and_cause, HolderReason.REFUSED)


def _describe(task: wire.SigningTask, agent: Agent) -> str:
    with suppress(QuorumsealError):
        return load_ceremony(agent.history, task.request_digest).release.replace("@", " ", 1)
    return "an unknown release" if task.request_digest else "the public key files"
