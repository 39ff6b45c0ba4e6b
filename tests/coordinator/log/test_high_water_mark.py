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


def test_the_mark_keeps_the_latest_checkpoint_even_if_a_new_log_makes_it_smaller(tmp_path: Path) -> None:
    for reached in (checkpoint(8), checkpoint(9), checkpoint(1, "acme.example/log2")):
        loaded(tmp_path / "mark").raise_to(reached)
        assert loaded(tmp_path / "mark").reached == reached


@pytest.mark.parametrize("last", [2, 3])
def test_a_torn_write_falls_back_to_the_previous_checkpoint(tmp_path: Path, last: int) -> None:
    file = tmp_path / "mark"
    for size in range(1, last + 1):
        loaded(file).raise_to(checkpoint(size))
    file.write_bytes(file.read_bytes().replace(f"0{last}".encode() * 8, b"00" * 8))
    assert loaded(file).reached == checkpoint(last - 1)


def test_a_damaged_mark_file_is_refused_and_an_empty_one_has_no_checkpoint(tmp_path: Path) -> None:
    (tmp_path / "mark").touch()
    assert loaded(tmp_path / "mark").reached is None
    (tmp_path / "mark").write_text("something else")
    with pytest.raises(UserFacingError, match="is damaged"):
        loaded(tmp_path / "mark")
