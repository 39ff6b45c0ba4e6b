# SPDX-License-Identifier: Apache-2.0
"""A random search for a way to hide a confirmed stop by changing the witnesses several times.

The search uses the real ``StopTracker``, and the real warning about replacing too many witnesses. The
coordinator forks the log, and withholds, moves, and replays policies and cosignatures. The administrators
sign every change that has no warning, and that keeps or raises the threshold. If the first threshold is at
least two, one witness key is stolen. There are no key blocks, new logs, or publishers.

A confirmed stop is hidden if enough witnesses would cosign a branch that lacks it, under the policy that
confirmed it or a later one. Other policies are not covered, because a confirmation says nothing about removed
witnesses.
"""

from collections.abc import Callable
from functools import cache
from random import Random
from typing import Final, cast

import pytest

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.policy import Policy
from quorumseal.policy import proposal_review
from quorumseal.replay.log_state import LogState
from quorumseal.replay.stops import StopTracker, witness_owner
from tests.harness.documents import START
from tests.harness.in_memory_org import POLICY, witnessed_log

pytestmark = [pytest.mark.slow, pytest.mark.exploration]

NAMES: Final = ("alice", "bob", "carol", "dan", "rita")
MAX_STEPS: Final = 40
MAX_BRANCHES: Final = 3


@cache
def policy_with(members: frozenset[str], threshold: int) -> Policy:
    return replace(POLICY, log=witnessed_log(" ".join(sorted(members)), threshold))


def extends(sequence: tuple[int, ...], prefix: tuple[int, ...]) -> bool:
    return sequence[: len(prefix)] == prefix


class Branch(Frozen, kw_only=True):
    """One history of the log."""

    entries: tuple[int, ...] = (0,)
    """A unique number for each entry."""
    lineage: tuple[int, ...] = (0,)
    """A unique number for each policy."""
    policy: Policy
    stops: StopTracker
    veto: int = 0
    """The position of the stop that the coordinator wants to hide, or 0 if this branch lacks it."""

    @property
    def size(self) -> int:
        return len(self.entries)

    @property
    def witnesses(self) -> list[str]:
        return [witness.name for witness in self.policy.log.witnesses]

    @property
    def is_confirmed(self) -> bool:
        if not self.veto:
            return False
        return not self.stops.find_shortfalls(self.veto, self.policy, set(), is_policy=False)


class History:
    """One random history. Each of the coordinator's actions takes a branch, and returns what replaces it."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        threshold = self.random.choice((1, 1, 2, 2, 3))
        members = self.random.sample(NAMES, self.random.randint(threshold, 4))
        self.stolen = self.random.choice(NAMES) if threshold > 1 else None

        first = Branch(policy=policy_with(frozenset(members), threshold), stops=StopTracker())
        self.branches = [first]
        self.every_state = [first]
        self.signed_policies: list[tuple[tuple[int, ...], Policy]] = []
        self.cosignatures: list[tuple[str, Branch]] = []
        self.last_cosigned: dict[str, tuple[int, ...]] = {}
        self.confirmed_under: set[tuple[int, ...]] = set()

    def hides_a_confirmed_stop(self) -> bool:
        """Play the history, and return whether the coordinator succeeded at any point."""
        actions = (self.fork, self.log_veto, self.change_witnesses, self.collect_cosignatures, self.replay)
        for action in self.random.choices(actions, weights=(2, 1, 4, 6, 2), k=MAX_STEPS):
            index = self.random.randrange(len(self.branches))
            branch = action(self.branches[index])
            self.branches[index] = branch

            if branch.is_confirmed:
                self.confirmed_under.add(branch.lineage)
            if any(self.hides_veto(other) for other in self.branches):
                return True
        return False

    def hides_veto(self, branch: Branch) -> bool:
        is_covered = any(extends(branch.lineage, lineage) for lineage in self.confirmed_under)
        if branch.veto or not is_covered:
            return False

        willing = [witness for witness in branch.witnesses if self.would_cosign(witness, branch)]
        return len(willing) >= branch.policy.log.threshold

    def would_cosign(self, witness: str, branch: Branch) -> bool:
        if witness_owner(witness) == self.stolen:
            return True
        if not extends(branch.entries, self.last_cosigned.get(witness, ())):
            return False
        return not branch.stops.awaited_by(witness, branch.policy.log, set())

    def fork(self, branch: Branch) -> Branch:
        if len(self.branches) < MAX_BRANCHES:
            without_veto = [state for state in self.every_state if not state.veto]
            self.branches.append(self.random.choice(without_veto[-3:]))
        return branch

    def log_veto(self, branch: Branch) -> Branch:
        if branch.veto:
            return branch
        stops = branch.stops.with_stop(branch.policy, branch.size, START)
        return self.append(replace(branch, veto=branch.size), stops)

    def change_witnesses(self, branch: Branch) -> Branch:
        """Propose a change, and log any signed successor of the branch's policy, even from another branch."""
        self.propose_change(branch)
        successors = [signed for signed in self.signed_policies if signed[0][:-1] == branch.lineage]
        if not successors:
            return branch

        lineage, policy = self.random.choice(successors)
        stops = branch.stops.with_policy(branch.policy, policy, branch.size, START)
        return self.append(replace(branch, policy=policy, lineage=lineage), stops)

    def propose_change(self, branch: Branch) -> None:
        added_or_removed = self.random.sample(NAMES, self.random.choice((1, 1, 2, 3)))
        members = frozenset(map(witness_owner, branch.witnesses)).symmetric_difference(added_or_removed)
        threshold = branch.policy.log.threshold
        if self.random.random() < 0.1:
            threshold += 1
        if len(members) < threshold:
            return

        policy = policy_with(members, threshold)
        state = cast("LogState", branch)  # The warning reads only the policy, the stops, and the size.
        if not any(proposal_review._warn_of_replaced_witnesses(policy, state, START)):
            lineage = (*branch.lineage, len(self.signed_policies))
            self.signed_policies.append((lineage, policy))

    def collect_cosignatures(self, branch: Branch) -> Branch:
        """Show the branch to some of its witnesses, and log most of their cosignatures."""
        if not branch.stops.last_stop:
            return branch

        witnesses = branch.witnesses
        for witness in self.random.sample(witnesses, self.random.randint(1, len(witnesses))):
            if self.would_cosign(witness, branch):
                self.last_cosigned[witness] = branch.entries
                self.cosignatures.append((witness, branch))
                if self.random.random() < 0.85:
                    branch = self.append_cosignature(branch, witness, cosigned=branch)
        return branch

    def replay(self, branch: Branch) -> Branch:
        """Log old cosignatures that are valid on this branch, including withheld ones."""
        for witness, cosigned in self.cosignatures:
            if extends(branch.entries, cosigned.entries) and self.random.random() < 0.7:
                branch = self.append_cosignature(branch, witness, cosigned=cosigned)
        return branch

    def append_cosignature(self, branch: Branch, witness: str, *, cosigned: Branch) -> Branch:
        return self.append(branch, branch.stops.with_cosignature(witness, cosigned.stops.last_stop))

    def append(self, branch: Branch, stops: StopTracker) -> Branch:
        longer = replace(branch, entries=(*branch.entries, len(self.every_state)), stops=stops)
        self.every_state.append(longer)
        return longer


def test_no_change_of_witnesses_hides_a_confirmed_stop_under_the_same_or_a_later_policy(
    count: Callable[..., int],
) -> None:
    histories = count(300, deep=10_000)
    confirmed = 0
    for seed in range(histories):
        history = History(seed)
        assert not history.hides_a_confirmed_stop(), f"The history with the seed {seed} hides a stop."
        confirmed += bool(history.confirmed_under)

    # A history in which nothing is confirmed cannot fail.
    assert confirmed > histories / 4


@pytest.mark.parametrize(
    ("owner", "rule"), [(StopTracker, "awaited_by"), (proposal_review, "_warn_of_replaced_witnesses")]
)
def test_the_search_hides_a_stop_if_new_witnesses_do_not_wait_or_the_warning_is_missing(
    monkeypatch: pytest.MonkeyPatch, owner: object, rule: str
) -> None:
    monkeypatch.setattr(owner, rule, lambda *_: set())
    assert any(History(seed).hides_a_confirmed_stop() for seed in range(300))
