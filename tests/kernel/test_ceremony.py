# SPDX-License-Identifier: Apache-2.0
"""Tests that a ceremony contains only authentic statements about its own request (C1, C6)."""

from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import add_decision, open_ceremony
from quorumseal.kernel.entries import EntryType
from quorumseal.kernel.statements import Approval, Rejection
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.documents import DAY, START, names, request, sign
from tests.harness.example_org import FIRST
from tests.harness.keys import key
from tests.kernel.ceremonies import ceremony_of, entries_of, entry_after, policy_with
from tests.kernel.results import FOREIGN, MALFORMED, OK, answer

CHAIN = "ceremony.chain"
SIGNATURE = "statement.signature"
PASSKEY = "statement.passkey"
POLICY: Final = FIRST.policy
ASKED: Final = request("rita", POLICY, START)
OPENING, DECIDING, _ = entries_of("alice")
NO: Final = Rejection(signer="bob", signed_at=START, request=ASKED.digest, roles=names(""))
YES: Final = Approval(signer="bob", signed_at=START, request=ASKED.digest, roles=names(""), checks=names(""))


def test_a_ceremony_keeps_each_statement_with_the_key_that_signed_it() -> None:
    ceremony = ceremony_of("alice/stick, bob/phone rejects")
    assert ceremony.policy == POLICY
    assert ceremony.request == ASKED
    assert ceremony.request_key == key("rita")
    decisions = [
        (type(decision.decision), decision.decision.signer, decision.key) for decision in ceremony.decisions
    ]
    assert decisions == [(Approval, "alice", key("alice/stick")), (Rejection, "bob", key("bob/phone"))]


@pytest.mark.parametrize(
    ("case", "changes", "expected"),
    [
        ("as it is", {}, OK),
        ("a note", {"type": EntryType.NOTE}, CHAIN),
        ("another policy", {"policy": FOREIGN}, CHAIN),
        ("another ceremony", {"ceremony": FOREIGN}, CHAIN),
        ("no ceremony", {"ceremony": None}, CHAIN),
        ("another entry before", {"previous": FOREIGN}, CHAIN),
        ("no envelope", {"body": None}, MALFORMED),
    ],
)
def test_a_statement_entry_must_have_the_right_type_policy_and_chain_links(
    case: str, changes: dict[str, Any], expected: str
) -> None:
    assert answer(open_ceremony, POLICY, replace(OPENING, **changes)) == expected, case
    assert answer(add_decision, open_ceremony(POLICY, OPENING), replace(DECIDING, **changes)) == expected, (
        case
    )


def test_a_request_under_another_policy_is_refused_whichever_policy_its_entry_names() -> None:
    opening, _ = entries_of("", under=policy_with(notes={}))
    assert answer(open_ceremony, POLICY, opening) == CHAIN
    assert answer(open_ceremony, POLICY, replace(opening, policy=POLICY.digest)) == CHAIN


@pytest.mark.parametrize(
    ("case", "envelope", "expected"),
    [
        ("a stranger's key", sign(ASKED, "mallory"), SIGNATURE),
        ("a colleague's key", sign(ASKED, "alice"), SIGNATURE),
        ("a second signature", sign(ASKED, "rita mallory"), SIGNATURE),
        ("another payload, which is not read", replace(sign(ASKED, "rita"), payload=b"{"), SIGNATURE),
        ("a decision", sign(NO, "bob"), "format.unknown"),
    ],
)
def test_a_ceremony_opens_with_a_request_that_its_signer_signed(
    case: str, envelope: Envelope, expected: str
) -> None:
    assert answer(open_ceremony, POLICY, replace(OPENING, body=envelope.to_json())) == expected, case


@pytest.mark.parametrize(
    ("case", "envelope", "expected"),
    [
        ("an approval", sign(YES, "bob", ASKED.artifacts), OK),
        ("a rejection", sign(NO, "bob"), OK),
        ("an approval about nothing", sign(YES, "bob"), "statement.subjects"),
        ("a rejection about the artifacts", sign(NO, "bob", ASKED.artifacts), "statement.subjects"),
        ("a stranger's key", sign(NO, "mallory"), SIGNATURE),
        ("a colleague's key", sign(NO, "alice"), SIGNATURE),
        ("a second signature", sign(NO, "bob bob/phone"), SIGNATURE),
        ("on another request", sign(replace(NO, request=FOREIGN), "bob"), CHAIN),
        ("a request", sign(ASKED, "rita"), "format.unknown"),
    ],
)
def test_a_ceremony_accepts_only_validly_signed_decisions_on_its_own_request(
    case: str, envelope: Envelope, expected: str
) -> None:
    entry = entry_after(OPENING, "statement", envelope)
    assert answer(add_decision, open_ceremony(POLICY, OPENING), entry) == expected, case


@pytest.mark.parametrize(
    ("decisions", "expected"),
    [("alice, bob, alice", CHAIN), ("alice, alice/stick", CHAIN), ("alice, alice as engineering", OK)],
)
def test_a_duplicate_statement_is_refused_even_if_another_key_signed_it(
    decisions: str, expected: str
) -> None:
    assert answer(ceremony_of, decisions) == expected


@pytest.mark.parametrize(("before", "expected"), [(997, OK), (998, CHAIN)])
def test_a_ceremony_accepts_at_most_998_decisions(before: int, expected: str) -> None:
    crowded = replace(open_ceremony(POLICY, OPENING), decisions=ceremony_of("bob").decisions * before)
    assert answer(add_decision, crowded, DECIDING) == expected


@pytest.mark.parametrize(
    ("by", "action", "decisions", "expected"),
    [
        ("bob/phone", "release", "", PASSKEY),
        ("alice/stick", "release", "bob/phone", OK),
        ("rita", "revoke", "bob/phone", OK),
        ("rita", "hold", "bob/phone", OK),
        ("rita", "break-glass", "bob/phone", PASSKEY),
        ("rita", "break-glass", "bob/phone rejects, alice/stick", OK),
    ],
)
def test_a_passkey_cannot_sign_a_request_or_approve_a_break_glass_release(
    by: str, action: str, decisions: str, expected: str
) -> None:
    assert answer(ceremony_of, decisions, by=by, action=action) == expected


def test_the_duration_of_a_temporary_action_starts_when_its_request_is_signed() -> None:
    assert ceremony_of("", action="hold", signed_at=START - DAY).until == START + 2 * DAY
    assert ceremony_of("", action="release").until is None
    assert ceremony_of("", action="hold", product="gizmo").until is None
