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


def _signed_sum(header: bytes) -> int:
    return sum(memoryview(header[:148] + b" " * 8 + header[156:512]).cast("b"))


def _with_blank_checksum(header: bytes) -> bytes:
    """Return a tar header without a checksum, whose signed bytes add up to zero."""
    total = _signed_sum(header)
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


def tar_that_is_old_zstd(shown: bytes, hidden: bytes) -> bytes:
    """Return a tar archive whose first name begins a frame of zstd 0.7, which has no control character.

    The frame's one block copies the file from byte 11 on. Read from there, the first header describes a
    file of 512 bytes, and ``hidden`` follows it. ``hidden`` must have no word after a newline.
    """
    frame_start = b"\x27\xb5\x2f\xfd@@AA@  "
    shift = len(frame_start)
    block_bytes = 0x2020  # The two spaces say so.

    # After the block, the frame ends, and a skippable frame covers the rest of the file.
    before_value = 512 + len(b"8192 %s=" % APPLE_ATTRIBUTE)
    block_rest = b"x" * (shift + 1024 - before_value) + hidden.ljust(block_bytes - 1024, b"\0")
    value = block_rest + b"\xc0\0\0" + b"\x50\x2a\x4d\x18"
    skipped_bytes = -(before_value + len(value) + 4) % 512 + len(shown)
    attribute = record(APPLE_ATTRIBUTE, value + struct.pack("<L", skipped_bytes))

    header = with_field(entry("x", attribute, kind=b"x"), 0, frame_start + b"w/junk")
    header = with_field(header, 135, b" %011o" % 512)  # The time becomes the shifted header's size.
    header = with_field(header, 257, b"ustar\x0000")

    # The shifted header has a blank checksum, so bytes in the unused prefix must bring its sum to zero.
    prefixes = (b"\x80" * count + bytes([last]) for count in range(155) for last in range(0x80, 0x100))
    candidates = (with_field(header, 345, prefix) for prefix in prefixes)
    return next(start for start in candidates if _signed_sum(start[shift:]) == 0) + shown


def tar_that_is_lzma() -> bytes:
    """Return an archive of the link ``d``, in which Python's ``tarfile`` finds the file ``a.py`` instead.

    The name and its zeros are empty LZMA streams. A random search found the stream that follows them, which
    also has to be a checksum and a link.
    """
    checksum_and_link = b"30016 \x00\x002sajG+GcmOT^OB@CF$5FKwkTbqCYoxbHt@!.P3f"
    rest_of_stream = bytes.fromhex(
        "f27c19adbbf2852965ecb42112cb2e0d709360098cd2569b79b36fd080db5e"
        "592f0eca892fe7defcdcdebce489ed59729f75c2eab09722edf856701c9673"
    )
    start = b"d".ljust(116, b"\0") + b"1".ljust(32, b"\0") + checksum_and_link.ljust(117, b"\0")
    return (start + rest_of_stream).ljust(10_240, b"\0")
