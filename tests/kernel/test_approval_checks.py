# SPDX-License-Identifier: Apache-2.0
"""Tests that a commit is valid only for an approved ceremony, and adds the right outcome."""

from datetime import timedelta
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.approval_checks import read_commit
from quorumseal.kernel.entries import EntryType, Outcome, Revocation
from tests.harness.documents import DAY, START, rejection, request, subject
from tests.harness.example_org import FIRST
from tests.kernel.ceremonies import entries_of, entry_after
from tests.kernel.results import FOREIGN, OK, SKEW, TICK, answer

POLICY: Final = FIRST.policy
ENTRIES: Final = entries_of()
ARTIFACTS: Final = subject("a", b"1"), subject("b", b"2")
REVOKED: Final = Revocation(
    product="gadget", version="2", artifacts=frozenset(artifact.digest.sha256 for artifact in ARTIFACTS)
)


@pytest.mark.parametrize(
    ("action", "revocation"),
    [
        ("release", None),
        ("break-glass", None),
        ("revoke", REVOKED),
        ("hold", replace(REVOKED, until=START + 3 * DAY)),
    ],
)
def test_an_outcome_contains_the_commit_digest_and_any_revocation(
    action: str, revocation: Revocation | None
) -> None:
    entries = entries_of(action=action, product="gadget", version="2", artifacts=ARTIFACTS)
    assert read_commit(POLICY, entries).outcome == Outcome(commit=entries[-1].digest, revocation=revocation)


@pytest.mark.parametrize(
    "changes",
    [{"type": EntryType.ABORT}, {"policy": FOREIGN}, {"ceremony": FOREIGN}, {"previous": ENTRIES[-3].digest}],
)
def test_a_ceremony_must_end_with_a_correctly_chained_commit_entry(changes: dict[str, Any]) -> None:
    assert answer(read_commit, POLICY, (*ENTRIES[:-1], replace(ENTRIES[-1], **changes))) == "ceremony.chain"


@pytest.mark.parametrize("order", ["01235", "01345", "021345", "0123455"])
def test_a_ceremony_with_a_missing_reordered_or_repeated_entry_is_refused(order: str) -> None:
    assert answer(read_commit, POLICY, [ENTRIES[int(index)] for index in order]) == "ceremony.chain"


@pytest.mark.parametrize(("ahead", "expected"), [(-DAY, OK), (SKEW, OK), (SKEW + TICK, "statement.time")])
def test_a_request_dated_over_five_minutes_after_its_commit_entry_is_refused(
    ahead: timedelta, expected: str
) -> None:
    assert answer(read_commit, POLICY, entries_of(signed_at=START + ahead)) == expected


def test_a_decision_dated_in_the_future_does_not_invalidate_the_ceremony() -> None:
    said = rejection("erin", request("rita", POLICY, START), START + DAY, "")
    last = entry_after(ENTRIES[-2], "statement", said)
    assert answer(read_commit, POLICY, (*ENTRIES[:-1], last, entry_after(last, "commit"))) == OK


def test_a_commit_entry_without_a_quorum_is_refused() -> None:
    assert answer(read_commit, POLICY, entries_of("")) == "quorum.short"
