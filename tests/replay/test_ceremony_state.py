# SPDX-License-Identifier: Apache-2.0
"""Tests what the state of a ceremony says about its decisions."""

from quorumseal.replay import index_keys
from tests.harness.in_memory_org import InMemoryOrg


def test_a_rejection_is_an_objection_but_a_requesters_cancellation_is_not() -> None:
    org = InMemoryOrg()
    rejected = org.reject(org.approve(org.submit_request(), "carol"), "bob")
    assert [rejection.signer for rejection in org.ceremony_state_of(rejected).objections] == ["bob"]

    org = InMemoryOrg()
    canceled = org.cancel(org.submit_request("bob"), "bob")
    assert org.ceremony_state_of(canceled).objections == []


def test_the_history_before_the_end_of_a_request_omits_its_abort_entry_and_all_later_entries() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    entries = index_keys.ceremony(request.digest)
    assert org.ceremony_state_of(request).history_before_end(org.store) is org.store

    org.cancel(request, "rita")
    requested, canceled, aborted = org.store.find(entries)
    earlier = org.ceremony_state_of(request).history_before_end(org.store)

    assert earlier.find(entries) == [requested, canceled]
    assert earlier.find(entries, newest=1, before=aborted.position + 1) == [canceled]
    assert earlier.find(entries, before=canceled.position) == [requested]
