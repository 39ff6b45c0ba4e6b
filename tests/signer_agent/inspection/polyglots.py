# SPDX-License-Identifier: Apache-2.0
"""Files that are two archives. Each function takes the archive that the review reads, and a hidden one."""

import itertools
import struct
import zlib
from random import Random

from tests.signer_agent.inspection.archives import entry, record, with_field

APPLE_ATTRIBUTE = b"SCHILY.xattr.com.apple.provenance"
"""No diff shows this attribute, because macOS adds it to most files."""


def _gzip_start(extra_bytes: int) -> bytes:
    """Return the start of a gzip header, whose extra field makes a decompressor skip the next bytes."""
    return b"\x1f\x8b\x08\x04\1\1\1\1\2\3" + struct.pack("<H", extra_bytes)


def _gzip_rest(data: bytes) -> bytes:
    return zlib.compress(data, wbits=-15) + struct.pack("<2L", zlib.crc32(data), len(data))


def _with_blank_checksum(header: bytes) -> bytes:
    """Return a tar header without a checksum, whose signed bytes add up to zero."""
    total = sum(memoryview(header[:148] + b" " * 8 + header[156:]).cast("b"))
    balance = b"\x80" * (total // 128) + b"\xff" * (total % 128)
    return header[:148] + bytes(8) + header[156:345] + balance.ljust(167, b"\0")


def gzip_that_is_tar(shown: bytes, hidden: bytes, *, has_checksum: bool) -> bytes:
    """Return gzip data whose header is a tar archive, which GNU tar prefers to decompressing."""
    start = _gzip_start(500 + len(hidden))
    header = with_field(entry("x", kind=b"g"), 0, start)
    if not has_checksum:
        header = _with_blank_checksum(header)
    return header + hidden + _gzip_rest(shown)


def tar_that_is_gzip(shown: bytes, hidden: bytes) -> bytes:
    """Return a tar archive whose first name is a gzip header, which leads to the data in an attribute."""
    # The readers refuse most attributes with a newline, so try until the compressed data has none.
    hidden = hidden + bytes(-len(hidden) % 0x4000)  # The stored length must not contain one either.
    noise = (Random(seed).randbytes(32).hex().encode() for seed in itertools.count())
    streams = (_gzip_rest(entry("x", record(b"comment", text), kind=b"g") + hidden) for text in noise)
    stream = next(stream for stream in streams if b"\n" not in stream)

    attribute = record(APPLE_ATTRIBUTE, b"x" * 300 + stream + b"\0")
    start = _gzip_start(500 + attribute.index(stream))
    header = with_field(entry("x", attribute, kind=b"x"), 257, b"ustar\x0000")
    return with_field(header, 0, start) + shown
