# SPDX-License-Identifier: Apache-2.0
"""Tests finding the vetoes that name no request."""

from quorumseal.replay import index_keys
from quorumseal.replay.vetoes import vetoes_among
from tests.harness.in_memory_org import InMemoryOrg


def test_only_veto_statements_are_picked_from_the_stops() -> None:
    org = InMemoryOrg()
    org.reject(org.submit_request(), "dan")
    veto = org.veto()

    assert vetoes_among(org.store.find(index_keys.STOPS)) == [veto]
