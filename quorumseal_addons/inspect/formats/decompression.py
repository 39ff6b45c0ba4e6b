# SPDX-License-Identifier: Apache-2.0
"""Bytes of an artifact, read once from front to back, unpacked on the way, and never more than allowed."""

import bz2
import lzma
import os
import sys
import time
import zlib
from collections.abc import Iterator
from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Final, Protocol

MAX_FILES: Final = 100_000
MAX_NAME_CHARS: Final = 4096
MAX_NAMES_BYTES: Final = 12 << 20
MAX_TEXT_BYTES: Final = 1 << 20
MAX_TEXTS_BYTES: Final = 8 << 20
"""All together, as for names."""
MAX_UNPACKED_BYTES: Final = 256 << 20
"""Unpacked, all layers together; beyond it, so many times the packed size:"""
MAX_UNPACKED_TIMES: Final = 30
_MAX_XZ_MEMORY: Final = 96 << 20  # the strongest usual setting, xz -9, needs 65 MiB
_MAX_ZSTD_WINDOW_BITS: Final = 26  # 64 MiB; the strongest usual setting, zstd -19, needs 8
_CHUNK: Final = 256 << 10
_MAGIC_BYTES: Final = 6
_PACKINGS: Final = {b"\x1f\x8b": ".gz", b"BZh": ".bz2", b"\xfd7zXZ": ".xz", b"\x28\xb5\x2f\xfd": ".zst"}
_ZSTD_NOTE: Final = b"\x50\x2a\x4d\x18"
"""A frame that zstd skips: podman ends a layer with its index in some."""


class UnreadableArtifactError(Exception):
    """Why an artifact was not read to its end: a clause about "it"."""


class AmbiguousArchiveError(UnreadableArtifactError):
    """Installers could read the archive in different ways, so no list of its files can be trusted."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"{reason}. Reject it, and ask for a new archive made with a standard tool")


class ResourceBudget:
    """What reading one artifact may still take; ``seconds`` are of CPU time."""

    def __init__(self, packed_bytes: int, seconds: float) -> None:
        self._until = time.process_time() + seconds
        self._files, self._name_bytes, self._text_bytes = MAX_FILES, MAX_NAMES_BYTES, MAX_TEXTS_BYTES
        self._bytes = self._max_bytes = MAX_UNPACKED_BYTES + MAX_UNPACKED_TIMES * packed_bytes

    def spend(self, count: int) -> None:
        """Pay for unpacked bytes."""
        self._bytes -= count
        if self._bytes < 0:
            raise UnreadableArtifactError(f"it unpacks to more than {self._max_bytes / 1e9:.1f} GB")
        self.check_time()

    def check_time(self) -> None:
        if time.process_time() > self._until:
            raise UnreadableArtifactError("reading it takes too long")

    def spend_name(self, text: str) -> None:
        self._name_bytes -= len(text.encode())
        if self._name_bytes < 0 or len(text) > MAX_NAME_CHARS:
            raise UnreadableArtifactError("its names are longer than any honest ones")

    def has_room_for_text(self, size: int) -> bool:
        """Return whether a text may be kept, and take its room."""
        if size > min(MAX_TEXT_BYTES, self._text_bytes):
            return False
        self._text_bytes -= size
        return True

    def spend_file(self) -> None:
        self._files -= 1
        if self._files < 0:
            raise UnreadableArtifactError(f"it has more than {MAX_FILES} files")


def read_part(descriptor: int, start: int, size: int) -> Iterator[bytes]:
    """Yield a stretch of the artifact."""
    while size > 0:
        data = os.pread(descriptor, min(_CHUNK, size), start)
        if not data:
            raise UnreadableArtifactError("it is cut off")
        start, size = start + len(data), size - len(data)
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
    """Deflated data, read as ``bz2`` and ``lzma`` read theirs."""

    def __init__(self, window_bits: int) -> None:
        self._inner = zlib.decompressobj(window_bits)

    @property
    def eof(self) -> bool:
        return self._inner.eof

    @property
    def unused_data(self) -> bytes:
        return self._inner.unused_data

    @property
    def needs_input(self) -> bool:
        return not self._inner.unconsumed_tail

    def decompress(self, data: bytes, max_length: int = -1) -> bytes:
        return self._inner.decompress(self._inner.unconsumed_tail + data, max_length)


@cache
def load_zstd() -> ModuleType | None:
    """Return the module that reads zstd, which is Python's own since 3.14; None if it is not installed."""
    try:
        return import_module("compression.zstd" if sys.version_info >= (3, 14) else "backports.zstd")
    except ImportError:
        return None


def find_packing(head: bytes) -> str:
    """Return the usual ending of a file that begins so, such as ``.gz``; empty if it is not packed."""
    return next((ending for magic, ending in _PACKINGS.items() if head.startswith(magic)), "")


def _decompressor(packing: str) -> _Decompressor:
    if packing == ".gz":
        return _Deflate(31)
    if packing == ".bz2":
        return bz2.BZ2Decompressor()
    if packing == ".xz":
        return lzma.LZMADecompressor(lzma.FORMAT_XZ, _MAX_XZ_MEMORY)
    if (zstd := load_zstd()) is None:
        raise UnreadableArtifactError("it is packed with zstd; to read that, install quorumseal[agent]")
    limits = {zstd.DecompressionParameter.window_log_max: _MAX_ZSTD_WINDOW_BITS}
    decompressor: _Decompressor = zstd.ZstdDecompressor(options=limits)
    return decompressor


def unpack(
    packed: Iterator[bytes], budget: ResourceBudget, *, single_stream: bool = False
) -> Iterator[bytes]:
    """Yield what is packed with gzip, bzip2, xz or zstd; anything else as it is.

    ``single_stream`` refuses concatenated streams.  Some installers stop after the first stream without an
    error, which would silently leave out the remaining files.
    """
    data = next(packed, b"")
    packing = find_packing(data)
    if not packing:
        while data:
            budget.spend(len(data))
            yield data
            data = next(packed, b"")
        return
    while True:
        decompressor = _decompressor(packing)
        yield from inflate(decompressor, data, packed, budget)
        data = decompressor.unused_data.lstrip(b"\0")
        while len(data) < _MAGIC_BYTES and (more := next(packed, b"")):
            data = (data + more).lstrip(b"\0")
        if not data:
            return
        # Some installers read on here, some stop, and pip may take the whole for a zip.
        if packing != (".zst" if data.startswith(_ZSTD_NOTE) else find_packing(data)):
            raise AmbiguousArchiveError("something else follows its end")
        if single_stream:
            raise AmbiguousArchiveError(
                "it has several compressed streams, and some installers read only one"
            )


def inflate(
    decompressor: _Decompressor, data: bytes, packed: Iterator[bytes], budget: ResourceBudget
) -> Iterator[bytes]:
    """Yield what one packed stream holds."""
    while not decompressor.eof:
        if decompressor.needs_input and not data and not (data := next(packed, b"")):
            raise UnreadableArtifactError("it is cut off")
        unpacked = decompressor.decompress(data, _CHUNK)
        data = b""
        budget.spend(len(unpacked))
        if unpacked:
            yield unpacked


def inflate_raw(packed: Iterator[bytes], budget: ResourceBudget) -> Iterator[bytes]:
    """Yield a deflated file of a zip.  A streaming reader would take leftover bytes for the next file."""
    decompressor = _Deflate(-15)
    yield from inflate(decompressor, b"", packed, budget)
    if decompressor.unused_data or any(packed):
        raise AmbiguousArchiveError("it has data hidden behind the end of a compressed file")


class BoundedStream:
    """Bytes that are read once, in pieces of any size."""

    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks = chunks
        self._ready = memoryview(b"")
        self.position = 0

    def peek(self, size: int) -> bytes:
        """Return the next ``size`` bytes, or fewer at the end, and leave them there."""
        while len(self._ready) < size and (data := next(self._chunks, b"")):
            self._ready = memoryview(bytes(self._ready) + data)
        return bytes(self._ready[:size])

    def read_up_to(self, size: int) -> memoryview:
        """Return some bytes, at most ``size``; none at the end."""
        if not self._ready:
            self._ready = memoryview(next(self._chunks, b""))
        data, self._ready = self._ready[:size], self._ready[size:]
        self.position += len(data)
        return data

    def read(self, size: int) -> bytes:
        """Return ``size`` bytes, or fewer at the end."""
        if len(self._ready) >= size:
            return bytes(self.read_up_to(size))
        parts = []
        while size and (data := self.read_up_to(size)):
            parts.append(data)
            size -= len(data)
        return b"".join(parts)

    def read_parts(self, size: int) -> Iterator[bytes]:
        """Yield exactly ``size`` bytes."""
        while size > 0:
            data = self.read_up_to(size)
            if not data:
                raise UnreadableArtifactError("it is cut off")
            size -= len(data)
            yield bytes(data)
