# SPDX-License-Identifier: Apache-2.0
"""The lookups that replace a scan return exactly the entries that they promise."""

from quorumseal.replay import index_keys
from quorumseal.replay.log_store import find_backward
from quorumseal.replay.policy_lookup import all_policies, policies_changing
from tests.harness.documents import signer
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key


def test_a_backward_search_excludes_both_bounds() -> None:
    org = InMemoryOrg()
    for version in "1234":
        org.release(version)
    commits = [*org.store.find(index_keys.COMMITS)]
    assert [*find_backward(org.store, index_keys.COMMITS)] == commits[::-1]
    between = find_backward(
        org.store, index_keys.COMMITS, after=commits[0].position, before=commits[3].position
    )
    assert [*between] == [commits[2], commits[1]]


def test_only_the_policies_that_add_or_drop_a_key_are_found() -> None:
    org = InMemoryOrg()
    usual = org.state.policy.signers
    erin = signer("erin", "security")
    for added in [erin], [erin], [], []:
        org.change(signers=(*usual, *added))
    policies = all_policies(org.store)
    assert policies_changing(org.store, "erin", key("erin").id) == [policies[1], policies[3]]
    assert policies_changing(org.store, "stranger") == []
