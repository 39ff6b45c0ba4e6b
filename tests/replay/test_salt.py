# SPDX-License-Identifier: Apache-2.0
from typing import Any

import pytest

from coordinator.membership.membership import adopt_first_valid
from coordinator.writer.batch import LogKeys
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.salt import is_salt
from quorumseal.rules.state_machine import CoordinatorStateMachine
from tests.harness.documents import START
from tests.harness.in_memory_org import POLICY, first_proposal
from tests.harness.keys import secret

SALT = "0f" * 16


@pytest.mark.parametrize(
    ("body", "position", "expected"),
    [
        ({"salt": SALT}, 2, True),
        ({"salt": SALT}, 3, False),
        ({"salt": SALT, "payload": ""}, 2, False),
        ({"salt": SALT * 2}, 2, False),
        ({"salt": 1}, 2, False),
    ],
)
def test_only_an_exact_salt_at_the_start_of_the_log_counts(body: Any, position: int, expected: bool) -> None:
    note = Entry(type=EntryType.NOTE, at=START, policy=POLICY.digest, body=body)
    assert is_salt(note, position) is expected


def test_two_logs_with_the_same_policy_key_and_time_get_different_salts() -> None:
    proposal = first_proposal()
    salts = []
    for store in MemoryStore(), MemoryStore():
        state_machine = CoordinatorStateMachine(None, store, at=START)
        adopt_first_valid(state_machine, [proposal], LogKeys(lambda: [secret("log")]))
        (salt,) = (stored.entry.body for stored in store.entries if is_salt(stored.entry, stored.position))
        salts.append(salt)

    assert salts[0] != salts[1]
