# SPDX-License-Identifier: Apache-2.0
"""Replacing a file destroys nothing else."""

import os
from pathlib import Path

import pytest

from quorumseal.cli.files import replace_file
from quorumseal.cli.refusals import ExplainedError


def test_a_link_is_replaced_and_its_file_stays(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"old")
    (tmp_path / "link").symlink_to("file")
    replace_file(str(tmp_path / "link"), b"new")
    assert ((tmp_path / "link").is_symlink(), (tmp_path / "file").read_bytes()) == (False, b"old")


def test_a_special_file_is_not_replaced(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(ExplainedError, match="not a plain file"):
        replace_file(str(tmp_path / "pipe"), b"new")
    assert (tmp_path / "pipe").is_fifo()


def test_a_place_that_cannot_be_written_is_a_sentence(tmp_path: Path) -> None:
    with pytest.raises(ExplainedError, match="cannot be written: No such file"):
        replace_file(str(tmp_path / "absent/file"), b"new")
