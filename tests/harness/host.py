# SPDX-License-Identifier: Apache-2.0
"""Adapts the tests to the computer that runs them."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

needs_git = pytest.mark.skipif(not shutil.which("git"), reason="features that use Git, for lack of git")


@contextmanager
def socket_directory() -> Iterator[Path]:
    """Yield a directory for Unix sockets. A long TMPDIR would exceed their limit of about 100 bytes."""
    with TemporaryDirectory(dir="/tmp") as directory:
        yield Path(directory)
