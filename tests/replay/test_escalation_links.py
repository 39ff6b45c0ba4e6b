# SPDX-License-Identifier: Apache-2.0
"""Tests which regular requests belong to an emergency."""

from quorumseal.replay.escalation import barred_approvers, escalates, find_partner, is_called_off
from tests.harness.documents import subject
from tests.harness.in_memory_org import POLICY, InMemoryOrg


def test_an_emergency_without_notes_escalates_nothing() -> None:
    org = InMemoryOrg()
    emergency = org.draft(action="break-glass", notes=None)

    assert not escalates(emergency, org.draft())


def test_canceling_a_request_for_other_files_does_not_call_off_an_emergency() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    emergency = org.escalate(regular)
    other_build = org.force_request(artifacts=(subject(content=b"other"),))

    org.cancel(other_build, "rita")
    assert not is_called_off(emergency, org.store, frozenset())

    org.cancel(regular, "rita")
    assert is_called_off(emergency, org.store, frozenset())


def test_a_later_request_is_the_partner_of_an_emergency_only_while_it_is_open() -> None:
    org = InMemoryOrg()
    emergency = org.ceremony_state_of(org.submit_request(action="break-glass"))
    regular = org.submit_request("bob")
    assert find_partner(emergency, [org.ceremony_state_of(regular)]) is not None

    org.cancel(regular, "bob")
    assert find_partner(emergency, [org.ceremony_state_of(regular)]) is None


def test_the_author_is_barred_from_an_emergency_that_has_no_rule() -> None:
    org = InMemoryOrg(rules=POLICY.rules[:2])
    regular = org.ceremony_state_of(org.submit_request("bob"))
    emergency = org.ceremony_state_of(org.force_request(action="break-glass"))

    assert barred_approvers(emergency, regular) == {"bob"}
