# SPDX-License-Identifier: Apache-2.0
"""Streams and decompresses the bytes of an artifact, with limits that stop decompression bombs."""

import bz2
import lzma
import time
import zlib
from collections.abc import Iterable, Iterator
from functools import cache
from importlib import import_module
from itertools import chain
from types import ModuleType
from typing import Final, Protocol

from quorumseal.platforms.libc import pread

MAX_FILES: Final = 100_000
MAX_NAME_CHARS: Final = 4096
MAX_NAMES_BYTES: Final = 12 << 20
MAX_IMAGE_ENTRIES: Final = 300_000
MAX_IMAGE_NAMES_BYTES: Final = 64 << 20
"""Both limits apply to all layers of one platform together, and a single layer may use them up."""
MAX_TEXT_BYTES: Final = 1 << 20
MAX_TEXTS_BYTES: Final = 4 << 20
"""The limit for the retained text of all npm manifests, and separately for that of all other files.

``MAX_TEXT_BYTES`` is the limit for one file.
"""
MAX_UNPACKED_BYTES: Final = 1 << 30
"""The base limit for all decompressed data. ``MAX_UNPACKED_TIMES`` times the artifact's size is added."""
MAX_UNPACKED_TIMES: Final = 30
_MAX_XZ_MEMORY: Final = 96 << 20  # The highest common setting, xz -9, needs 65 MiB.
_MAX_ZSTD_WINDOW_BITS: Final = 26  # This allows 64 MiB. The highest common setting, zstd -19, needs 8 MiB.
_CHUNK: Final = 256 << 10
_MAGIC_BYTES: Final = 6
_GZIP_EXTRA_FIELD: Final = 0x04
_HELM_EXTRA_FIELD: Final = b"\x29\0+aHR0cHM6Ly95b3V0dS5iZS96OVV6MWljandyTQo="
"""Helm writes this length and field into every chart. It is not valid as compressed data."""
_COMPRESSIONS: Final = {b"\x1f\x8b": ".gz", b"BZh": ".bz2", b"\xfd7zXZ": ".xz", b"\x28\xb5\x2f\xfd": ".zst"}
_ZSTD_SKIPPABLE: Final = b"\x50\x2a\x4d\x18"
"""The magic number of a skippable zstd frame."""


class UnreadableArtifactError(Exception):
    """An artifact cannot be read completely. The message is a lowercase clause that is shown in a finding.

    The names of the ``entries`` at fault are untrusted, so the finding quotes them apart from the message.
    """

    def __init__(self, reason: str, *entries: bytes | str) -> None:
        super().__init__(reason)
        self.entries = tuple(
            entry if isinstance(entry, str) else entry.decode(errors="backslashreplace") for entry in entries
        )


class AmbiguousArchiveError(UnreadableArtifactError):
    """Installers could read the archive in different ways, so no list of its files can be trusted."""

    def __init__(self, reason: str, *entries: bytes | str, remedy: str = "a standard archive") -> None:
        super().__init__(f"{reason}. Reject the release, and ask for {remedy}", *entries)


class SeveralStreamsError(AmbiguousArchiveError):
    """A file has more than one compressed stream."""


class ResourceBudget:
    """Tracks the CPU time, bytes, and files that reading one artifact may still consume.

    The ``spend`` methods raise ``UnreadableArtifactError`` when a limit is exceeded.
    """

    def __init__(self, packed_bytes: int, seconds: float, *, is_layer: bool = False) -> None:
        self._until = time.process_time() + seconds
        self._max_files = MAX_IMAGE_ENTRIES if is_layer else MAX_FILES
        self._files = self._max_files
        self._max_name_bytes = MAX_IMAGE_NAMES_BYTES if is_layer else MAX_NAMES_BYTES
        self._name_bytes = self._max_name_bytes
        self._text_bytes = {True: MAX_TEXTS_BYTES, False: MAX_TEXTS_BYTES}
        self._max_bytes = MAX_UNPACKED_BYTES + MAX_UNPACKED_TIMES * packed_bytes
        self._bytes = self._max_bytes

    def spend(self, count: int) -> None:
        """Charge ``count`` decompressed bytes to the budget, and check the time limit."""
        self._bytes -= count
        if self._bytes < 0:
            raise UnreadableArtifactError(f"the unpacked size exceeds {self._max_bytes / 1e9:.1f} GB")
        if time.process_time() >= self._until:
            raise UnreadableArtifactError("reading the file took too long")

    def spend_chunks(self, chunks: Iterable[bytes]) -> Iterator[bytes]:
        """Yield data that needs no decompression, and charge it to the budget."""
        for data in chunks:
            self.spend(len(data))
            yield data

    def spend_name(self, text: str) -> None:
        """Charge a file name, link target, or similar string to the budget."""
        reason = "the file names in the archive are too long"
        if len(text) > MAX_NAME_CHARS:
            raise UnreadableArtifactError(f"{reason}: one has over {MAX_NAME_CHARS:,} characters")

        self._name_bytes -= len(text.encode())
        if self._name_bytes < 0:
            raise UnreadableArtifactError(f"{reason}: they total over {self._max_name_bytes >> 20} MiB")

    def has_room_for_text(self, size: int, *, is_manifest: bool) -> bool:
        """Reserve ``size`` bytes for retaining the text of a file, and return whether they were available."""
        if size > min(MAX_TEXT_BYTES, self._text_bytes[is_manifest]):
            return False
        self._text_bytes[is_manifest] -= size
        return True

    def spend_file(self) -> None:
        """Charge one file, link, or directory to the budget."""
        self._files -= 1
        if self._files < 0:
            raise UnreadableArtifactError(f"the archive has more than {self._max_files:,} files")


def read_part(descriptor: int, start: int, size: int) -> Iterator[bytes]:
    """Yield ``size`` bytes of a file in chunks, beginning at the offset ``start``."""
    while size > 0:
        data = pread(descriptor, min(_CHUNK, size), start)
        if not data:
            raise UnreadableArtifactError("the file is truncated")
        start += len(data)
        size -= len(data)
        yield data


class _Decompressor(Protocol):
    @property
    def eof(self) -> bool: ...
    @property
    def unused_data(self) -> bytes: ...
    @property
    def needs_input(self) -> bool: ...
    def decompress(self, data: bytes, max_length: int = -1) -> bytes: ...


class _Deflate:
    """Adapts a zlib decompressor to the interface of the ``bz2`` and ``lzma`` decompressors."""

    def __init__(self, window_bits: int) -> None:
        self._inner = zlib.decompressobj(window_bits)
        self.eof = False
        self.unused_data = b""
        self.needs_input = True

    def decompress(self, data: bytes, max_length: int = -1) -> bytes:
        unpacked = self._inner.decompress(self._inner.unconsumed_tail + data, max_length)
        self.eof = self._inner.eof
        self.unused_data = self._inner.unused_data
        self.needs_input = not self._inner.unconsumed_tail
        return unpacked


@cache
def load_zstd() -> ModuleType | None:
    """Return the zstd module, or None if this Python was built without it."""
    try:
        return import_module("compression.zstd")
    except ImportError:
        return None


def find_compression(first_bytes: bytes) -> str:
    """Return the extension of the data's compression format, such as ``.gz``, or an empty string."""
    for magic, extension in _COMPRESSIONS.items():
        if first_bytes.startswith(magic):
            return extension
    return ""


def may_be_lzma(first_bytes: bytes) -> bool:
    """Return whether data could be in the LZMA format, which preceded xz.

    That format has no magic number, so programs such as Python's ``tarfile`` try to decompress the data. They
    skip empty streams, and a run of zeros is one. The data is harmless only if that fails before any output.
    """
    rest = first_bytes
    while rest:
        decompressor = lzma.LZMADecompressor(lzma.FORMAT_AUTO)
        try:
            output = decompressor.decompress(rest, max_length=1)
        except lzma.LZMAError:
            return False

        if output or not decompressor.eof:
            return True
        rest = decompressor.unused_data
    return True


def _decompressor(compression: str) -> _Decompressor:
    if compression == ".gz":
        return _Deflate(31)
    if compression == ".bz2":
        return bz2.BZ2Decompressor()
    if compression == ".xz":
        return lzma.LZMADecompressor(lzma.FORMAT_XZ, _MAX_XZ_MEMORY)

    zstd = load_zstd()
    if zstd is None:
        raise UnreadableArtifactError("zstd support is missing. Install a Python that was built with it")
    limits = {zstd.DecompressionParameter.window_log_max: _MAX_ZSTD_WINDOW_BITS}
    decompressor: _Decompressor = zstd.ZstdDecompressor(options=limits)
    return decompressor


def unpack(
    packed: Iterator[bytes], budget: ResourceBudget, *, single_stream: bool = False
) -> Iterator[bytes]:
    """Decompress gzip, bzip2, xz, or zstd data in chunks. Any other data is yielded unchanged.

    ``single_stream`` rejects concatenated streams. Some installers stop after the first stream without an
    error, which would silently leave out the remaining files.
    """
    data = next(packed, b"")
    compression = find_compression(data)
    if not compression:
        yield from budget.spend_chunks(chain([data], packed))
        return
    has_extra_field = compression == ".gz" and int.from_bytes(data[3:4]) & _GZIP_EXTRA_FIELD
    if single_stream and has_extra_field and not data.startswith(_HELM_EXTRA_FIELD, 10):
        # Python's streaming tar reader decompresses this field instead of skipping it.
        raise AmbiguousArchiveError("the gzip header has an extra field", remedy="an archive made by tar")

    while True:
        decompressor = _decompressor(compression)
        yield from inflate(decompressor, data, packed, budget)

        # Zeros may pad only the last stream, because gzip and bzip2 stop at them.
        data = decompressor.unused_data
        while len(data) < _MAGIC_BYTES and (more := next(packed, b"")):
            data += more
        if not any(chunk.strip(b"\0") for chunk in chain([data], packed)):
            return

        # Some installers read the trailing data, others ignore it, and pip may treat the whole file as a zip.
        next_compression = ".zst" if data.startswith(_ZSTD_SKIPPABLE) else find_compression(data)
        if next_compression != compression:
            raise AmbiguousArchiveError("there is extra data after the end of the compressed stream")
        if single_stream:
            raise SeveralStreamsError("there are several compressed streams, but some installers read one")


def inflate(
    decompressor: _Decompressor, data: bytes, packed: Iterator[bytes], budget: ResourceBudget
) -> Iterator[bytes]:
    """Decompress one stream, which begins with ``data`` and continues in ``packed``."""
    while not decompressor.eof:
        if decompressor.needs_input and not data:
            data = next(packed, b"")
            if not data:
                raise UnreadableArtifactError("the compressed data is truncated")

        unpacked = decompressor.decompress(data, _CHUNK)
        data = b""
        budget.spend(len(unpacked))
        if unpacked:
            yield unpacked


def inflate_raw(packed: Iterator[bytes], budget: ResourceBudget) -> Iterator[bytes]:
    """Decompress a deflated zip member.

    Leftover bytes are rejected, because a streaming reader would interpret them as the next file.
    """
    decompressor = _Deflate(-15)
    yield from inflate(decompressor, b"", packed, budget)
    if decompressor.unused_data or any(packed):
        raise AmbiguousArchiveError("the archive has hidden data after the end of a compressed file")


class BoundedStream:
    """A forward-only byte stream over an iterator of chunks, which buffers only what has been requested."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks = chunks
        self._ready = memoryview(b"")
        self.position = 0

    def peek(self, size: int) -> bytes:
        """Return the next ``size`` bytes, or fewer if the stream ends first, without consuming them."""
        while len(self._ready) < size:
            data = next(self._chunks, b"")
            if not data:
                break
            self._ready = memoryview(bytes(self._ready) + data)
        return bytes(self._ready[:size])

    def read_up_to(self, size: int) -> memoryview:
        """Consume and return at most ``size`` bytes. The result is empty only at the end of the stream."""
        if not self._ready:
            self._ready = memoryview(next(self._chunks, b""))

        data = self._ready[:size]
        self._ready = self._ready[size:]
        self.position += len(data)
        return data

    def read(self, size: int) -> bytes:
        """Consume and return ``size`` bytes, or fewer if the stream ends first."""
        if len(self._ready) >= size:
            return bytes(self.read_up_to(size))

        parts = []
        while size:
            data = self.read_up_to(size)
            if not data:
                break
            parts.append(data)
            size -= len(data)
        return b"".join(parts)

    def read_parts(self, size: int) -> Iterator[bytes]:
        """Yield exactly ``size`` bytes in chunks, or raise ``UnreadableArtifactError`` if there are fewer."""
        while size > 0:
            data = self.read_up_to(size)
            if not data:
                raise UnreadableArtifactError("the archive is truncated")
            size -= len(data)
            yield bytes(data)
