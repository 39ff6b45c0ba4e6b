# SPDX-License-Identifier: Apache-2.0
"""Files that the coordinator makes: for their owner alone, and durable."""

import os
from pathlib import Path


def open_own_file(path: Path) -> int:
    """Return a descriptor for reading and writing; a missing file is made, and its name is durable."""
    try:
        descriptor = os.open(path, os.O_CREAT | os.O_EXCL | os.O_RDWR | os.O_CLOEXEC, 0o600)
    except FileExistsError:
        return os.open(path, os.O_RDWR | os.O_CLOEXEC)
    try:
        if os.geteuid() == 0:  # a service runs as a user of its own, and has to write what root has made
            directory = path.parent.stat()
            os.fchown(descriptor, directory.st_uid, directory.st_gid)
        sync_to_disk(path.parent)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


def sync_to_disk(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
