# SPDX-License-Identifier: Apache-2.0
"""Tests the dates since which keys have been listed."""

from quorumseal.frozen import replace
from quorumseal.replay.policy_lookup import listed_since
from tests.harness.documents import DAY, signer
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.keys import key


def test_a_key_is_dated_from_the_start_of_its_latest_unbroken_listing() -> None:
    org = InMemoryOrg()
    start = org.now
    for label in "dan/new", "dan", "dan":
        org.wait(DAY)
        org.change(signers=(*POLICY.signers[:3], replace(signer("dan", "security"), keys=(key(label),))))
    org.wait(DAY)
    org.change(log=replace(org.state.policy.log, key=key("log/new")))

    since = listed_since(org.store, org.state.policy, org.state.root)
    assert since[key("alice").id] == start
    assert since[key("dan").id] == start + 2 * DAY
    assert since[key("log/new").id] == start + 4 * DAY
    assert key("dan/new").id not in since
