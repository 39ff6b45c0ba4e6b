# SPDX-License-Identifier: Apache-2.0
"""The API uses strings instead of enums, so its comments are a client's only list of each field's values."""

import re
from pathlib import Path
from typing import Final

import pytest

from quorumseal.kernel.policy import Action
from quorumseal.record import key_kinds
from quorumseal.record.awaited_holders import HolderReason
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.release_record import ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.rules.delivery import DeliveryReason, DeliveryState
from quorumseal.rules.release_validity import Validity

(PROTO_FILE,) = (Path(__file__).parents[2] / "protos").rglob("coordinator.proto")
VALUES: Final[dict[str, set[str]]] = {
    # Only a release record can call an ending unexplained.
    "SubmitStatementResponse.request_state": {"open", *EndReason} - {EndReason.UNEXPLAINED},
    "AwaitedHolder.reason": set(HolderReason),
    "Verdict.state": set(ReleaseState),
    "Verdict.validity": set(Validity),
    "Request.action": set(Action),
    "Request.end_reason": set(EndReason),
    "KeyKind.type": set(key_kinds._DESCRIPTIONS),
    "Finding.severity": set[str](Severity) - {Severity.WAITING},  # A finding refuses that level.
    "NextStep.action": set(PendingAction),
    "Delivery.state": set(DeliveryState),
    "Delivery.reason": set(DeliveryReason),
}


def read_listed_values() -> dict[str, list[str]]:
    """Return the quoted words in the comment of each string field, by its message and name."""
    listed = {}
    messages = []
    comment = ""
    for line in map(str.strip, PROTO_FILE.read_text().splitlines()):
        if line.startswith("//"):
            comment += line
            continue

        if line.endswith("{"):
            messages.append(line.split()[1])
        elif line == "}":
            messages.pop()
        elif field := re.search(r"\bstring (\w+) =", line):
            listed[f"{messages[-1]}.{field[1]}"] = re.findall(r'"([a-z_-]+)"', comment)
        comment = ""
    return listed


@pytest.mark.parametrize("field", VALUES)
def test_a_comment_lists_exactly_the_values_of_its_field(field: str) -> None:
    assert set(read_listed_values()[field]) == VALUES[field]


def test_the_next_steps_are_listed_in_their_order_of_urgency() -> None:
    assert read_listed_values()["NextStep.action"] == list(PendingAction)


def test_every_comment_with_a_list_of_values_is_checked() -> None:
    with_list = {field for field, values in read_listed_values().items() if len(values) > 2}

    assert with_list == set(VALUES)
