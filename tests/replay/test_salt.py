# SPDX-License-Identifier: Apache-2.0
from typing import Any

import pytest

from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.replay.salt import is_salt
from tests.harness.documents import START
from tests.harness.in_memory_org import POLICY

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
