# SPDX-License-Identifier: Apache-2.0
"""Tests what the state of a ceremony says about its decisions."""

from tests.harness.in_memory_org import InMemoryOrg


def test_a_rejection_is_an_objection_but_a_requesters_cancellation_is_not() -> None:
    org = InMemoryOrg()
    rejected = org.reject(org.approve(org.submit_request(), "carol"), "bob")
    assert [rejection.signer for rejection in org.ceremony_state_of(rejected).objections] == ["bob"]

    org = InMemoryOrg()
    canceled = org.cancel(org.submit_request("bob"), "bob")
    assert org.ceremony_state_of(canceled).objections == []
