# SPDX-License-Identifier: Apache-2.0
"""Tests which vetoes only accompany a rejection, so that screens may show both as one."""

from quorumseal.kernel.policy import Action
from quorumseal.record.plain_rejections import find_plain_rejections
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.vetoes import list_vetoes
from tests.harness.in_memory_org import InMemoryOrg


def list_plain_rejecters(org: InMemoryOrg) -> list[list[str]]:
    """Return the signers of the rejections that each veto accompanies."""
    ceremonies = ceremonies_of(org.store, "widget", "1.0")
    found = (find_plain_rejections(veto, ceremonies) for veto in list_vetoes(org.store, "widget", "1.0"))
    return [[rejection.signer for rejection in rejections] for rejections in found]


def test_a_veto_of_emergencies_accompanies_its_own_signers_rejection_until_there_is_an_emergency() -> None:
    org = InMemoryOrg()
    org.reject(org.approve(org.submit_request(), "carol"), "bob")
    for name in "bob", "alice":
        org.veto(name, action=Action.BREAK_GLASS)
    assert list_plain_rejecters(org) == [["bob"], []]

    org.submit_request(action="break-glass")
    assert list_plain_rejecters(org) == [[], []]


def test_a_veto_of_the_version_accompanies_nothing() -> None:
    org = InMemoryOrg()
    org.reject(org.submit_request(), "carol", "")
    org.veto("carol")
    assert list_plain_rejecters(org) == [[]]


def test_a_requesters_cancellation_is_no_rejection() -> None:
    org = InMemoryOrg()
    org.cancel(org.submit_request("bob"), "bob")
    org.veto("bob", action=Action.BREAK_GLASS)
    assert list_plain_rejecters(org) == [[]]
