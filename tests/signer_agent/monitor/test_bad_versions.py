# SPDX-License-Identifier: Apache-2.0
"""Checks that marking an npm version as bad also covers the dist-tags that pointed to it."""

from datetime import UTC, datetime, timedelta

from quorumseal.statements.shipped_list import Label
from signer_agent.monitor.findings import Judge, Status, find_problem
from signer_agent.monitor.items import Item, Location
from signer_agent.monitor.ledger import Sighting


def test_restoring_a_tag_is_not_a_rollback_if_only_the_version_was_listed_as_bad() -> None:
    start = datetime(2027, 1, 4, tzinfo=UTC)
    good = "a" * 64
    bad = "b" * 64
    restored = Item(name="tag latest", tag="latest", version="1.1.0", fingerprint=good)
    hijacked = Item(name="tag latest", tag="latest", version="1.1.1", fingerprint=bad)
    shipped = {
        ("npm:widget", "tag latest", good): Label.KEPT,
        ("npm:widget", "tag latest", bad): Label.KEPT,
        ("npm:widget", "1.1.1", bad): Label.BAD,
    }
    sightings = {
        restored.key: Sighting(item=restored, since=start),
        hijacked.key: Sighting(item=hijacked, since=start + timedelta(hours=1), is_served=False),
    }
    rows = Judge(Location.parse("npm:widget"), (), (), shipped).judge_all(sightings)
    assert [row.status for row in rows] == [Status.KEPT, Status.INVALID]
    assert [find_problem(row, rows[:1], {restored.name}) for row in rows] == [None, None]
