# SPDX-License-Identifier: Apache-2.0
"""Reads the caller's tar archive, and writes the archive of platform-signed files.

To prevent path traversal, no name from the untrusted archive is used as a path on this computer.
"""

import sys
import tarfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from subprocess import DEVNULL, PIPE, Popen
from typing import IO, Final

from quorumseal.errors import FormatError, UserFacingError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import read_json
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from signer_agent.release_key.platform_signing import unpacker

MAX_FILE_BYTES: Final = 16 << 30
_MAX_HEADER_BYTES: Final = 1 << 16
_CHUNK_BYTES: Final = 1 << 16
_BROKEN: Final = f"the input is not a complete tar archive, or took over {unpacker.MAX_MINUTES} minutes"


class ArchiveReader:
    """Reads an archive's files in order from the unpacker process, whose output is also untrusted."""

    def __init__(self, child: Popen[bytes], output: IO[bytes]) -> None:
        self._child = child
        self._output = output

    def find_next(self, max_bytes: int) -> tuple[str, Iterator[bytes]] | None:
        """Return the name of the next file and an iterator over its content, or None after the last file.

        The caller must consume the iterator before calling this method again.
        """
        line = self._output.readline(_MAX_HEADER_BYTES)
        if not line and self._child.wait() == 0:
            return None

        try:
            header = FieldReader(read_json(line))
            name = header.text("name")
            size = header.value("size")
        except FormatError:
            raise invalid_archive_error(_BROKEN) from None

        if not isinstance(size, int) or size < 0:
            raise invalid_archive_error(f"{quote_untrusted_name(name)} is a link or is not a regular file")
        if size > max_bytes:
            raise invalid_archive_error(f"{quote_untrusted_name(name)} is larger than {max_bytes:,} bytes")
        return name, self._read(size)

    def read_document(self) -> bytes:
        """Return the content of the next file, which is expected to be the bundle or the status file."""
        file = self.find_next(MAX_DOCUMENT_BYTES)
        if file is None:
            raise invalid_archive_error("the archive is missing the bundle or status.json")
        _, chunks = file
        return b"".join(chunks)

    def _read(self, size: int) -> Iterator[bytes]:
        while size:
            chunk = self._output.read(min(size, _CHUNK_BYTES))
            if not chunk:
                raise invalid_archive_error(_BROKEN)
            size -= len(chunk)
            yield chunk


@contextmanager
def unpacking(source: IO[bytes]) -> Iterator[ArchiveReader]:
    """Start the unpacker process on a tar stream, with an empty environment, and yield a reader for it."""
    command = [sys.executable, "-I", "-S", unpacker.__file__]
    with Popen(command, stdin=source, stdout=PIPE, stderr=DEVNULL, env={}) as child:  # noqa: S603 - The command is fixed.
        try:
            yield ArchiveReader(child, child.stdout)  # type: ignore[arg-type] # A pipe is never None.
        finally:
            child.kill()


def invalid_archive_error(reason: str, code: str = "sign.input") -> UserFacingError:
    """Return the error for an invalid input archive, with an example of how to create a valid archive."""
    next_step = "Send the bundle first, then status.json, and then all files of the release. For example:"
    command = "COPYFILE_DISABLE=1 tar -cf - PRODUCT@VERSION.quorumseal.json status.json -C dist ."
    return UserFacingError(code, f"Nothing was signed: {reason}", next_step, command=command)


def write_archive(files: Mapping[str, Path], output: IO[bytes]) -> None:
    """Write files to a tar stream, omitting metadata such as user names that would describe this computer."""
    with tarfile.open(fileobj=output, mode="w|") as archive:
        for name, path in files.items():
            member = tarfile.TarInfo(name)
            member.size = path.stat().st_size
            member.mtime = int(time.time())
            with path.open("rb") as content:
                archive.addfile(member, content)
