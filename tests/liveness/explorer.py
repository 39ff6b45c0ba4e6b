# SPDX-License-Identifier: Apache-2.0
"""Plays one history, lets people follow their advice, and judges the result."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final, NamedTuple

import pytest

from quorumseal.errors import ExitCode, QuorumsealError
from quorumseal.record.next_steps import PendingAction
from quorumseal.replay import ceremony_state, index_keys
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.log_store import LogHistory
from tests.harness.clean_audit import check_audit_is_clean
from tests.harness.documents import DAY
from tests.harness.liveness_org import VERSIONS, Organization
from tests.liveness.advice import Team
from tests.liveness.history import History
from tests.liveness.laptops import Laptops, open_laptops
from tests.liveness.oracle import Goal, Need
from tests.liveness.outage import interrupt_request

_REQUESTS: Final = ("request {}", "request {} FILE --accept-warnings other-request", "approve {}")
_ATTEMPTS: Final = {
    Need.RELEASE: _REQUESTS,
    Need.RATIFICATION: _REQUESTS,
    Need.VALIDITY: _REQUESTS,
    Need.SIGNATURE: _REQUESTS,
    Need.EMERGENCY: ("break-glass {} --reason TEXT", "break-glass {} FILE --reason TEXT"),
    Need.HOLD: ("hold {} --reason TEXT",),
    Need.REVOCATION: ("revoke {} --reason TEXT",),
    Need.STOP: ("hold {} --reason TEXT", "revoke {} --reason TEXT"),
    Need.DELIVERY: ("publish {}",),
}
"""The commands that could meet each need. No rule can prevent the needs that are not listed here."""


class Outcome(NamedTuple):
    """What happened in a history that passed."""

    events: set[str]
    followed: set[str]
    waiting_witnesses: set[str]
    impossible: set[Goal]
    """What the administrators were rightly told cannot be finished."""


def explore(seed: int, trace: list[str] | None = None) -> Outcome:
    """Check one history, and append a line for each event and command to ``trace``.

    Raises:
        AssertionError: The advice was wrong or incomplete. The message starts with the kind of failure.
    """
    trace = [] if trace is None else trace
    try:
        with _cached_ceremonies():
            return _explore(seed, trace)
    except AssertionError as error:
        error.add_note("\n".join([*trace, f"To replay this history:  python -m tests.liveness {seed}"]))
        raise


def summarize(outcomes: Sequence[Outcome]) -> str:
    impossible = sum(bool(outcome.impossible) for outcome in outcomes)
    return f'Histories that passed: {len(outcomes)}. Of those, {impossible} had a confirmed "cannot finish".'


@contextmanager
def _cached_ceremonies() -> Iterator[None]:
    """Rebuild a ceremony only once from the same entries, which saves two thirds of the time."""
    load = ceremony_state.load_ceremony
    loaded: dict[object, CeremonyState] = {}

    def load_once(history: LogHistory, request: str, *, before: int | None = None) -> CeremonyState:
        found = history.find(index_keys.ceremony(request), before=before)
        entries = tuple((stored.position, stored.data) for stored in found)
        if entries not in loaded:
            loaded[entries] = load(history, request, before=before)
        return loaded[entries]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ceremony_state, "load_ceremony", load_once)
        yield


def _explore(seed: int, trace: list[str]) -> Outcome:
    history = History(seed, trace)
    history.play()
    org = history.org

    with open_laptops(org) as laptops:
        if history.has_outage:
            interrupt_request(history, laptops, seed, trace)

        team = Team(org, history.oracle, laptops, seed, trace)
        trace.append("From now on, people only follow advice.")
        team.check_repetitions()
        impossible = _finish_work(history, team, laptops, trace)

        if any(org.is_held(version) for version in VERSIONS):
            trace.append("The holds expire.")
            org.wait(4 * DAY)
            impossible |= _finish_work(history, team, laptops, trace)

    # Releases can finish without some witnesses, but a change of witnesses is confirmed only by all of them.
    lagging = org.witnesses.intersection(agent.owner for agent in org.state.stops.lagging)
    assert not lagging, f"Stalled witness: the agents of {sorted(lagging)} never cosign."

    # A false abort is the only entry that a history writes without the coordinator's state machine.
    if History.abort_falsely.__name__ not in history.events:
        check_audit_is_clean(org.export(), at=org.now)
    return Outcome(set(history.events), team.followed, team.waiting_witnesses, impossible)


def _finish_work(history: History, team: Team, laptops: Laptops, trace: list[str]) -> set[Goal]:
    """Have people follow their advice, and return the work that is confirmed to be impossible."""
    team.follow_advice()
    unfinished = history.oracle.unfinished()

    for administrator in history.org.administrators:
        duties = team.last_duties[administrator]
        reported = {duty.version for duty in duties if duty.action is PendingAction.CANNOT_FINISH}
        for goal in sorted(unfinished):
            is_explained = goal.version in reported and goal.need in _ATTEMPTS
            assert is_explained, f"Dead end: nobody is told about {goal}."

        # A hold would refuse every attempt anyway, so its version is judged after it has expired.
        held = set(filter(history.org.is_held, VERSIONS))
        needless = reported - held - {goal.version for goal in unfinished}
        assert not needless, f"False alarm: nothing is left to finish for {sorted(needless)}."

    for goal in sorted(unfinished):
        trace.append(f"Everybody tries to finish {goal}, which is said to be impossible.")
        _try_everything(goal, history.org, laptops)
        team.follow_advice()
        assert goal in history.oracle.unfinished(), f"False alarm: {goal} could be finished."
    return unfinished


def _try_everything(goal: Goal, org: Organization, laptops: Laptops) -> None:
    for template in _ATTEMPTS[goal.need]:
        arguments = template.format(f"widget@{goal.version}")
        if org.target.is_image:
            arguments = arguments.replace("FILE", "--image IMAGE")
        command = laptops.fill_in(f"quorumseal {arguments}", goal.version)
        for name in org.laptop_users:
            result = laptops.run(name, command)
            assert result.exit != ExitCode.INTERNAL_ERROR, result.text

    if _ATTEMPTS[goal.need] == _REQUESTS:
        with suppress(QuorumsealError):
            org.run_job(goal.version)
