# SPDX-License-Identifier: Apache-2.0
"""A request can name a ticket, and an approver who accepts a critical finding is asked why."""

from argparse import ArgumentTypeError

import pytest

from quorumseal.statements.notes import RequestNotes, find_ticket
from signer_agent.signing.statements import read_text
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, HOUR, subject
from tests.signer_agent.releases.harness import revoke_dan

pytestmark = pytest.mark.slow

REQUEST = f"request widget@1.0 {ARTIFACT} --yes"


def tickets(people: CliOrg) -> list[str | None]:
    return [find_ticket(ceremony.request) for ceremony in people.ceremony_states()]


def test_a_ticket_is_signed_and_shown_as_untrusted_text(people: CliOrg) -> None:
    assert "Ticket CHG-1" in people.run("rita", f"{REQUEST} --ticket CHG-1").text
    assert tickets(people) == ["CHG-1"]
    assert "Ticket │ CHG-1" in people.run("alice", "review widget@1.0").text
    assert "│ Ticket: CHG-1" in people.run("alice", "show widget@1.0").text


@pytest.mark.parametrize("ticket", ["'CHG 1'", "x" * 201, "CHG\u202e1"])
def test_a_ticket_cannot_contain_spaces_or_hidden_characters(people: CliOrg, ticket: str) -> None:
    assert "without spaces" in people.refused("rita", f"{REQUEST} --ticket {ticket}", exit_code=2).text


def test_an_empty_ticket_means_no_ticket(people: CliOrg) -> None:
    people.run("rita", f"{REQUEST} --ticket ''")
    assert tickets(people) == [None]


def test_a_request_with_another_ticket_is_not_mistaken_for_a_repetition(people: CliOrg) -> None:
    people.run("rita", f"{REQUEST} --ticket CHG-1")
    assert "already requested" in people.run("rita", f"{REQUEST} --ticket CHG-1").text
    people.paste("rita", people.refused("rita", f"{REQUEST} --ticket CHG-2"), "yes")
    people.run("rita", f"{REQUEST} --ticket CHG-2")
    assert tickets(people) == ["CHG-1", "CHG-2"]


def test_a_ratification_keeps_the_ticket_and_a_revocation_has_its_own(people: CliOrg) -> None:
    notes = RequestNotes(deadline=people.org.now + HOUR, ticket="INC-7")
    people.org.release("1.0", "break-glass", notes=notes.to_json())
    people.run("rita", "request widget@1.0 --yes")
    people.run("alice", "revoke widget@1.0 --reason Broken. --ticket INC-8 --yes")
    assert tickets(people) == ["INC-7", "INC-7", "INC-8"]


def test_a_reapproval_keeps_the_ticket(people: CliOrg) -> None:
    org = people.org
    head = people.org.state.witness_state.head
    org.release(by="alice dan", notes=RequestNotes(deadline=org.now + HOUR, ticket="CHG-1").to_json())
    revoke_dan(org, head)
    people.run("rita", "request widget@1.0 --yes")
    assert tickets(people) == ["CHG-1", "CHG-1"]


def test_an_approver_accepts_a_warning_at_a_terminal_without_a_reason(people: CliOrg) -> None:
    people.org.release("2.0")
    people.run("rita", REQUEST)
    assert "Why do you accept" not in people.run("alice", "approve widget@1.0", "yes").text
    assert "alice approved (accepted 1 warning)" in people.run("bob", "show widget@1.0").text


@pytest.mark.inspected
def test_an_approver_who_accepts_a_critical_finding_must_say_why_at_a_terminal(people: CliOrg) -> None:
    people.build(data := b"Rar!" + bytes(600), "widget.rar")
    people.org.submit_request(artifacts=(subject("widget.rar", data),))
    assert people.refused("alice", "approve widget@1.0", "yes", "").code == "prompt.declined"
    result = people.run("alice", "approve widget@1.0", "yes", "\u202e", "It is a backport.")
    assert "Why do you accept the critical finding?" in result.text
    assert "must not contain invisible characters" in result.text
    people.run("carol", "approve widget@1.0 --reason 'Bob confirmed it.'", "yes")
    shown = people.run("bob", "show widget@1.0").text
    assert "alice approved (accepted 1 warning) │ It is a backport." in shown
    assert "carol approved (accepted 1 warning) │ Bob confirmed it." in shown


def test_a_review_suggests_a_rejection_only_if_there_are_warnings(people: CliOrg) -> None:
    people.run("rita", REQUEST)
    assert "quorumseal reject" not in people.run("alice", "review widget@1.0").text
    people.org.release("2.0")
    assert "quorumseal reject widget@1.0 --reason TEXT" in people.run("alice", "review widget@1.0").text


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("\u26a0\ufe0f Urgent", "character 2 is U+FE0F (part of an emoji)"),
        ("a\u00a0b", "character 2 is U+00A0 (no-break space)"),
        ("ab\r\nc", "character 3 is U+000D (part of a Windows line ending)"),
    ],
)
def test_a_refused_reason_names_its_invisible_character(text: str, named: str) -> None:
    with pytest.raises(ArgumentTypeError) as refused:
        read_text(text)
    assert named in str(refused.value)
