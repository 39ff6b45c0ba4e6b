# SPDX-License-Identifier: Apache-2.0
"""The service in ``quorumseal agent run`` that responds to threshold key requests.

Every agent polls for requests, because any agent may be chosen to hold a share of a new key.
"""

import sys
import threading
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.messages.errors import explain_to_member
from quorumseal.record.severity import Severity
from quorumseal.release_key.frost import ThresholdKeyError
from quorumseal.release_key.threshold_protocol import HOLDER_POLL_RPC, HolderResponse, write_message
from quorumseal.terminal.screen import Screen
from signer_agent.context import AgentContext
from signer_agent.release_key.threshold.holder import KeyShareHolder

WAIT_SECONDS: Final = 40.0
"""The duration of one long poll, which must be shorter than the lifetime of the poll's nonces."""
MIN_PAUSE_SECONDS, MAX_PAUSE_SECONDS = 0.25, 8.0
MAX_WARNINGS: Final = 20
"""This limit prevents a malicious coordinator from flooding the terminal with warnings."""


def serve(context: AgentContext, stop: threading.Event) -> None:
    """Start polling in a daemon thread, so that an open long poll does not prevent the agent from exiting."""
    shown = set[str]()

    def warn(text: str) -> None:
        if text not in shown and len(shown) < MAX_WARNINGS:
            shown.add(text)
            Screen(sys.stderr).say(Severity.WARNING, text)

    threading.Thread(target=hold, args=(context, stop, warn), name=HOLDER_POLL_RPC, daemon=True).start()


def hold(context: AgentContext, stop: threading.Event, warn: Callable[[str], None]) -> None:
    """Poll for requests and respond to them until ``stop`` is set.

    Every error is retried with exponential backoff, because a full disk or an outage may be temporary.
    """
    pause = MIN_PAUSE_SECONDS
    while not stop.is_set():
        try:
            holder, response = KeyShareHolder(context, lambda: datetime.now(UTC)), None
            while not stop.is_set():
                request = context.call(
                    HOLDER_POLL_RPC, write_message(holder.next_poll(response)), wait_seconds=WAIT_SECONDS
                )
                response = respond_or_refuse(holder, request, warn) if request else None
                pause = MIN_PAUSE_SECONDS
                if response is None:
                    stop.wait(pause)  # A coordinator that responds instantly must not cause a busy loop.
        except QuorumsealError as failure:
            # The agent's main loop already reports problems with the connection to the coordinator.
            if not failure.code.startswith(("coordinator.", "caller.", "service.")):
                warn(_explain(failure))
        except Exception as error:
            warn(f"Your share of the release key cannot be used because of an error: {type(error).__name__}.")
        stop.wait(pause)
        pause = min(2 * pause, MAX_PAUSE_SECONDS)


def respond_or_refuse(holder: KeyShareHolder, request: bytes, warn: Callable[[str], None]) -> HolderResponse:
    """Return the holder's response to a request. If the holder refuses, warn and return an empty response."""
    try:
        response = holder.answer(request)
    except QuorumsealError as error:
        warn(_explain(error))
        return HolderResponse()
    if response.agrees is False:
        warn("The policy changes the release key's holders. To agree, run: quorumseal release-key reshare")
    if response.wrong_dealers:
        warn(f"Received an invalid release key share in the name of {', '.join(response.wrong_dealers)}.")
    return response


def _explain(error: QuorumsealError) -> str:
    reason = (
        error.facts["detail"] if isinstance(error, ThresholdKeyError) else explain_to_member(error).reason
    )
    return f"Your share of the release key was not used: {reason}."
