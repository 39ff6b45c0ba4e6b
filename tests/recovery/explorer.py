# SPDX-License-Identifier: Apache-2.0
"""Plays the history of one seed: chooses each event, and checks the invariants after it."""

from collections import Counter
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.recovery import events, restores
from tests.recovery.consumers import check_consumers
from tests.recovery.machines import open_machines
from tests.recovery.model import ROOT_THRESHOLD
from tests.recovery.organization import RecoveryScenario
from tests.simulation.scenario import RandomScenario

EVENTS_PER_HISTORY: Final = 10

Event = Callable[[RecoveryScenario], None]


def play_history(seed: int, trace: Callable[[str], None] = lambda _: None) -> Counter[str]:
    """Play one history, and return the situations that it covered.

    Args:
        seed: Determines all events.
        trace: Receives each sentence of the history, and each command that is run.

    Raises:
        InvariantViolationError: The product broke a promise. This and any other exception carries a note
            with the seed, the history so far, and the command that replays it.
    """
    story = RandomScenario(seed)
    try:
        with TemporaryDirectory() as directory, open_machines(Path(directory)) as machines:
            _play(RecoveryScenario(machines, story, trace))
    except Exception as failure:
        failure.add_note(
            f"The history of seed {seed} up to the failure:\n"
            + "".join(f"  {number}. {line}\n" for number, line in enumerate(story.lines, 1))
            + f"To replay it with every command, run: .venv/bin/python -m tests.recovery {seed}"
        )
        raise
    return story.reached


def _play(organization: RecoveryScenario) -> None:
    model = organization.model
    organization.found()
    _play_event(organization, events.release)
    for _ in range(EVENTS_PER_HISTORY):
        weights = _weigh_possible_events(organization)
        _play_event(organization, *organization.story.choices([*weights], [*weights.values()]))
    # Every incident is brought to its end, because most promises are about the time after the recovery.
    if model.absent:
        _play_event(organization, restores.return_from_vacation)
    if model.theft:
        _play_event(organization, events.recover_from_theft)
    _play_event(organization, events.release)


def _play_event(organization: RecoveryScenario, event: Event) -> None:
    event(organization)
    events.check_blocks(organization)
    check_consumers(organization)


def _weigh_possible_events(organization: RecoveryScenario) -> dict[Event, int]:
    """Return the events that can happen now. Those that need a rare situation get a higher weight."""
    model = organization.model
    theft, request = model.theft, model.unfinished_request
    can_release, can_change_policy = model.can_release, model.can_change_policy
    is_theft_unnoticed = theft is not None and not theft.victim.is_blocked
    has_thief_in_root = theft is not None and theft.victim.is_in_root and theft.has_current_key
    can_recover = (
        theft is not None
        and sum(member is not theft.victim for member in model.available_root) >= ROOT_THRESHOLD
    )
    is_interrupted = request is not None and request.policy_number < model.policy_number
    can_resume = request is not None and is_interrupted and events.can_continue(organization, request)

    table: list[tuple[Event, int, object]] = [
        (events.release, 2, can_release),
        (
            events.release_despite_future_rejection,
            2,
            can_release and events.members_who_can_misdate(organization),
        ),
        (events.revoke_release, 2, can_release and model.valid_releases),
        (events.leave_request_open, 1, can_release and request is None),
        (events.resume_request, 8, can_release and can_resume),
        (events.amend_policy, 3, can_change_policy),
        (events.rotate_key, 4 if theft else 1, can_change_policy),
        (events.remove_member, 1, can_change_policy and model.dispensable),
        (events.add_member, 3, can_change_policy and len(model.members) < 6),
        (events.collude, 2, can_change_policy and len(model.dispensable) >= 2),
        (events.steal_laptop, 6, can_release and theft is None),
        (events.thief_proposes_policy, 4, is_theft_unnoticed and has_thief_in_root),
        (events.thief_completes_proposal, 4, is_theft_unnoticed and has_thief_in_root),
        (events.block_victim, 1, is_theft_unnoticed),
        (events.recover_from_theft, 4, can_recover),
        (restores.go_on_vacation, 4, model.absent is None and restores.members_who_can_be_away(organization)),
        (restores.return_from_vacation, 2, model.absent),
        (restores.back_up, 1, True),
        (restores.lose_database, 6 if model.absent else 1, model.has_root_quorum),
        (restores.lose_coordinator, 1, model.has_root_quorum),
    ]
    return {event: weight for event, weight, is_possible in table if is_possible}
