# SPDX-License-Identifier: Apache-2.0
"""Makes files unreadable in ways that also affect root, which ignores permissions."""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest


@contextmanager
def unreadable_directory(directory: Path) -> Iterator[None]:
    """Replace a directory with a link to itself for the duration of the block."""
    directory.mkdir(exist_ok=True)
    aside = directory.rename(directory.with_name(f"{directory.name}.aside"))
    directory.symlink_to(directory.name)
    try:
        yield
    finally:
        directory.unlink()
        aside.rename(directory)


@contextmanager
def failing_disk_at(file: Path) -> Iterator[None]:
    """Make each ``os.lstat`` of one file fail with an I/O error."""
    real_lstat = os.lstat

    def lstat(path: Any, **options: Any) -> os.stat_result:
        if str(path) == str(file):
            raise OSError(errno.EIO, "Input/output error")
        return real_lstat(path, **options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "lstat", lstat)
        yield
