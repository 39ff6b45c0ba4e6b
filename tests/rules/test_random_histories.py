# SPDX-License-Identifier: Apache-2.0
"""Runs random sequences of actions, and checks the invariants after each action."""

from collections.abc import Callable
from random import Random

import pytest

from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import find_ceremonies
from quorumseal.replay.log_state import revocations_of
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.rules.state_machine import next_timer_at
from quorumseal.rules.termination import find_end_reason
from quorumseal.statements.notes import Extension
from tests.harness.documents import DAY, HOUR, MINUTE, subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.kernel.results import OK
from tests.rules.submission_helpers import approves, asks, attempt, declares, rejects, verdict

PEOPLE = ("alice", "bob", "bob/phone", "carol", "dan", "dan/spare", "rita")


def act(org: InMemoryOrg, chance: Random) -> None:
    by = chance.choice(PEOPLE)
    action = chance.choice(["release", "release", "break-glass", "hold", "revoke"])
    files = (subject(content=chance.choice([b"a", b"b", b"c", b"d"])),)
    known = frozenset(outcome.commit for outcome in revocations_of(org.state, org.store))
    lifts = known if action == "release" and chance.random() < 0.5 else frozenset()
    acts: list[tuple[float, Callable[[], object]]] = [
        (10, lambda: asks(org, by, action, chance.choice("123"), artifacts=files, lifts=lifts)),
        (3, lambda: attempt(org, org.cosign_checkpoint, chance.choice(["alice", "bob", "carol"]))),
        (2, lambda: org.wait(chance.choice([10 * MINUTE, HOUR, DAY]))),
        (0.2, lambda: attempt(org, org.block, chance.choice(["carol", "dan"]), by)),
        (0.2, lambda: attempt(org, org.change)),
    ]
    if org.state.open_ceremonies:
        asked = chance.choice(list(org.state.open_ceremonies.values())).request
        acts += [
            (25, lambda: approves(org, asked, by)),
            (2, lambda: rejects(org, asked, by)),
            (2, lambda: declares(org, Extension, by, request=asked.digest, deadline=org.now + 4 * DAY)),
        ]
    chance.choices([action for _, action in acts], [weight for weight, _ in acts])[0]()


@pytest.mark.slow
@pytest.mark.exploration
@pytest.mark.parametrize("seed", range(2))
def test_random_histories_leave_no_overdue_request_and_no_version_valid_with_two_sets_of_files(
    seed: int,
) -> None:
    org = InMemoryOrg()
    chance = Random(seed)
    for _ in range(200):
        org.wait(MINUTE)
        act(org, chance)
        state = org.state
        assert not any(
            find_end_reason(ceremony_state, state, org.store, at=org.now)
            for ceremony_state in state.open_ceremonies.values()
        )
        assert org.now < next_timer_at(state)
    assert read_snapshot(write_snapshot(org.state), org.store) == org.state

    org.cosign_checkpoint("alice")
    released = find_ceremonies(org.store, index_keys.released("widget"))
    assert released
    unrevoked = set()
    for ceremony_state in released:
        condition = validity_of(ceremony_state, org.state, org.store, at=org.now).condition
        assert not ceremony_state.is_witnessed or (verdict(org, ceremony_state.request) == OK) == (
            condition is Validity.GOOD
        )
        if condition is not Validity.REVOKED:
            unrevoked.add((ceremony_state.request.version, ceremony_state.request.artifacts))
    assert len(unrevoked) == len({version for version, _ in unrevoked})
