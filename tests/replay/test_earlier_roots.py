# SPDX-License-Identifier: Apache-2.0
"""Tests that a policy entry must repeat the earlier roots exactly, also if it starts a new log."""

from typing import Any, Final

import pytest

from quorumseal.replay.appending import append_entry
from tests.harness.agents import code_of
from tests.harness.damaged_roots import DAMAGES, Damage, with_roots
from tests.harness.in_memory_org import ROOT, InMemoryOrg, witnessed_log

CHANGES: Final[dict[str, dict[str, Any]]] = {
    "renewal": {},
    "new root": {"root": ROOT},
    "new log": {"log": witnessed_log(origin="acme/2")},
    "recovery": {"log": witnessed_log(origin="acme/2", by="log/2")},
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("damage", DAMAGES.values(), ids=DAMAGES)
def test_a_policy_entry_that_changes_the_earlier_roots_is_refused(damage: Damage, change: str) -> None:
    org = InMemoryOrg()
    org.change(root=ROOT)
    entry = with_roots(org, org.propose(**CHANGES[change]), damage)
    size = len(org.store.entries)

    assert code_of(lambda: append_entry(org.state, entry, org.store, at=org.now)) == "root.chain"
    assert len(org.store.entries) == size


@pytest.mark.parametrize("change", CHANGES)
def test_an_honest_coordinator_keeps_the_earlier_roots_with_their_signatures(change: str) -> None:
    org = InMemoryOrg()
    org.change("alice bob carol", root=ROOT)
    earlier = org.state.signed.roots

    org.change(**CHANGES[change])

    assert org.state.signed.roots[:2] == earlier
