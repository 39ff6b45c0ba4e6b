# SPDX-License-Identifier: Apache-2.0
"""A release record names the people who vetoed its version."""

from quorumseal.record.next_steps import PendingAction
from quorumseal.record.release_record import ReleaseState
from tests.harness.in_memory_org import InMemoryOrg


def test_the_record_has_the_vetoer_and_the_reason() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.veto()

    record = org.record()

    assert record.verdict.state is ReleaseState.REJECTED
    assert record.requests[0].ended_by == ("carol",)
    assert [event.comment for event in record.timeline] == [None, "Malware.", None]
    assert record.late_vetoers == ()


def test_a_release_that_lists_a_veto_overrides_it() -> None:
    org = InMemoryOrg()
    org.veto()
    org.release()

    assert org.record().requests[0].overrides == ("carol",)
    assert org.record().late_vetoers == ()


def test_nobody_is_asked_to_ratify_a_vetoed_emergency() -> None:
    org = InMemoryOrg()
    org.release(action="break-glass")
    org.veto()

    assert org.record().late_vetoers == ("carol",)
    assert [step.action for step in org.record().next_steps] == [PendingAction.REPORT, PendingAction.HOLD]
