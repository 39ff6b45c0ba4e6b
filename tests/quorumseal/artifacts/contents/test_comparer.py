# SPDX-License-Identifier: Apache-2.0
"""Inventories are compared in a process of its own, which cannot keep a person waiting."""

import pytest

from quorumseal.artifacts.contents import comparer
from quorumseal.artifacts.contents.changes import find_changes
from quorumseal.artifacts.contents.comparer import UNFINISHED, compare_inventories
from quorumseal.value import replace
from tests.quorumseal.artifacts.contents.test_changes import npm

OLD = replace(npm(), digest="")
NEW = replace(npm({"é.js": "1"}, scripts={"postinstall": "node \ud800.js"}), digest="")


def test_the_process_finds_what_is_new_in_each_pair() -> None:
    source = {"index.js": "00"}
    first, changed = compare_inventories([(None, OLD), (OLD, NEW)], source=source)
    assert first == find_changes(None, OLD, source=source)
    assert [change.text for change in changed] == [
        change.text for change in find_changes(OLD, NEW, source=source)
    ]


def test_what_is_not_compared_in_time_is_a_danger(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(comparer, "MAX_COMPARING_SECONDS", -10)
    assert compare_inventories([(OLD, NEW), (None, OLD)]) == [(UNFINISHED,)] * 2


def test_an_inventory_that_stops_the_process_hides_no_other_one() -> None:
    unreadable = replace(OLD, texts={"x" * (40 << 20): ""})
    assert compare_inventories([(OLD, OLD), (OLD, unreadable), (OLD, OLD)])[1] == (UNFINISHED,)
