# SPDX-License-Identifier: Apache-2.0
"""Helpers for creating files that are durable and accessible only to their owner."""

import os
from pathlib import Path


def open_private_file(path: Path) -> int:
    """Open a file for reading and writing, and return its descriptor.

    If the file does not exist, it is created with mode 0600, and its directory is synced to disk.
    """
    try:
        descriptor = os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR | os.O_CLOEXEC, 0o600)
    except FileExistsError:
        return os.open(path, os.O_RDWR | os.O_CLOEXEC)

    try:
        sync_to_disk(path.parent)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def sync_to_disk(path: Path) -> None:
    """Call ``fsync`` on a file or directory."""
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
