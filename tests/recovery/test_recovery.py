# SPDX-License-Identifier: Apache-2.0
"""No history violates an invariant, and each invariant is violated when its defense is removed."""

from typing import Final

import pytest

from tests.harness.signed_elsewhere import FALSE_ALARM, stop_recording
from tests.recovery import reverts
from tests.recovery.explorer import play_history
from tests.recovery.invariants import Invariant, InvariantViolationError

pytestmark = pytest.mark.slow

SITUATIONS: Final = {
    4: {
        *("release", "future-dated rejection", "backdated theft", "block", "recovery"),
        *("recovery by a drafter who was offline", "colluders block the whole root"),
        *("open request", "policy change that interrupts a request"),
        "repeated request ends with a cancellation",
    },
    13: {
        *("thief's proposal", "vacation", "return after a restore", "restore of a stale backup"),
        *("restore --without", "new log that drops an absent member's entries"),
    },
    23: {
        *("revocation", "rotation", "departure", "theft", "blocked thief completes a proposal"),
        *("repeated request ends with a commit", "new log on a new machine"),
    },
    30: {"restore behind the status file", "new log"},
    38: {"rotation after a theft", "repeated request ends with a veto"},
    39: {"colluders block a root quorum", "newcomer"},
    184: {
        "hidden veto of one of two parallel requests",
        "confirmed stop",
        "recovery that discards a stop",
        "veto that is resent in time",
        "changed file after a veto",
    },
    193: {
        *("additional target", "go-ahead for a later target", "revocation of a delivered release"),
        *("hidden revocation", "unconfirmed stop", "unconfirmed stop that lets the attacker get a delivery"),
        "recovery that keeps a stop",
    },
    203: {
        *("return", "hidden removal of a key", "unconfirmed stop that lets the attacker get a signature"),
        "withheld status entries",
    },
    210: {
        "backup",
        "hidden veto of a request that is then repeated",
        "veto without an open request",
    },
    218: {"hidden veto", "unconfirmed stop that lets the attacker get a bundle"},
    219: {"hidden hold", "unconfirmed stop that lets the attacker get a later status file"},
    240: {"approvals that are moved behind a veto"},
    300: {
        *("escalation of an open request", "escalation that also opens the regular request"),
        *("cancellation before an emergency's commit", "cancellation after an emergency's commit"),
        "block of the requester before an emergency's commit",
        "block of the requester after an emergency's commit",
        *("lost coordinator during the veto window", "lost coordinator after an emergency's commit"),
        *("restore during the veto window", "lost passphrase"),
    },
    306: {
        *("veto before an emergency's commit", "veto after an emergency's commit"),
        "policy change after an emergency's commit",
    },
    312: {
        *("regular approval before an emergency's commit", "regular approval after an emergency's commit"),
        "delivery of an emergency",
    },
    314: {"policy change during the veto window", "veto that is resent too late"},
}
"""Every situation, under the seed of a short history that must cover it.

Changing the events or their weights changes all histories, and needs new seeds.
"""

DETECTIONS: Final = [
    (reverts.issue_the_founding_trust_file, 23, Invariant.NEW_TRUST_FILES_REJECT_OLD_POLICIES),
    (reverts.lock_out_blocked_root_members, 39, Invariant.PROCEDURES_SUCCEED),
    (reverts.spare_retired_keys, 38, Invariant.STOLEN_KEYS_COUNT_FOR_NOTHING),
    (reverts.trust_dates_in_the_log, 4, Invariant.STOLEN_KEYS_COUNT_FOR_NOTHING),
    (reverts.trust_dates_in_the_log, 13, Invariant.HONEST_RELEASES_SURVIVE),
    (reverts.let_signed_policies_wait, 38, Invariant.SIGNED_POLICIES_ARE_ACTIVE),
    (reverts.end_blocks_with_every_policy, 23, Invariant.BLOCKED_KEYS_MAKE_NO_STATEMENTS),
    (reverts.forget_absent_witnesses, 39, Invariant.RESTORES_KEEP_ONE_HISTORY),
    (reverts.sign_any_proposal_with_yes, 30, Invariant.YES_SIGNS_ONLY_KNOWN_PROPOSALS),
    (reverts.confirm_every_logged_stop, 38, Invariant.CONFIRMED_STOPS_HOLD),
    (reverts.confirm_every_logged_stop, 13, Invariant.CONFIRMED_STOPS_HOLD),
    (reverts.confirm_policies_without_receipts, 23, Invariant.CONFIRMED_STOPS_HOLD),
    (reverts.veto_only_open_requests, 210, Invariant.VETOES_NEED_NO_OPEN_REQUEST),
    (reverts.accept_requests_that_omit_vetoes, 240, Invariant.VETOES_APPLY_TO_VERSIONS),
    (reverts.hide_vetoes_from_approvers, 184, Invariant.VETOES_APPLY_TO_VERSIONS),
    (reverts.restore_the_longest_history, 4, Invariant.NOTHING_IS_DISCARDED_SILENTLY),
    (reverts.follow_recoveries_without_asking, 38, Invariant.NOTHING_IS_DISCARDED_SILENTLY),
    (reverts.deliver_to_later_targets, 4, Invariant.DELIVERIES_FOLLOW_APPROVALS),
    (reverts.skip_the_veto_window, 300, Invariant.EMERGENCIES_ARE_LIMITED),
    (reverts.deliver_called_off_emergencies, 300, Invariant.CALLED_OFF_EMERGENCIES_STOP),
    (reverts.accept_status_files_of_earlier_policies, 203, Invariant.SAVED_STATUS_FILES_ARE_COMPLETE),
]
"""Each vulnerability, with a seed that exposes it and the invariant that it violates there."""

FULL_SEEDS: Final = range(100)
"""These histories are too long for every day, when only the beginnings of a few of them are played."""
EMERGENCY_SEEDS: Final = range(300, 316)
EVERYDAY_SEEDS: Final = (23, 203)
"""A theft with a recovery, and a hostile coordinator. Only a deep run checks the other seeds' situations."""


@pytest.mark.parametrize(
    "seed",
    [
        seed if seed in EVERYDAY_SEEDS else pytest.param(seed, marks=pytest.mark.deep("extended"))
        for seed in SITUATIONS
    ],
)
def test_a_short_history_covers_its_situations_and_violates_no_invariant(seed: int) -> None:
    covered = set(play_history(seed, ends_early=seed in FULL_SEEDS))

    assert SITUATIONS[seed] <= covered <= set().union(*SITUATIONS.values())


@pytest.mark.deep("recovery")
@pytest.mark.parametrize("seed", [*FULL_SEEDS, *EMERGENCY_SEEDS])
def test_a_full_random_history_violates_no_invariant(seed: int) -> None:
    play_history(seed)


@pytest.mark.deep("recovery")
@pytest.mark.parametrize(("revert", "seed", "invariant"), DETECTIONS)
def test_a_vulnerability_that_is_put_back_violates_its_invariant(
    revert: reverts.Revert, seed: int, invariant: Invariant, monkeypatch: pytest.MonkeyPatch
) -> None:
    revert(monkeypatch)

    with pytest.raises(InvariantViolationError) as violation:
        play_history(seed)

    assert violation.value.invariant is invariant


@pytest.mark.parametrize("name", reverts.REVERTS)
def test_every_revert_of_a_security_fix_still_applies_to_the_current_code(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise, only a deep run would notice that a renamed function has broken a revert."""
    reverts.REVERTS[name](monkeypatch)


def test_the_detection_table_covers_every_invariant_and_every_reverted_fix() -> None:
    assert {invariant for _, _, invariant in DETECTIONS} == set(Invariant)
    assert {revert for revert, _, _ in DETECTIONS} == set(reverts.REVERTS.values())


def test_a_violation_shows_its_seed_its_history_and_how_to_replay_it(monkeypatch: pytest.MonkeyPatch) -> None:
    reverts.issue_the_founding_trust_file(monkeypatch)

    with pytest.raises(InvariantViolationError, match="NEW_TRUST_FILES_REJECT_OLD_POLICIES") as violation:
        play_history(23)

    (note,) = violation.value.__notes__
    assert note == (
        "The history of seed 23 up to the failure:\n"
        "  1. carol, dave and erin release a version.\n"
        "  2. carol rotates the signing key.\n"
        "To replay it with every command, run: .venv/bin/python -m tests.recovery 23"
    )


@pytest.mark.slow
def test_a_history_fails_if_agents_do_not_record_their_signatures(monkeypatch: pytest.MonkeyPatch) -> None:
    stop_recording(monkeypatch)

    with pytest.raises(AssertionError, match=FALSE_ALARM):
        play_history(0, ends_early=True)
