# SPDX-License-Identifier: Apache-2.0
"""Waits for the publishers to confirm a stop. ``quorumseal.replay.stops`` explains why."""

import time
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.record.severity import Severity
from quorumseal.replay.stops import MAX_CONFIRMATION_TIME
from quorumseal.statements.policy_settings import publishers_of
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import duration_text
from signer_agent.agent import Agent

MAX_WAIT_SECONDS: Final = 5.0
_MIN_ROUND_SECONDS: Final = 0.2


def unconfirmed_publishers(agent: Agent) -> list[str]:
    """Return the publishers that lack a stop."""
    lagging = {lagging.owner for lagging in agent.state.stops.lagging}
    return [name for name in publishers_of(agent.state.policy) if name in lagging]


def await_confirmations(agent: Agent, screen: Screen) -> None:
    """Wait briefly for the publishers to confirm a new policy, revocation, or hold, and report the result."""
    end = time.monotonic() + MAX_WAIT_SECONDS
    with suppress(QuorumsealError):  # The user's own statement is in the log, so the command has succeeded.
        while unconfirmed_publishers(agent) and (seconds := end - time.monotonic()) > 0:
            time.sleep(_MIN_ROUND_SECONDS)
            agent.sync(wait_seconds=seconds)
    missing = unconfirmed_publishers(agent)
    for name in publishers_of(agent.state.policy):
        if name in missing:
            screen.say(Severity.WAITING, f'The publisher "{name}" has not confirmed this change yet.')
            limit = duration_text(MAX_CONFIRMATION_TIME)
            screen.add(f"Check that its agent is running. After {limit}, this becomes a critical finding.")
        else:
            screen.say(Severity.PROVED, f'The publisher "{name}" has confirmed this change.')
