# SPDX-License-Identifier: Apache-2.0
"""Tests the ticket reference in a request's notes."""

from quorumseal.statements.notes import RequestNotes, find_ticket
from tests.harness.in_memory_org import InMemoryOrg


def test_a_ticket_is_read_only_from_notes_that_are_entirely_valid() -> None:
    org = InMemoryOrg()
    notes = RequestNotes(deadline=org.now, ticket="CHG-1").to_json()
    assert find_ticket(org.draft(notes=notes)) == "CHG-1"
    assert find_ticket(org.draft(notes={**notes, "ticket": "CHG-1 was approved"})) is None
