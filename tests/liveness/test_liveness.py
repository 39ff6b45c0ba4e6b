# SPDX-License-Identifier: Apache-2.0
"""People who follow ``list`` finish all work in random histories, unless a rule of the design is missing."""

from typing import Final

import pytest

from tests.liveness.explorer import explore
from tests.liveness.history import EVENT_WEIGHTS, History
from tests.liveness.reverts import REVERTS

pytestmark = pytest.mark.slow

EVERYDAY_SEEDS: Final = (0, 6, 13, 20, 46, 53, 63, 297)
DEEP_SEEDS: Final = range(300)


@pytest.mark.parametrize("seed", EVERYDAY_SEEDS)
def test_people_who_follow_their_duties_finish_all_work(seed: int) -> None:
    explore(seed)


def test_the_everyday_histories_include_every_event() -> None:
    played = set()
    for seed in EVERYDAY_SEEDS:
        history = History(seed, [])
        history.play()
        played.update(history.events)

    assert played == {event.__name__ for event in EVENT_WEIGHTS}


@pytest.mark.parametrize("name", REVERTS)
def test_a_revert_still_fits_the_products_code(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    REVERTS[name].bug.plant(monkeypatch)


@pytest.mark.deep("liveness")
@pytest.mark.parametrize("seed", DEEP_SEEDS)
def test_no_history_has_a_dead_end_or_refused_advice(seed: int, request: pytest.FixtureRequest) -> None:
    impossible = explore(seed).impossible

    result = 'have a confirmed "cannot finish"' if impossible else "finish all work"
    request.node.user_properties.append(("counted", f"Liveness histories that {result}"))


@pytest.mark.deep("liveness")
@pytest.mark.parametrize("name", REVERTS)
def test_a_history_fails_if_a_rule_is_taken_out(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    revert = REVERTS[name]
    assert revert.seed in DEEP_SEEDS, "The history must be known to pass with the rule."
    revert.bug.plant(monkeypatch)

    with pytest.raises(AssertionError, match=f"^{revert.failure}"):
        explore(revert.seed)
