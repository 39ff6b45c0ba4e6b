# SPDX-License-Identifier: Apache-2.0
"""Makes compressed layers that are also plain tar archives with other contents.

A program that decompresses such a layer gets the *shown* archive. A program that does not, because it trusts
a media type or lacks the compression, gets the *hidden* archive.
"""

import struct
import tarfile
import zlib
from typing import Final

from tests.signer_agent.inspection.archives import entry, record, tar, with_field

_COMMENT: Final = entry("x", record(b"comment", b"x"), kind=tarfile.XHDTYPE)
"""A pax header that changes nothing. No reader uses its name, so another format can begin there."""
_CHECKSUM: Final = slice(148, 156)
_GZIP_WITH_EXTRA_FIELD: Final = b"\x1f\x8b\x08\x04\1\1\1\1\2\3"
_ZSTD_FRAME: Final = b"\x28\xb5\x2f\xfd\x01\x58\x00"


def hide_in_gzip(shown: bytes, hidden: bytes, *, has_blank_checksum: bool = False) -> bytes:
    """Compress ``shown``, and put ``hidden`` into the extra field of the gzip header."""
    extra_bytes = len(_COMMENT) + len(hidden) - len(_GZIP_WITH_EXTRA_FIELD) - 2
    start = with_field(_COMMENT, 0, _GZIP_WITH_EXTRA_FIELD + struct.pack("<H", extra_bytes))
    if has_blank_checksum:
        start = _with_blank_checksum(start)

    trailer = struct.pack("<II", zlib.crc32(shown), len(shown))
    return start + hidden + zlib.compress(shown, wbits=-15) + trailer


def _with_blank_checksum(original: bytes) -> bytes:
    """Go reads a blank checksum as zero, and accepts the header if its signed bytes add up to that."""
    header = bytearray(original)
    header[_CHECKSUM] = b" " * 8
    remainder = sum(memoryview(header[: tarfile.BLOCKSIZE]).cast("b"))
    for position in range(20, 100):  # These bytes of the name are still free.
        step = min(remainder, 128)
        header[position] = -step % 256
        remainder -= step
    assert remainder == 0

    header[_CHECKSUM] = bytes(8)
    return bytes(header)


def hide_in_zstd(hidden: bytes) -> tuple[bytes, bytes]:
    """Return a shown archive that has only the file ``junk``, and its zstd frame, which hides ``hidden``."""
    _, draft = _write_zstd(hidden, checksum=0)
    header = bytearray(draft[: tarfile.BLOCKSIZE])
    header[_CHECKSUM] = b" " * 8
    return _write_zstd(hidden, checksum=sum(header))


def _write_zstd(hidden: bytes, checksum: int) -> tuple[bytes, bytes]:
    # Empty blocks move the fields from the mode to the type to the offset 100, where a tar header has them.
    # They describe a file that ends where the hidden archive begins. After decompression, they are a name.
    fields = b"0000644 0000000 0000000 %011o 00000000000 %07o 0" % (3 * tarfile.BLOCKSIZE, checksum)
    start = _ZSTD_FRAME + _raw_block(b"") * 30 + _raw_block(fields) + _raw_block(b"") * 119

    # The padding makes the hidden archive begin at a multiple of the block size in the frame.
    shift = len(start) + len(_raw_block(b"")) - len(fields)
    padding = bytes(-shift % tarfile.BLOCKSIZE)
    shown = with_field(_COMMENT, 0, fields) + tar(entry("junk", padding + hidden))
    return shown, start + _raw_block(shown[len(fields) :], is_last=True)


def _raw_block(data: bytes, *, is_last: bool = False) -> bytes:
    return (len(data) << 3 | is_last).to_bytes(3, "little") + data
