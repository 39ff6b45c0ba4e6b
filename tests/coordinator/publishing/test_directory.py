# SPDX-License-Identifier: Apache-2.0
"""Tests that published files are written atomically, are world-readable, and never follow symlinks."""

import errno
import os
from pathlib import Path

import pytest

from coordinator.publishing.bundle_writer import PublishDirectory
from quorumseal.errors import UserFacingError


def test_published_files_are_world_readable_regardless_of_the_umask(tmp_path: Path) -> None:
    before = os.umask(0o077)
    try:
        PublishDirectory(tmp_path / "new").add("bundle", b"bytes")
    finally:
        os.umask(before)
    assert (tmp_path / "new" / "bundle").stat().st_mode & 0o777 == 0o644


def test_publishing_different_content_keeps_the_previous_file_under_another_name(tmp_path: Path) -> None:
    for data in (b"first", b"first", b"second", b"second"):
        PublishDirectory(tmp_path).add("bundle", data)
    assert (tmp_path / "bundle").read_bytes() == b"second"
    assert sorted(path.read_bytes() for path in tmp_path.iterdir()) == [b"first", b"second"]


def test_a_link_is_not_followed_and_a_pipe_is_not_waited_for(tmp_path: Path) -> None:
    (tmp_path / "secret").write_bytes(b"secret")
    (tmp_path / "link").symlink_to("secret")
    os.mkfifo(tmp_path / "pipe")
    for name in ("link", "pipe"):
        assert PublishDirectory(tmp_path).find(name, 100) is None
        PublishDirectory(tmp_path).add(name, b"bytes")
        assert PublishDirectory(tmp_path).has(name, b"bytes")
    assert (tmp_path / "secret").read_bytes() == b"secret"


def test_a_full_disk_leaves_the_old_file_and_no_temporary_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    PublishDirectory(tmp_path).replace("status.json", b"old")
    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(UserFacingError, match="No space left"):
        PublishDirectory(tmp_path).replace("status.json", b"new")
    assert [path.read_bytes() for path in tmp_path.iterdir()] == [b"old"]


@pytest.mark.parametrize("name", ["", ".", "..", "../up", "in/side", "/root"])
def test_a_name_that_is_not_a_plain_file_name_is_refused(tmp_path: Path, name: str) -> None:
    with pytest.raises(ValueError, match="not a plain file name"):
        PublishDirectory(tmp_path).add(name, b"bytes")
