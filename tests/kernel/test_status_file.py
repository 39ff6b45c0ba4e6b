# SPDX-License-Identifier: Apache-2.0
"""Tests for verifying status files, checking their freshness, and merging them (S1 to S4)."""

from datetime import datetime
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.entries import Entry, EntryType, Outcome, Revocation, heads_of
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.status_file import (
    RecentCeremony,
    Status,
    StatusFile,
    VerifiedStatus,
    check_fresh,
    merge_statuses,
    open_status,
)
from tests.harness.documents import DAY, HOUR, START, PolicyFixture, sign
from tests.harness.example_org import FIRST, INITIAL_SIGNERS
from tests.harness.unchecked_log import UncheckedLog
from tests.kernel.ceremonies import entries_of, policy_with
from tests.kernel.results import FOREIGN, MALFORMED, OK, SKEW, TICK, answer, error_of, reread

TRUST: Final = FIRST.trust()
REVOCATION: Final = Revocation(product="widget", version="1.0", artifacts=frozenset())
OUTCOMES: Final = Outcome(commit=FOREIGN), Outcome(commit=FIRST.root.digest, revocation=REVOCATION)
HEADS: Final = heads_of(OUTCOMES)
ENTRY: Final = Entry(type=EntryType.STATUS, at=START, policy=FIRST.policy.digest, body={"head": HEADS[2]})
PROVEN: Final = VerifiedStatus(
    policy=FIRST.policy,
    roots=(FIRST.root.digest,),
    signed_at=START + HOUR,
    as_of=START,
    commits=(FOREIGN, FIRST.root.digest),
    heads=HEADS,
    revocations=frozenset(OUTCOMES[1:]),
)
SECOND: Final = policy_with(history=FIRST.policy.lineage)


def status_of(entry: Entry = ENTRY, witnesses: str = "alice carol", **changes: Any) -> Status:
    written = UncheckedLog(FIRST, START)
    written.append(entry)
    written.cosign(witnesses, START + DAY)
    proofs = written.proofs(entry)
    usual = Status(signed_at=START + HOUR, outcomes=OUTCOMES, entry=entry, proofs=proofs, recent=())
    return replace(usual, **changes)


def file_of(status: Status, by: str = "log", governance: PolicyFixture = FIRST) -> bytes:
    return write_file(StatusFile(signed=governance.signed, status=sign(status, by)))


def test_a_valid_status_file_yields_its_policy_dates_and_outcomes() -> None:
    assert open_status(file_of(status_of()), TRUST) == PROVEN


@pytest.mark.parametrize(
    ("case", "data", "expected"),
    [
        ("a policy that too few signed", file_of(status_of(), "log", FIRST.next("alice")), "root.quorum"),
        ("a person signed", file_of(status_of(), "alice"), "status.signature"),
        ("the log did not sign alone", file_of(status_of(), "log alice"), "status.signature"),
        (
            "an entry under another policy",
            file_of(status_of(replace(ENTRY, policy=FOREIGN))),
            "status.invalid",
        ),
        ("a note", file_of(status_of(replace(ENTRY, type=EntryType.NOTE))), "status.invalid"),
        ("an outcome is left out", file_of(status_of(outcomes=OUTCOMES[:1])), "status.invalid"),
        ("one is added", file_of(status_of(outcomes=(*OUTCOMES, OUTCOMES[0]))), "status.invalid"),
        ("too few witnesses", file_of(status_of(witnesses="alice")), "log.witnesses"),
    ],
)
def test_a_status_file_needs_the_log_keys_signature_and_a_witnessed_head(
    case: str, data: bytes, expected: str
) -> None:
    assert answer(open_status, data, TRUST) == expected, case


@pytest.mark.parametrize(("seen", "expected"), [(HEADS[1], OK), (HEADS[2], OK), (FOREIGN, "status.invalid")])
def test_status_outcomes_must_include_the_head_that_the_policy_has_seen(seen: str, expected: str) -> None:
    second = FIRST.next(INITIAL_SIGNERS, seen=seen)
    data = file_of(status_of(replace(ENTRY, policy=second.policy.digest)), "log", second)
    assert answer(open_status, data, TRUST) == expected


def test_a_recent_revocation_counts_without_a_witness_and_a_recent_release_does_not() -> None:
    revoking = entries_of(action="revoke", artifacts=())
    recent = RecentCeremony(entries=revoking), RecentCeremony(entries=entries_of())
    revocations = frozenset({OUTCOMES[1], Outcome(commit=revoking[-1].digest, revocation=REVOCATION)})
    assert open_status(file_of(status_of(recent=recent)), TRUST) == replace(PROVEN, revocations=revocations)


def test_an_unwitnessed_hold_in_a_status_file_still_needs_a_quorum() -> None:
    recent = (RecentCeremony(entries=entries_of("alice", action="hold")),)
    assert answer(open_status, file_of(status_of(recent=recent)), TRUST) == "quorum.short"


@pytest.mark.parametrize(
    ("proofs", "recent", "expected"),
    [(0, 0, MALFORMED), (1, 0, OK), (32, 100, OK), (33, 0, MALFORMED), (1, 101, MALFORMED)],
)
def test_a_status_has_1_to_32_proofs_and_up_to_100_ceremonies(
    proofs: int, recent: int, expected: str
) -> None:
    status = status_of(recent=(RecentCeremony(entries=(ENTRY, ENTRY)),) * recent)
    assert answer(reread, replace(status, proofs=status.proofs * proofs)) == expected


def test_a_commit_is_contained_in_every_head_from_its_first_occurrence() -> None:
    status = replace(PROVEN, commits=("a", "b", "a"), heads=("0", "1", "2", "3"))
    assert [status.heads_covering(commit) for commit in "abc"] == [("1", "2", "3"), ("2", "3"), ()]


LATE: Final = START + 29 * DAY
EXPIRY: Final = FIRST.policy.expires


@pytest.mark.parametrize(
    ("signed_at", "as_of", "fresh", "refused", "expected"),
    [
        (LATE, START, LATE - SKEW, LATE - SKEW - TICK, {"code": "clock.behind", "dated": LATE}),
        (LATE - DAY, LATE, LATE - SKEW, LATE - SKEW - TICK, {"code": "clock.behind", "dated": LATE}),
        (
            START,
            START + DAY,
            START + 7 * DAY,
            START + 7 * DAY + TICK,
            {"code": "status.stale", "dated": START},
        ),
        (LATE, START, START + 30 * DAY, START + 30 * DAY + TICK, {"code": "status.stale", "dated": START}),
        (EXPIRY, EXPIRY, EXPIRY - TICK, EXPIRY, {"code": "policy.expired", "expired": EXPIRY}),
    ],
)
def test_status_freshness_limits_are_exact_to_the_millisecond(
    signed_at: datetime, as_of: datetime, fresh: datetime, refused: datetime, expected: object
) -> None:
    status = replace(PROVEN, signed_at=signed_at, as_of=as_of)
    assert answer(check_fresh, status, TRUST, at=fresh) == OK
    assert error_of(check_fresh, status, TRUST, at=refused) == expected


@pytest.mark.parametrize(
    ("case", "newer"),
    [
        (
            "a longer lineage, though older",
            replace(PROVEN, policy=SECOND, as_of=START - DAY, signed_at=START),
        ),
        (
            "a longer lineage, though fewer outcomes",
            replace(PROVEN, policy=SECOND, commits=(), heads=HEADS[:1]),
        ),
        (
            "more outcomes, though older",
            replace(PROVEN, commits=(*PROVEN.commits, FOREIGN), heads=(*HEADS, FOREIGN), as_of=START - DAY),
        ),
        ("a later entry, though signed earlier", replace(PROVEN, as_of=START + TICK, signed_at=START)),
        ("signed later", replace(PROVEN, signed_at=PROVEN.signed_at + TICK)),
    ],
)
def test_merging_status_files_selects_the_newest_in_either_order(case: str, newer: VerifiedStatus) -> None:
    assert merge_statuses([PROVEN, newer]) == merge_statuses([newer, PROVEN]) == newer, case


def test_merging_status_files_under_one_policy_combines_their_revocations() -> None:
    recent = frozenset({replace(OUTCOMES[1], commit=FOREIGN)})
    earlier = replace(PROVEN, commits=(), heads=HEADS[:1], revocations=recent)
    assert merge_statuses([earlier, PROVEN]) == replace(PROVEN, revocations=PROVEN.revocations | recent)


@pytest.mark.parametrize(("policy", "expected"), [(FIRST.policy, "log.fork"), (SECOND, OK)])
def test_conflicting_outcomes_under_the_same_policy_are_a_split_view(policy: Policy, expected: str) -> None:
    forked = replace(PROVEN, heads=(*HEADS[:2], FOREIGN))
    assert answer(merge_statuses, [forked, replace(PROVEN, policy=policy, as_of=LATE)]) == expected


def test_merging_keeps_revocations_from_a_status_file_with_an_older_policy() -> None:
    newer = replace(PROVEN, policy=SECOND, revocations=frozenset())
    assert PROVEN.revocations
    assert merge_statuses([PROVEN, newer]) == replace(newer, revocations=PROVEN.revocations)


def test_a_longer_policy_history_under_a_retired_root_is_refused_as_a_conflict() -> None:
    true = replace(PROVEN, policy=policy_with(root=FOREIGN), roots=(FIRST.root.digest, FOREIGN))
    copied = replace(PROVEN, policy=policy_with(history=true.policy.lineage))
    assert answer(merge_statuses, [true, copied]) == "policy.fork"


def test_status_files_with_conflicting_policy_histories_are_refused() -> None:
    stranger = replace(PROVEN, policy=policy_with(history=(FOREIGN,)))
    assert answer(merge_statuses, [PROVEN, stranger]) == "policy.fork"
