# SPDX-License-Identifier: Apache-2.0
"""Asks the coordinator whom it can notify.

Nobody can verify the answer, so it is always shown as the coordinator's report. Only fixed texts and names
from the policy are shown, and no command fails because of the answer.
"""

from collections.abc import Iterator

from quorumseal.cli.doctor_results import DiagnosticResult, passed_check, warning
from quorumseal.errors import QuorumsealError
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.record.severity import Severity
from quorumseal.rpc.recipients import NotificationStatus
from quorumseal.statements.policy_settings import is_demo
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import Screen
from signer_agent.agent import Agent


def draw_notified(screen: Screen, agent: Agent, record: ReleaseRecord) -> None:
    """Tell a requester who is being notified, and whom they have to tell themselves."""
    signers: set[str] = set()
    for step in record.next_steps:
        if step.action in (PendingAction.DECIDE, PendingAction.VETO):
            signers.update(step.signers)
    needed = (signers & agent.state.policy.persons) - {agent.settings.name}
    if not needed:
        return

    status = _fetch_status(agent)
    if status is None:
        return

    if notified := sorted(needed & status.reachable):
        screen.say(Severity.FACT, f"The coordinator reports that it is notifying {names_text(notified)}.")
    if missed := sorted(needed - status.reachable):
        report = f"The coordinator reports that it cannot notify {names_text(missed, 'or')}."
        screen.say(Severity.FACT, f"{report} Tell them yourself.")


def examine_notifications(agent: Agent) -> Iterator[DiagnosticResult]:
    """Yield the results of ``doctor`` about notifications."""
    status = _fetch_status(agent)
    if status is None:
        return

    state = agent.state
    people = state.policy.persons | state.root.persons
    members = people | {signer.name for signer in state.policy.signers}
    advice = 'Ask the operator to run "quorumseal doctor" on the coordinator.'

    if status.is_channel_down:
        yield warning("The coordinator reports that its mail server or another channel is down", advice)
    if refused := sorted(members & status.refused):
        yield warning(f"The coordinator reports that messages to {names_text(refused)} are refused", advice)

    if people <= status.reachable:
        yield passed_check("The coordinator reports that it can notify everyone")
    elif people.isdisjoint(status.reachable):
        yield warning("The coordinator reports that it cannot notify anyone", advice)
    elif missed := sorted(people - status.reachable - status.refused):
        yield warning(f"The coordinator reports that it cannot notify {names_text(missed, 'or')}", advice)


def _fetch_status(agent: Agent) -> NotificationStatus | None:
    """Return None if the coordinator cannot be asked, or in a demo, where one person plays every role."""
    if not agent.is_current or is_demo(agent.state.policy):
        return None

    try:
        return agent.transport.get_notification_status()
    except QuorumsealError:
        return None
