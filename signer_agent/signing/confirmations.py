# SPDX-License-Identifier: Apache-2.0
"""Signs a publisher's confirmations, and waits for them. ``quorumseal.replay.confirmations`` explains why."""

import time
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.record.severity import Severity
from quorumseal.replay.confirmations import MAX_CONFIRMATION_TIME
from quorumseal.statements.notes import PublisherConfirmation, Receipt
from quorumseal.statements.policy_settings import publishers_of
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.times import duration_text
from signer_agent.agent import Agent
from signer_agent.replica.errors import explain
from signer_agent.signing.statements import now, sign_draft

MAX_WAIT_SECONDS: Final = 5.0
_MIN_ROUND_SECONDS: Final = 0.2


def confirm_log(agent: Agent) -> None:
    """Confirm the agent's copy of the log, if the agent is a publisher and the log is waiting for that.

    The note bypasses the outbox, because it is valid for only one state of the log. If it does not arrive,
    the next call signs a new one. A failure is only a warning, so that the agent keeps acting as a witness.
    """
    state, name = agent.state, agent.settings.name
    if agent.replica.has_split_view or all(pending.publisher != name for pending in state.unconfirmed):
        return
    # A coordinator that withholds a receipt must not get a confirmation. Every sync resends the receipt.
    if any(isinstance(item.statement, Receipt) for item in agent.outbox.unlogged()):
        return
    log = state.witness_state
    note = PublisherConfirmation(
        signer=name, signed_at=now(), policy=log.policy.digest, head=log.head, tree=log.tree.root()
    )
    try:
        agent.transport.submit(sign_draft(agent, note), ())
    except QuorumsealError as error:
        if not error.code.startswith("confirmation."):  # These mean that the log has grown in the meantime.
            agent.warn(f"This publisher could not confirm the log yet. {explain(error).reason}.")


def await_confirmations(agent: Agent, screen: Screen) -> None:
    """Wait briefly for the publishers to confirm a new policy, revocation, or hold, and report the result."""
    end = time.monotonic() + MAX_WAIT_SECONDS
    with suppress(QuorumsealError):  # The user's own statement is in the log, so the command has succeeded.
        while agent.state.unconfirmed and (seconds := end - time.monotonic()) > 0:
            time.sleep(_MIN_ROUND_SECONDS)
            agent.sync(wait_seconds=seconds)
    missing = {pending.publisher for pending in agent.state.unconfirmed}
    for name in publishers_of(agent.state.policy):
        if name in missing:
            screen.say(Severity.WAITING, f'The publisher "{name}" has not confirmed this change yet.')
            limit = duration_text(MAX_CONFIRMATION_TIME)
            screen.add(f"Check that its agent is running. After {limit}, this becomes a critical finding.")
        else:
            screen.say(Severity.PROVED, f'The publisher "{name}" has confirmed this change.')
