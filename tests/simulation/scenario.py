# SPDX-License-Identifier: Apache-2.0
"""The seeded source of randomness for a simulation, and the readable account of what happened in it."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from random import Random


class RandomScenario(Random):
    """A simulation's only source of randomness. Choose from sequences, because set order varies by run."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self.number = seed
        self.lines: list[str] = []
        self.reached: Counter[str] = Counter()
        """Kinds of event and of verdict, so that a run can show that it was not vacuous."""

    def tell(self, *lines: str) -> None:
        self.lines.extend(lines)

    def reach(self, *kinds: str) -> None:
        self.reached.update(kinds)

    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def in_turn[T](self, items: Sequence[T]) -> T:
        """Choose by the seed, so that a short run of consecutive seeds still covers every item."""
        return items[self.number % len(items)]

    def some[T](self, items: Sequence[T], probability: float = 0.5) -> list[T]:
        return [item for item in items if self.chance(probability)]


def explore(play: Callable[[RandomScenario], None], seeds: Iterable[int]) -> Counter[str]:
    """Run one simulation for each seed, and return the situations that the simulations covered."""
    reached = Counter[str]()
    for seed in seeds:
        story = RandomScenario(seed)
        try:
            play(story)
        except Exception as failure:
            failure.add_note("\n  ".join([f"The story of seed {seed}:", *story.lines]))
            raise
        reached += story.reached
    return reached


def assert_reached(reached: Counter[str], kinds: Iterable[str]) -> None:
    assert [kind for kind in kinds if not reached[kind]] == [], f"the run was vacuous; it reached {reached}"


def in_words(names: Iterable[str]) -> str:
    return ", ".join(sorted(names)) or "none"
