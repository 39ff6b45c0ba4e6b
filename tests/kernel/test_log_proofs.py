# SPDX-License-Identifier: Apache-2.0
"""Tests for whether and when an entry was witnessed (L)."""

from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry
from quorumseal.kernel.log_proofs import InclusionProof, check_witnessed
from quorumseal.kernel.policy import LogConfig
from tests.harness.documents import MINUTE, START, log
from tests.harness.example_org import FIRST
from tests.harness.keys import key
from tests.harness.unchecked_log import UncheckedLog
from tests.kernel.results import MALFORMED, OK, answer, error_of, reread

LOG: Final = FIRST.policy.log


def cosigned(looks: dict[int, str]) -> tuple[Entry, tuple[InclusionProof, ...]]:
    """Return an entry and its proofs. ``looks`` maps minutes after the entry to who cosigned then."""
    written = UncheckedLog(FIRST, START)
    entry = written.write("note", START)
    for minute, laptops in looks.items():
        written.cosign(laptops, START + minute * MINUTE)
        written.write("note", START + MINUTE)
    return entry, written.proofs(entry)


@pytest.mark.parametrize(
    ("case", "looks", "threshold", "minute"),
    [
        ("two on one checkpoint", {1: "alice carol"}, 2, 1),
        ("the second of three", {5: "alice", 9: "frank", 1: "carol"}, 2, 5),
        ("the first of three", {5: "alice", 9: "frank", 1: "carol"}, 1, 1),
        ("the last of three", {5: "alice", 9: "frank", 1: "carol"}, 3, 9),
        ("each witness's earliest", {7: "alice", 2: "alice", 8: "alice", 1: "carol"}, 2, 2),
        ("a stranger is ignored", {1: "mallory alice", 4: "carol"}, 2, 4),
        ("never before the entry's own time", {-3: "alice carol"}, 2, 0),
    ],
)
def test_an_entry_is_witnessed_when_the_threshold_is_first_reached(
    case: str, looks: dict[int, str], threshold: int, minute: int
) -> None:
    assert (
        check_witnessed(*cosigned(looks), replace(LOG, threshold=threshold)).at == START + minute * MINUTE
    ), case


@pytest.mark.parametrize(
    ("looks", "found"), [({}, 0), ({1: "alice mallory"}, 1), ({1: "alice", 2: "alice"}, 1)]
)
def test_too_few_distinct_witnesses_are_refused_with_their_number(looks: dict[int, str], found: int) -> None:
    expected = {"code": "log.witnesses", "found": found, "threshold": 2}
    assert error_of(check_witnessed, *cosigned(looks), LOG) == expected


def test_a_witness_with_a_revoked_key_does_not_count() -> None:
    seen = cosigned({1: "alice carol", 6: "frank"})
    assert check_witnessed(*seen, LOG, {key("alice/witness").id}).at == START + 6 * MINUTE


@pytest.mark.parametrize(
    "changes", [{"scheme": "security-key-ed25519", "application": "ssh:"}, {"public": "?"}]
)
def test_only_a_plain_ed25519_key_signs_or_cosigns(changes: dict[str, Any]) -> None:
    seen = cosigned({1: "alice carol", 6: "frank"})
    (alice, *others) = LOG.witnesses
    witnesses = replace(alice, key=replace(alice.key, **changes)), *others
    assert check_witnessed(*seen, replace(LOG, witnesses=witnesses)).at == START + 6 * MINUTE
    assert answer(check_witnessed, *seen, replace(LOG, key=replace(LOG.key, **changes))) == "log.proof"


@pytest.mark.parametrize("other", [log("alice", by="mallory"), log("alice", origin="log.acme.example/2")])
def test_a_checkpoint_of_another_log_is_refused(other: LogConfig) -> None:
    assert answer(check_witnessed, *cosigned({1: "alice"}), other) == "log.proof"


@pytest.mark.parametrize(
    "changes", [{"index": 0}, {"inclusion": ()}, {"inclusion": (bytes(32),)}, {"checkpoint": b""}]
)
def test_an_invalid_inclusion_proof_is_refused_even_alongside_a_valid_one(changes: dict[str, Any]) -> None:
    entry, (proof,) = cosigned({1: "alice carol"})
    assert answer(check_witnessed, entry, [proof, replace(proof, **changes)], LOG) == "log.proof"


def test_an_inclusion_proof_is_refused_for_a_different_entry() -> None:
    entry, proofs = cosigned({1: "alice carol"})
    assert answer(check_witnessed, replace(entry, body={}), proofs, LOG) == "log.proof"


@pytest.mark.parametrize(
    ("index", "size", "expected"), [(0, 0, OK), (-1, 0, MALFORMED), (0, 64, OK), (0, 65, MALFORMED)]
)
def test_a_proof_has_an_index_and_up_to_64_hashes(index: int, size: int, expected: str) -> None:
    assert (
        answer(reread, InclusionProof(index=index, inclusion=(bytes(32),) * size, checkpoint=b"")) == expected
    )
