# SPDX-License-Identifier: Apache-2.0
"""Files are read completely, and replacing a file does not damage any other file."""

import os
import stat
from pathlib import Path

import pytest

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.system.files import is_present, list_directory, read_bytes, replace_file
from tests.harness.unreadable import unreadable_directory


def test_replace_file_replaces_a_symlink_and_leaves_its_target_unchanged(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"old")
    (tmp_path / "link").symlink_to("file")
    replace_file(str(tmp_path / "link"), b"new")
    assert not (tmp_path / "link").is_symlink()
    assert (tmp_path / "file").read_bytes() == b"old"


def test_a_special_file_is_not_replaced(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(UserFacingError, match="not a regular file"):
        replace_file(str(tmp_path / "pipe"), b"new")
    assert (tmp_path / "pipe").is_fifo()


def test_writing_into_a_missing_directory_gives_a_user_facing_error(tmp_path: Path) -> None:
    with pytest.raises(UserFacingError, match="cannot be written: No such file"):
        replace_file(str(tmp_path / "absent/file"), b"new")


def test_a_file_that_understates_its_size_is_read_whole(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "passphrase").write_bytes(b"correct horse")
    monkeypatch.setattr(os, "fstat", lambda _: os.stat_result((stat.S_IFREG, *[0] * 9)))
    assert read_bytes(str(tmp_path / "passphrase"), 13) == b"correct horse"
    with pytest.raises(FormatError):
        read_bytes(str(tmp_path / "passphrase"), 12)


def test_replace_file_syncs_both_the_file_and_its_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced: list[int] = []
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.append(os.fstat(descriptor).st_ino))
    replace_file(str(tmp_path / "file"), b"new")
    assert synced == [(tmp_path / "file").stat().st_ino, tmp_path.stat().st_ino]


def test_a_missing_file_or_directory_is_absent_and_a_broken_link_is_present(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to("missing")

    assert not is_present(tmp_path / "missing" / "file")
    assert not is_present("null\0character")
    assert list_directory(tmp_path / "missing", "*") == []
    assert is_present(tmp_path / "link")


def test_a_directory_is_listed_in_order_and_by_pattern(tmp_path: Path) -> None:
    for name in "b", ".hidden", "a":
        (tmp_path / name).touch()

    assert list_directory(tmp_path, "[!.]*") == ["a", "b"]


def test_an_unreadable_directory_is_named_and_not_taken_for_an_empty_one(tmp_path: Path) -> None:
    with unreadable_directory(tmp_path / "stops"):
        with pytest.raises(UserFacingError, match="stops/veto cannot be read"):
            is_present(tmp_path / "stops" / "veto")
        with pytest.raises(UserFacingError, match="stops cannot be read"):
            list_directory(tmp_path / "stops", "*")
