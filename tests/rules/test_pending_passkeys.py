# SPDX-License-Identifier: Apache-2.0
"""Tests for when a signer who has only a passkey is notified, and for the link that they get."""

import pytest

from quorumseal.frozen import replace
from quorumseal.rules.pending_approvers import approvers_to_notify, find_passkey_page
from tests.harness.documents import need, rule, signer
from tests.harness.in_memory_org import POLICY, REQUESTER_ROLES, SETTINGS, InMemoryOrg


def org_of(engineers: int, approval_order: tuple[str, ...] = ()) -> InMemoryOrg:
    signers = (*POLICY.signers, signer("erin", "engineering"), signer("pia/phone", "product"))
    rules = (rule("release", (need("engineering", engineers), need("product")), REQUESTER_ROLES),)
    return InMemoryOrg(
        signers=signers, rules=rules, notes=replace(SETTINGS, approval_order=approval_order).to_json()
    )


@pytest.mark.parametrize(
    ("engineers", "approval_order", "approved", "asked"),
    [
        (1, (), "", "alice bob erin"),
        (1, (), "alice", "pia"),
        (3, (), "alice", "bob erin"),
        (3, (), "alice bob/phone", "erin"),
        (3, (), "alice bob", "erin pia"),
        (2, ("product", "engineering"), "", "pia"),
    ],
)
def test_passkey_approvers_are_notified_after_an_agent_approval_or_if_no_agent_is_invited(
    engineers: int, approval_order: tuple[str, ...], approved: str, asked: str
) -> None:
    org = org_of(engineers, approval_order)
    ceremony_state = org.ceremony_state_of(org.approve(org.submit_request(), approved))
    assert approvers_to_notify(ceremony_state, org.state) == set(asked.split())


def test_the_approval_page_url_is_found_only_for_a_signer_with_an_unblocked_passkey() -> None:
    org = org_of(1)
    ceremony_state = org.ceremony_state_of(org.submit_request())
    page = "https://approve.acme.example"
    assert [find_passkey_page(name, ceremony_state, org.state) for name in ("pia", "alice")] == [page, None]
    org.block("pia", "alice bob")
    assert find_passkey_page("pia", ceremony_state, org.state) is None
