# SPDX-License-Identifier: Apache-2.0
"""Plays the history of one seed: chooses each event, and checks the invariants after it."""

from collections import Counter
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.recovery import deliveries, discards, escalations, events, restores, split_views, status_files
from tests.recovery.consumers import check_consumers
from tests.recovery.machines import open_machines
from tests.recovery.model import ROOT_THRESHOLD
from tests.recovery.organization import RecoveryScenario
from tests.simulation.scenario import RandomScenario

_FIRST_EMERGENCY_SEED: Final = 300
"""From this seed on, an emergency follows each random event if possible, and members lose passphrases."""
_EVENT_COUNTS: Final = {0: (10, 2), 50: (2, 10), 100: (0, 2), _FIRST_EMERGENCY_SEED: (1, 3)}
"""For the seeds from each number on, how many random events precede and follow the publisher's arrival."""

Event = Callable[[RecoveryScenario], None]


def play_history(
    seed: int, trace: Callable[[str], None] = lambda _: None, *, ends_early: bool = False
) -> Counter[str]:
    """Play one history, and return the situations that it covered.

    Args:
        seed: Determines all events.
        trace: Receives each sentence of the history, and each command that is run.
        ends_early: Whether to stop before the publisher arrives.

    Raises:
        InvariantViolationError: The product broke a promise. This and any other exception carries a note
            with the seed, the history so far, and the command that replays it.
    """
    story = RandomScenario(seed)
    try:
        with TemporaryDirectory() as directory, open_machines(Path(directory)) as machines:
            _play(RecoveryScenario(machines, story, trace), ends_early=ends_early)
    except Exception as failure:
        failure.add_note(
            f"The history of seed {seed} up to the failure:\n"
            + "".join(f"  {number}. {line}\n" for number, line in enumerate(story.lines, 1))
            + f"To replay it with every command, run: .venv/bin/python -m tests.recovery {seed}"
        )
        raise
    return story.reached


def _play(organization: RecoveryScenario, *, ends_early: bool) -> None:
    before, after = _EVENT_COUNTS[max(first for first in _EVENT_COUNTS if first <= organization.story.number)]
    organization.found()
    _play_event(organization, events.release)
    _play_random_events(organization, before)
    if ends_early:
        organization.audit_log()
        status_files.withhold_status_entries(organization)
        return
    _play_event(organization, deliveries.add_publisher_and_signing_host)
    _play_event(organization, events.release)
    _play_random_events(organization, after)
    discards.recover_from_split_view(organization, split_views.play_split_view(organization))
    _play_event(organization, deliveries.release_with_signature)
    status_files.withhold_status_entries(organization)


def _play_random_events(organization: RecoveryScenario, count: int) -> None:
    for _ in range(count):
        weights = _weigh_possible_events(organization)
        _play_event(organization, *organization.story.choices([*weights], [*weights.values()]))
        if organization.story.number >= _FIRST_EMERGENCY_SEED and escalations.can_escalate(organization):
            _play_event(organization, escalations.escalate)
    # Every incident is brought to its end, because most promises are about the time after the recovery.
    if organization.model.absent:
        _play_event(organization, restores.return_from_vacation)
    if organization.model.theft:
        _play_event(organization, events.recover_from_theft)


def _play_event(organization: RecoveryScenario, event: Event) -> None:
    event(organization)
    events.check_blocks(organization)
    check_consumers(organization)
    if organization.model.publisher:
        deliveries.check_targets(organization)


def _weigh_possible_events(organization: RecoveryScenario) -> dict[Event, int]:
    """Return the events that can happen now. Those that need a rare situation get a higher weight."""
    model = organization.model
    theft = model.theft
    request = model.unfinished_request
    can_release = model.can_release
    can_change_policy = model.can_change_policy
    is_theft_unnoticed = theft is not None and not theft.victim.is_blocked
    has_thief_in_root = theft is not None and theft.victim.is_in_root and theft.has_current_key
    can_recover = (
        theft is not None
        and sum(member is not theft.victim for member in model.available_root) >= ROOT_THRESHOLD
    )
    can_reset = organization.story.number >= _FIRST_EMERGENCY_SEED and can_change_policy and theft is None
    is_interrupted = request is not None and request.policy_number < model.policy_number
    can_repeat = request is not None and is_interrupted and events.can_continue(organization, request)

    table: list[tuple[Event, int, object]] = [
        (events.release, 2, can_release),
        (
            events.release_despite_future_rejection,
            2,
            can_release and events.members_who_can_misdate(organization),
        ),
        (events.revoke_release, 2, can_release and model.valid_releases),
        (events.leave_request_open, 1, can_release and request is None),
        (events.repeat_request, 8, can_release and can_repeat),
        (events.amend_policy, 3, can_change_policy),
        (events.rotate_key, 4 if theft else 1, can_change_policy),
        (events.lose_passphrase, 6, can_reset and events.members_who_can_be_reset(organization)),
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
        (deliveries.add_target, 3, can_change_policy and model.publisher),
        (deliveries.revoke_delivered_release, 3, can_release and deliveries.delivered_releases(organization)),
    ]
    return {event: weight for event, weight, is_possible in table if is_possible}
