# SPDX-License-Identifier: Apache-2.0
"""Tests that readers refuse entries which an honest coordinator never writes."""

from tests.harness.agents import code_of
from tests.harness.documents import sign
from tests.harness.in_memory_org import InMemoryOrg


def test_a_request_entry_that_names_no_ceremony_is_refused() -> None:
    org = InMemoryOrg()
    body = sign(org.draft(), "rita").to_json()
    size = len(org.store.entries)

    assert code_of(lambda: org.force("statement", body)) == "ceremony.chain"
    assert len(org.store.entries) == size
