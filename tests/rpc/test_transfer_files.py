# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.errors import ProofError, QuorumsealError
from quorumseal.frozen import replace
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.rpc.transfer_files import (
    FIRST_LINE,
    CosignedCheckpoint,
    Item,
    SignedItem,
    SplitViewProof,
    check_split_view_proof,
    is_transfer_file,
    read_transfer_file,
    write_transfer_file,
)
from quorumseal.rpc.transport import LogPage
from quorumseal.statements.attachments import Attachment
from tests.harness.documents import sign
from tests.harness.in_memory_org import ROOT, first_proposal
from tests.harness.keys import secret


def leaves(entries: str) -> tuple[bytes, ...]:
    return tuple(leaf_hash(entry.encode()) for entry in entries)


def proof_of(smaller: str, larger: str, by: str = "log") -> SplitViewProof:
    """Each letter is an entry."""
    one, other, past = (
        Frontier().extend(leaves(entries))[0] for entries in (smaller, larger, larger[: len(smaller)])
    )
    return SplitViewProof(
        smaller=sign_checkpoint(Checkpoint("log", one.size, one.root()), secret(by)),
        larger=sign_checkpoint(Checkpoint("log", other.size, other.root()), secret("log")),
        frontier=past.nodes,
        leaves=leaves(larger[len(smaller) :]),
    )


ITEMS: list[Item] = [
    LogPage(
        origin="log", start=1, entries=(b"\xff", b""), frontier=leaves("a"), checkpoint=b"c", is_last=True
    ),
    Attachment(data=b"\n"),
    first_proposal(),
    SignedItem(envelope=sign(ROOT, "alice")),
    SignedItem(envelope=sign(ROOT, "alice"), is_enrollment=True),
    CosignedCheckpoint(note=b"note"),
    proof_of("abc", "abxde"),
]


def test_all_items_round_trip_and_a_truncated_transfer_file_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "transfer"
    write_transfer_file(str(file), ITEMS)
    assert is_transfer_file(str(file))
    assert list(read_transfer_file(str(file))) == ITEMS
    whole = file.read_bytes()
    ends = [index + 1 for index, byte in enumerate(whole[:-1]) if byte == ord("\n")]
    for damaged in (*(whole[:end] for end in (0, *ends, ends[2] - 5, len(whole) - 1)), whole + b"\n"):
        file.write_bytes(damaged)
        with pytest.raises(QuorumsealError, match=r"damaged or incomplete|is not a transfer file"):
            list(read_transfer_file(str(file)))


@pytest.mark.parametrize(
    "line",
    [
        b"[]",
        b'{"item":"gift"}',
        b'{"item":"attachment","data":"!"}',
        b'{"item":"attachment","data":"","x":1}',
    ],
)
def test_a_transfer_file_with_a_malformed_item_is_refused(tmp_path: Path, line: bytes) -> None:
    (tmp_path / "transfer").write_bytes(FIRST_LINE + line + b'\n{"item":"end"}\n')
    with pytest.raises(QuorumsealError, match="damaged"):
        list(read_transfer_file(str(tmp_path / "transfer")))


def test_a_failed_write_leaves_the_existing_transfer_file_intact(tmp_path: Path) -> None:
    def failing() -> Iterator[Item]:
        yield ITEMS[0]
        raise OSError(28, "No space left on device")

    write_transfer_file(str(tmp_path / "transfer"), ITEMS)
    with pytest.raises(QuorumsealError, match="No space"):
        write_transfer_file(str(tmp_path / "transfer"), failing())
    assert [list(read_transfer_file(str(path))) for path in tmp_path.iterdir()] == [ITEMS]


@pytest.mark.parametrize(("smaller", "larger"), [("abc", "abx"), ("abc", "abxde"), ("x", "abcde")])
def test_a_split_view_proof_of_two_conflicting_histories_verifies(smaller: str, larger: str) -> None:
    proved = check_split_view_proof(proof_of(smaller, larger), "log", [secret("log").public])
    assert [checkpoint.size for checkpoint in proved] == [len(smaller), len(larger)]


@pytest.mark.parametrize(
    "proof",
    [
        proof_of("abc", "abc"),
        proof_of("abc", "abcde"),
        proof_of("", "abc"),
        proof_of("abc", "abx", by="thief"),
        replace(proof_of("abc", "abcde"), frontier=proof_of("abc", "abxde").frontier),
        replace(proof_of("abc", "abcde"), frontier=()),
        replace(proof_of("ab", "abcd"), frontier=proof_of("abcd", "abcd").frontier, leaves=()),
    ],
)
def test_a_split_view_proof_with_consistent_or_forged_checkpoints_is_refused(proof: SplitViewProof) -> None:
    with pytest.raises(ProofError):
        check_split_view_proof(proof, "log", [secret("log").public])
