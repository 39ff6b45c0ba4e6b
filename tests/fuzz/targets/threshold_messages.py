# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the lines with which holders publish their key shares, and the encrypted backups of the shares."""

from argparse import ArgumentTypeError
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

from nacl.secret import SecretBox

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import write_file
from quorumseal.threshold.frost import multiply_base
from quorumseal.threshold.shares import combine_shares
from signer_agent.release_key.threshold import share_files
from signer_agent.release_key.threshold.creation import read_share_line, write_share_line
from tests.fuzz.target import Target, check_honest, check_shown, refusing
from tests.harness.key_shares import labeled_share, stored_share

_PUBLISHED: Final = [labeled_share(name)[1] for name in ("eng-1", "rel-1", "sec-1")]
_SHARE: Final = stored_share("dan")
_BOX: Final = SecretBox(bytes(SecretBox.KEY_SIZE))
"""Replaces the key that is derived from the passphrase, because the derivation is slow on purpose."""


def read_lines(data: bytes) -> None:
    """Combine the shares that an administrator was sent, one on each line."""
    shares = [read_share_line(line) for line in data.decode(errors="surrogateescape").split("\n")]
    combine_shares("acme", "widget", shares)
    check_honest(len({*shares} & {*_PUBLISHED}) == len(shares) > 1, shares)


def lines() -> Iterator[bytes]:
    yield from ("\n".join(map(write_share_line, _PUBLISHED[:count])).encode() for count in (2, 3))


def _encrypt(plain: bytes) -> bytes:
    return bytes(_BOX.encrypt(plain, bytes(SecretBox.NONCE_SIZE)))


def _wrap(encrypted: bytes) -> bytes:
    salt = bytes(16)
    return write_file(
        share_files._Backup(salt=salt, encrypted=encrypted, checksum=sha256(salt + encrypted).digest())
    )


def read_backup(data: bytes) -> None:
    """Restore a backup. The first byte says if the rest is the file, its ciphertext, or its plaintext."""
    layer = sum(data[:1]) % 3
    content = data[1:]
    with TemporaryDirectory() as directory, patch.object(share_files, "_derive_box", lambda *_: _BOX):
        path = Path(directory, "widget.share")
        path.write_bytes(_wrap(_encrypt(content) if layer == 2 else content) if layer else content)
        try:
            share = share_files.read_backup(path, b"passphrase")
        except UserFacingError as error:
            check_shown(error.reason)
            check_honest(_SHARE.secret.hex()[:16] not in f"{error} {vars(error)}", "the error has the secret")
            raise
    check_honest(multiply_base(share.secret) == share.public.point and (layer == 2 or share == _SHARE), share)


def backups() -> Iterator[bytes]:
    plain = write_file(_SHARE)
    yield from (b"\0" + _wrap(_encrypt(plain)), b"\1" + _encrypt(plain), b"\2" + plain)


TARGETS: Final = {
    "shares": Target(refusing(read_lines, QuorumsealError, ArgumentTypeError), lines),
    "backups": Target(refusing(read_backup), backups),
}
