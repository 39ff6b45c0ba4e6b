# SPDX-License-Identifier: Apache-2.0
"""Tests how a release record presents unusual decisions and endings."""

import pytest

from quorumseal.kernel.policy import Action
from quorumseal.record.timeline import ending_text
from quorumseal.replay.ceremony_state import EndReason
from tests.harness.documents import rejection
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg


def test_the_timeline_says_that_a_veto_concerns_only_emergencies() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.veto("bob", action=Action.BREAK_GLASS)

    assert org.record().timeline[-1].description == "vetoed emergency releases of the version"


def test_the_cause_of_an_ending_can_be_left_out() -> None:
    short = ending_text(EndReason.NO_ROOM, is_interrupted=False, with_cause=False)
    full = ending_text(EndReason.NO_ROOM, is_interrupted=False)

    assert full == f"{short} because the status file is full"


def test_a_hold_that_no_rule_allows_has_no_duration() -> None:
    org = InMemoryOrg(rules=POLICY.rules[:2])
    org.force_request(action="hold")

    (hold,) = org.record().requests

    assert hold.duration is None


@pytest.mark.parametrize("difference", ["none", "reason", "withheld reason", "signer", "emergency", "scope"])
def test_the_timeline_omits_only_a_veto_that_repeats_a_plain_rejection(difference: str) -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    if difference == "emergency":
        org.escalate(request)
    notes = org.decision_notes(why="Typo.")
    org.submit(rejection("bob", request, org.now, ROLES, notes=notes))

    org.veto(
        "carol" if difference in ("signer", "scope") else "bob",
        "Malware." if difference == "reason" else "Typo.",
        action=Action.RELEASE if difference == "scope" else Action.BREAK_GLASS,
    )
    if difference == "withheld reason":
        org.attachments.clear()

    has_veto = any(event.description.startswith("vetoed") for event in org.record().timeline)
    assert has_veto is (difference != "none")
