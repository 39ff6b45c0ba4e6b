# SPDX-License-Identifier: Apache-2.0
"""Stores a holder's key shares, their encrypted backups, and what the holder's operator has accepted.

A share's file is written once and is never changed, so no crash can damage it. The acceptance is a separate
file that is replaced atomically. A running agent reads both for every task, so no command needs a lock.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from hashlib import sha256
from pathlib import Path
from typing import Annotated, Final

from nacl.exceptions import CryptoError
from nacl.pwhash import argon2id
from nacl.secret import SecretBox

from quorumseal.errors import QuorumsealError, UserFacingError, require
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.kernel.policy import Policy
from quorumseal.keys.key_files import read_secret
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.strict_json.objects import Digest, Name, hex_format
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import LogHistory, find_backward
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.statements.policy_settings import PublicShare, ThresholdKey
from quorumseal.system.files import is_present, list_directory, read_bytes, write_private_file
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.threshold import frost
from signer_agent.home.home import AgentHome

_MAX_FILE_BYTES: Final = 64 << 10
_ARGON2_PASSES = 3
_ARGON2_BYTES = 64 << 20
"""The cost of deriving a backup's key from its passphrase, from RFC 9106, section 4."""


class KeyShare(Document):
    """A holder's secret share, and what it was created for. No later policy can change any of it."""

    TYPE = "https://quorumseal.dev/key-share/v1"

    organization: Name
    product: Name
    is_demo: bool
    created_at: datetime
    public: PublicShare
    secret: Annotated[bytes, hex_format(frost.SCALAR_BYTES)]

    def check(self) -> None:
        require(frost.multiply_base(frost.check_scalar(self.secret)) == self.public.point, "share.damaged")

    def __repr__(self) -> str:
        return f"KeyShare({self.public})"


class Acceptance(Document):
    """The key and the policy that the operator last accepted for a product."""

    TYPE = "https://quorumseal.dev/key-share-acceptance/v1"

    key: ThresholdKey
    policy: Digest
    closed_logs: int
    """How many logs the agent had left. A later recovery may discard a removal, so it ends the acceptance."""


class _Backup(Document):
    """An encrypted ``KeyShare``. The checksum distinguishes a damaged file from a wrong passphrase."""

    TYPE = "https://quorumseal.dev/key-share-backup/v1"

    salt: Annotated[bytes, hex_format(argon2id.SALTBYTES)]
    encrypted: Base64
    checksum: Base64

    def check(self) -> None:
        require(self.checksum == sha256(self.salt + self.encrypted).digest(), "share.damaged")


class ShareFiles:
    """The key shares in an agent home directory. They are named after their public points."""

    def __init__(self, home: AgentHome) -> None:
        self._home = home
        self._directory = home.directory / "key-shares"

    @property
    def has_shares(self) -> bool:
        return bool(self._list("*.share"))

    def find_newest(self, product: str) -> KeyShare | None:
        """Return the most recently created of a product's shares."""
        stored = (self._read_share(path) for path in self._list("*.share"))
        shares = (share for share in stored if share.product == product)
        return max(shares, key=lambda share: share.created_at, default=None)

    def find_share(self, key: ThresholdKey) -> KeyShare | None:
        """Return this holder's share of a key. A damaged share of another key does not get in the way."""
        for public in key.shares:
            path = self.path_of(public)
            if not is_present(path):
                continue
            share = self._read_share(path)
            if share.public == public:
                return share
        return None

    def add_share(self, share: KeyShare) -> None:
        """Store a share unless it is stored already, and check that it can be read back."""
        self._directory.mkdir(mode=0o700, exist_ok=True)
        path = self.path_of(share.public)
        if not is_present(path):
            _write(path, share, replace=False)
        self._read_share(path)

    def find_acceptance(self, product: str) -> Acceptance | None:
        path = self._directory / f"{product}.accepted"
        if not is_present(path):
            return None
        with _reading(path, "Delete that file, and then run:", self._home.command("release-key accept")):
            return read_file(read_bytes(str(path), _MAX_FILE_BYTES), Acceptance)

    def find_policies(self, product: str, key: ThresholdKey, history: LogHistory) -> list[Policy]:
        """Return the policies from the accepted one to the active one, or none if the key needs accepting."""
        accepted = self.find_acceptance(product)
        closed_logs = len(self._home.read_closed_logs())
        if accepted is None or (accepted.key, accepted.closed_logs) != (key, closed_logs):
            return []

        accepted_entries = history.find(index_keys.policy(accepted.policy))
        if not accepted_entries:
            return []

        entries = find_backward(history, index_keys.POLICIES, after=accepted_entries[0].position - 1)
        newest_first = [LoggedPolicy.of(stored).policy for stored in entries]
        return list(reversed(newest_first))

    def accept(self, product: str, acceptance: Acceptance) -> None:
        _write(self._directory / f"{product}.accepted", acceptance, replace=True)

    def digest_acceptances(self) -> str:
        """Return a value that changes whenever the operator accepts, and that reveals nothing else."""
        files = self._list("*.accepted")
        modified_times = [(file.name, file.stat().st_mtime_ns) for file in files]
        return sha256(repr(modified_times).encode()).hexdigest()

    def path_of(self, public: PublicShare) -> Path:
        return self._directory / f"{public.point.hex()}.share"

    def _list(self, pattern: str) -> list[Path]:
        return [self._directory / name for name in list_directory(self._directory, pattern)]

    def _read_share(self, path: Path) -> KeyShare:
        restore = self._home.command("release-key share --restore FILE")
        with _reading(path, "Move that file away, and restore the share from its backup:", restore):
            return read_file(read_secret(str(path)), KeyShare)


def write_backup(path: Path, share: KeyShare, passphrase: bytes) -> None:
    """Write an encrypted backup to a new file, and check that it can be restored."""
    salt = os.urandom(argon2id.SALTBYTES)
    encrypted = bytes(_derive_box(passphrase, salt).encrypt(write_file(share)))
    backup = _Backup(salt=salt, encrypted=encrypted, checksum=sha256(salt + encrypted).digest())
    _write(path, backup, replace=False)
    read_backup(path, passphrase)


def read_backup(path: Path, passphrase: bytes) -> KeyShare:
    """Decrypt a backup, and return its share."""
    with _reading(path, "Use another copy of the backup."):
        backup = read_file(read_bytes(str(path), _MAX_FILE_BYTES), _Backup)
        try:
            decrypted = _derive_box(passphrase, backup.salt).decrypt(backup.encrypted)
            return read_file(decrypted, KeyShare)
        except CryptoError:
            reason = f"The passphrase for {shell_quote(str(path))} is incorrect"
            raise UserFacingError(
                "key.passphrase", reason, "Try again with the correct passphrase."
            ) from None


def _derive_box(passphrase: bytes, salt: bytes) -> SecretBox:
    return SecretBox(argon2id.kdf(SecretBox.KEY_SIZE, passphrase, salt, _ARGON2_PASSES, _ARGON2_BYTES))


def _write(path: Path, document: Document, *, replace: bool) -> None:
    with write_private_file(str(path), replace=replace) as file:
        file.write(write_file(document))


@contextmanager
def _reading(path: Path, next_step: str, command: str = "") -> Iterator[None]:
    """Replace the parser's errors, which could quote a part of a secret share."""
    try:
        yield
    except UserFacingError:
        raise
    except QuorumsealError:
        reason = f"{shell_quote(str(path))} is damaged, or is not a file of this kind"
        raise UserFacingError("share.damaged", reason, next_step, command=command) from None
