# SPDX-License-Identifier: Apache-2.0
"""In ``agent run``.  Every agent waits for questions, since any may be asked to hold a new key."""

import sys
import threading
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

from quorumseal.addon_api.host import AgentHost
from quorumseal.error_messages import explain_to_member
from quorumseal.errors import QuorumsealError
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import Screen
from quorumseal_addons.release_key.threshold.ed25519_group import ThresholdKeyError
from quorumseal_addons.release_key.threshold.holder import KeyShareHolder
from quorumseal_addons.release_key.threshold.protocol import HOLDING, HolderResponse, write_message

WAIT_SECONDS: Final = 40.0
"""Less than nonces last."""
MIN_PAUSE_SECONDS, MAX_PAUSE_SECONDS = 0.25, 8.0
MAX_WARNINGS: Final = 20
"""A coordinator can ask for ever."""


def serve(host: AgentHost, stop: threading.Event) -> None:
    """It waits in a thread of its own, so that no open call keeps the agent from ending."""
    said = set[str]()

    def warn(text: str) -> None:
        if text not in said and len(said) < MAX_WARNINGS:
            said.add(text)
            Screen(sys.stderr).say(Severity.WARNING, text)

    threading.Thread(target=hold, args=(host, stop, warn), name=HOLDING, daemon=True).start()


def hold(host: AgentHost, stop: threading.Event, warn: Callable[[str], None]) -> None:
    """Answer questions until the end.  A full disk may get room again, and a coordinator come back."""
    pause = MIN_PAUSE_SECONDS
    while not stop.is_set():
        try:
            holder, answer = KeyShareHolder(host, lambda: datetime.now(UTC)), None
            while not stop.is_set():
                question = host.call(
                    HOLDING, write_message(holder.make_call(answer)), wait_seconds=WAIT_SECONDS
                )
                answer = answer_or_refuse(holder, question, warn) if question else None
                pause = MIN_PAUSE_SECONDS
                if answer is None:
                    stop.wait(pause)  # a coordinator that never waits must not keep this machine busy
        except QuorumsealError as failure:
            if not failure.code.startswith(("coordinator.", "caller.", "add_on.")):  # the agent says these
                warn(_explain(failure))
        except Exception as error:
            warn(f"Your share of the release key is not used: {type(error).__name__}.")
        stop.wait(pause)
        pause = min(2 * pause, MAX_PAUSE_SECONDS)


def answer_or_refuse(holder: KeyShareHolder, question: bytes, warn: Callable[[str], None]) -> HolderResponse:
    try:
        answer = holder.answer(question)
    except QuorumsealError as error:
        warn(_explain(error))
        return HolderResponse()
    if answer.agrees is False:
        warn("The policy gives the release key other holders. To agree, run: quorumseal release-key reshare")
    if answer.wrong_dealers:
        warn(f"A wrong share of a release key was dealt in the name of {', '.join(answer.wrong_dealers)}.")
    return answer


def _explain(error: QuorumsealError) -> str:
    reason = (
        error.facts["detail"] if isinstance(error, ThresholdKeyError) else explain_to_member(error).reason
    )
    return f"Your share of the release key was not used: {reason}."
