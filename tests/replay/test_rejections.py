# SPDX-License-Identifier: Apache-2.0
"""Tests reading the rejections of a request from the log."""

from quorumseal.replay.vetoes import read_veto
from tests.harness.documents import rejection
from tests.harness.in_memory_org import ROLES, InMemoryOrg


def test_an_approver_is_not_among_the_rejecters() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    org.approve(request, "alice")
    org.reject(request, "bob")

    assert org.ceremony_state_of(request).rejecters_after(0) == {"bob"}


def test_a_veto_with_unreadable_notes_has_a_signer_but_no_reason() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    notes = {"reason": org.attach("Malware."), "future": 1}
    org.force("statement", rejection("carol", request, org.now, ROLES, notes=notes).to_json(), request)

    veto = read_veto(org.store.entries[-1], org.store)

    assert veto.signer == "carol"
    assert veto.reason is None
