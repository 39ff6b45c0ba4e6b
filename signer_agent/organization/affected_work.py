# SPDX-License-Identifier: Apache-2.0
"""Shows what a policy change does to unfinished work: a forecast before signing, and the duties afterward."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.messages.duties import explain_duty
from quorumseal.messages.work_forecast import effect_text, is_routine
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.work_forecast import WorkEffect, forecast_work, list_interruptions
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.severity import Severity
from quorumseal.rules.proposals import Proposal
from quorumseal.terminal.duty_text import find_command, offer_revocation
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer
from signer_agent.agent import Agent
from signer_agent.releases.duties import Duty, read_unfinished
from signer_agent.signing.statements import now

_MAX_SHOWN: Final = 5
"""A longer list could push the changes themselves off the screen."""


def read_effects(agent: Agent, proposal: Proposal, context: PolicyContext) -> list[WorkEffect]:
    """Return the forecast. A failure is only a warning, because no request may prevent a key's revocation."""
    try:
        return forecast_work(proposal, context, unsigned=agent.signing_report().unsigned, at=now())
    except QuorumsealError as error:
        agent.warn(f"This change ends all open requests, and its effect on them is unknown ({error.code}).")
        return []


def draw_effects(screen: Screen, effects: Sequence[WorkEffect]) -> None:
    """Warn about all work that is urgent, ends, or cannot finish, and then name some regular requests."""
    serious = [effect for effect in effects if not is_routine(effect)]
    for text in _describe(serious):
        screen.say(Severity.WARNING, text)
    _draw_first(screen, [effect for effect in effects if is_routine(effect)])


def draw_interruptions(screen: Screen, context: PolicyContext) -> None:
    """Name the open requests for an administrator who has begun a change, but cannot propose it yet."""
    with suppress(QuorumsealError):  # No request may prevent the replacement of a stolen key.
        _draw_first(screen, list_interruptions(context, at=now()))


def _draw_first(screen: Screen, effects: Sequence[WorkEffect]) -> None:
    # The screen never advises waiting for these requests, because a thief could keep one open (ADR 65).
    lines = list(_describe(effects).items())
    for text, severity in lines[:_MAX_SHOWN]:
        screen.say(severity, text)
    if hidden := lines[_MAX_SHOWN:]:
        screen.say(Severity.FACT, f"{count_text(len(hidden), 'more request')} will have to be repeated.")


def _describe(effects: Sequence[WorkEffect]) -> dict[str, Severity]:
    """Return each distinct text, with the most approvals first, so that decoys cannot hide a real request."""
    lines = {}
    for effect in sorted(effects, key=lambda effect: -effect.lost_approvals):
        lines[effect_text(effect)] = Severity.WARNING if effect.lost_approvals else Severity.FACT
    return lines


def draw_duties(agent: Agent, screen: Screen) -> None:
    """Say who has to do what under the policy that has just become active, most urgent first."""
    viewer = Viewer(name=agent.settings.name, options=agent.home.option)
    duties = [Duty(record, step) for record in read_unfinished(agent) for step in record.next_steps]
    duties.sort(key=lambda duty: list(PendingAction).index(duty.step.action), reverse=True)

    # The supporters of one revocation each have a request, but one command continues them all.
    advice = []
    for record, step in duties:
        command = find_command(step, record, viewer)
        if command is not None and not step.is_optional:
            advice.append((explain_duty(step, record, viewer), command, offer_revocation(record, viewer)))
    advice = list(dict.fromkeys(advice))

    for explanation, command, revocation in advice[:_MAX_SHOWN]:
        screen.say(Severity.WAITING, explanation)
        if revocation:
            screen.command(*revocation)
        screen.command(*command)
    if hidden := advice[_MAX_SHOWN:]:
        count = count_text(len(hidden), "more task is", "more tasks are")
        screen.command(f"{count} waiting. Ask everyone to run:", "quorumseal list")
