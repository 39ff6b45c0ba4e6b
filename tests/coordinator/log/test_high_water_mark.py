# SPDX-License-Identifier: Apache-2.0
"""Tests that the high-water mark survives a restart and a power failure."""

from pathlib import Path

import pytest

from coordinator.log.rollback_detector import HighWaterMark
from quorumseal.errors import UserFacingError
from quorumseal.proofs.log.signed_note import Checkpoint


def checkpoint(size: int, origin: str = "acme.example/log") -> Checkpoint:
    return Checkpoint(origin, size, bytes([size]) * 32)


def loaded(file: Path) -> HighWaterMark:
    mark = HighWaterMark(file)
    mark.load()
    return mark


def test_the_last_checkpoint_counts_though_it_is_the_small_one_of_a_next_log(tmp_path: Path) -> None:
    for reached in (checkpoint(8), checkpoint(9), checkpoint(1, "acme.example/log2")):
        loaded(tmp_path / "mark").raise_to(reached)
        assert loaded(tmp_path / "mark").reached == reached


@pytest.mark.parametrize("last", [2, 3])
def test_after_half_a_write_the_one_before_counts(tmp_path: Path, last: int) -> None:
    file = tmp_path / "mark"
    for size in range(1, last + 1):
        loaded(file).raise_to(checkpoint(size))
    file.write_bytes(file.read_bytes().replace(f"0{last}".encode() * 8, b"00" * 8))
    assert loaded(file).reached == checkpoint(last - 1)


def test_a_file_that_is_no_mark_is_refused_and_an_empty_one_knows_nothing(tmp_path: Path) -> None:
    (tmp_path / "mark").touch()
    assert loaded(tmp_path / "mark").reached is None
    (tmp_path / "mark").write_text("something else")
    with pytest.raises(UserFacingError, match="is damaged"):
        loaded(tmp_path / "mark")
