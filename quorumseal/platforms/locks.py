# SPDX-License-Identifier: Apache-2.0
"""Locks between processes, which the operating system releases even if their owner crashes."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

if sys.platform == "win32":
    import msvcrt
else:
    import fcntl


@contextmanager
def lock_directory(directory: Path) -> Iterator[None]:
    """Hold an exclusive advisory lock on a directory. Windows cannot do that, so it locks a file inside.

    Raises:
        BlockingIOError: If the directory is already locked.
        OSError: If the directory is missing, or its file system does not support locks.
    """
    if sys.platform == "win32":
        with (directory / "lock").open("ab") as file:
            try:
                msvcrt.locking(file.fileno(), msvcrt.LK_NBLCK, 1)
            except OSError:  # Windows reports EACCES, but Wine reports no particular error.
                raise BlockingIOError from None
            yield
    else:
        descriptor = os.open(directory, os.O_RDONLY)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield
        finally:
            os.close(descriptor)
