# SPDX-License-Identifier: Apache-2.0
"""People who follow ``list`` finish all work in random histories, unless a rule of the design is missing."""

from typing import Final

import pytest

from tests.harness.signed_elsewhere import FALSE_ALARM, stop_recording
from tests.liveness.explorer import explore
from tests.liveness.history import EVENT_WEIGHTS, IMAGE_WEIGHTS, WITNESS_AND_SEAT_WEIGHTS, History
from tests.liveness.outage import interrupt_request
from tests.liveness.reverts import REVERTS

pytestmark = pytest.mark.slow

EVERYDAY_SEEDS: Final = (6, 53, 305, 400, 428)
FURTHER_SEEDS: Final = (0, 13, 20, 46, 63, 297, 312, 438)
"""Together with the everyday histories, these include every event."""
REGRESSION_SEEDS: Final = (9152, 9245, 70148)
"""In these histories, another request once hid an approval that was never witnessed."""
DEEP_SEEDS: Final = range(460)


@pytest.mark.parametrize(
    "seed",
    [
        *EVERYDAY_SEEDS,
        *REGRESSION_SEEDS,
        *(pytest.param(seed, marks=pytest.mark.deep("extended")) for seed in FURTHER_SEEDS),
    ],
)
def test_people_who_follow_their_duties_finish_all_work(seed: int) -> None:
    explore(seed)


@pytest.mark.deep("extended")
def test_the_chosen_histories_include_every_event() -> None:
    played = set()
    for seed in EVERYDAY_SEEDS + FURTHER_SEEDS:
        history = History(seed, [])
        history.play()
        played.update(history.events)

    assert played == {event.__name__ for event in EVENT_WEIGHTS | WITNESS_AND_SEAT_WEIGHTS | IMAGE_WEIGHTS}


@pytest.mark.parametrize("name", REVERTS)
def test_a_revert_still_fits_the_products_code(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    REVERTS[name].bug.plant(monkeypatch)


@pytest.mark.deep("liveness")
@pytest.mark.parametrize("seed", DEEP_SEEDS)
def test_no_history_has_a_dead_end_or_refused_advice(seed: int, request: pytest.FixtureRequest) -> None:
    outcome = explore(seed)

    facts = ['have a confirmed "cannot finish"' if outcome.impossible else "finish all work"]
    if outcome.waiting_witnesses:
        facts.append("run the agent of a waiting witness")
    for event in (*WITNESS_AND_SEAT_WEIGHTS, History.request_lift, History.go_ahead, interrupt_request):
        if event.__name__ in outcome.events:
            facts.append(f"include {event.__name__}")

    for fact in facts:
        request.node.user_properties.append(("counted", f"Liveness histories that {fact}"))


@pytest.mark.deep("liveness")
@pytest.mark.parametrize("name", REVERTS)
def test_a_history_fails_if_a_rule_is_taken_out(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    revert = REVERTS[name]
    assert revert.seed in DEEP_SEEDS, "The history must be known to pass with the rule."
    revert.bug.plant(monkeypatch)

    with pytest.raises(AssertionError, match=f"^{revert.failure}"):
        explore(revert.seed)


@pytest.mark.slow
def test_a_history_fails_if_agents_do_not_record_their_signatures(monkeypatch: pytest.MonkeyPatch) -> None:
    stop_recording(monkeypatch)

    with pytest.raises(AssertionError, match=FALSE_ALARM):
        explore(1)
