# SPDX-License-Identifier: Apache-2.0
"""Read and write the files that commands name.  None makes a command wait, or fills its memory."""

import os
import stat
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from io import FileIO
from typing import BinaryIO, Final

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.terminal.untrusted_text import shell_quote

# Windows lacks the first two, and only Windows has the third.
_NO_WAITING: Final[int] = getattr(os, "O_NONBLOCK", 0)
_NO_LINK: Final[int] = getattr(os, "O_NOFOLLOW", 0)
_BINARY: Final[int] = getattr(os, "O_BINARY", 0)


def read_bytes(path: str, max_bytes: int) -> bytes:
    with open_plain_file(path) as file:
        size = min(os.fstat(file.fileno()).st_size, max_bytes)  # a buffer of ``max_bytes`` would be slow
        data = file.read(size + 1)
        # Some file systems understate a size, and a part of a passphrase must not pass for the whole.
        while size < len(data) <= max_bytes and (more := file.read(max_bytes + 1 - len(data))):
            data += more
    if len(data) > max_bytes:
        raise FormatError(f"it has more than {max_bytes:,} bytes")
    return data


@contextmanager
def open_plain_file(path: str, *, follow_link: bool = True) -> Iterator[FileIO]:
    """Refuse all but a plain file: a named pipe would wait for a writer, and a device may never end."""
    with reading(path):
        descriptor = os.open(path, os.O_RDONLY | _NO_WAITING | _BINARY | (0 if follow_link else _NO_LINK))
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            os.close(descriptor)
            raise not_plain(path)
        with FileIO(descriptor) as file:
            yield file


@contextmanager
def reading(path: str) -> Iterator[None]:
    """Explain why the system cannot read a path."""
    try:
        yield
    except OSError as error:
        reason = f"{shell_quote(path)} cannot be read: {error.strerror}"
        raise UserFacingError(
            "usage.file", reason, "Check the name, and the directory that you are in."
        ) from None


def not_plain(path: str) -> UserFacingError:
    return UserFacingError(
        "usage.file", f"{shell_quote(path)} is not a plain file", "Put the file itself there."
    )


def replace_file(path: str, data: bytes) -> None:
    """Write a file in one step, so that a crash leaves the old or the new one.  Its owner and mode stay.

    A link is itself replaced: somebody else may have put it there.
    """
    with _drafting(path, os.replace, mode=0o666) as file:
        if os.path.exists(path) and not os.path.islink(path):
            _copy_access(os.lstat(path), file.name)
        file.write(data)


def write_private_file(path: str, *, replace: bool) -> AbstractContextManager[BinaryIO]:
    """Write a file that only its owner can read."""
    return _drafting(path, os.replace if replace else os.link, mode=0o600)


@contextmanager
def _drafting(path: str, put: Callable[[str, str], None], *, mode: int) -> Iterator[BinaryIO]:
    """Yield a file that appears whole or not at all, and outlasts a crash."""
    draft = f"{path}.{os.urandom(8).hex()}.draft"
    try:
        with _writing(path):
            with open(draft, "xb", opener=lambda name, flags: os.open(name, flags, mode)) as file:
                yield file
                file.flush()
                os.fsync(file.fileno())
            put(draft, path)
        with suppress(OSError):  # not every file system can
            directory = os.open(os.path.dirname(path) or ".", os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)
    finally:
        with suppress(OSError):
            os.remove(draft)


def remove_file(path: str) -> None:
    with _writing(path), suppress(FileNotFoundError):
        os.remove(path)


@contextmanager
def _writing(path: str) -> Iterator[None]:
    """Spare a device or a pipe, and explain why the system cannot write a path."""
    if os.path.exists(path) and not os.path.isfile(path):
        raise not_plain(path)
    try:
        yield
    except OSError as error:
        reason = f"{shell_quote(path)} cannot be written: {error.strerror}"
        raise UserFacingError("usage.file", reason, "Check that you may write in its directory.") from None


def _copy_access(old: os.stat_result, path: str) -> None:
    """A service must still be able to read a file that root has replaced."""
    if hasattr(os, "geteuid") and os.geteuid() == 0:
        os.chown(path, old.st_uid, old.st_gid, follow_symlinks=False)
    os.chmod(path, stat.S_IMODE(old.st_mode))
