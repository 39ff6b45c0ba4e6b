# SPDX-License-Identifier: Apache-2.0
"""Tests how a release record presents unusual decisions and endings."""

from quorumseal.kernel.policy import Action
from quorumseal.record.timeline import ending_text
from quorumseal.replay.ceremony_state import EndReason
from tests.harness.in_memory_org import POLICY, InMemoryOrg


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
