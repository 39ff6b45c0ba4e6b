# SPDX-License-Identifier: Apache-2.0
"""Shows what a policy change does to unfinished work: a forecast before signing, and the duties afterward."""

from collections.abc import Sequence
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.messages.duties import explain_duty
from quorumseal.messages.work_forecast import effect_text, is_routine
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.work_forecast import WorkEffect, forecast_work
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.severity import Severity
from quorumseal.rules.proposals import Proposal
from quorumseal.terminal.duty_text import find_command, offer_revocation
from quorumseal.terminal.formatting import count_text
from quorumseal.terminal.layout import GAP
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


def draw_serious_effects(screen: Screen, effects: Sequence[WorkEffect]) -> None:
    """Warn about all work that is urgent, ends, or cannot finish."""
    for text in dict.fromkeys(effect_text(effect) for effect in effects if not is_routine(effect)):
        screen.say(Severity.WARNING, text)


def draw_routine_effects(screen: Screen, effects: Sequence[WorkEffect]) -> None:
    """Say who will repeat the regular requests."""
    texts = list(dict.fromkeys(effect_text(effect) for effect in effects if is_routine(effect)))
    for text in texts[:_MAX_SHOWN]:
        screen.say(Severity.FACT, text, indent=GAP)
    if hidden := texts[_MAX_SHOWN:]:
        screen.say(Severity.FACT, f"{count_text(len(hidden), 'more request')} must be repeated.", indent=GAP)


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
