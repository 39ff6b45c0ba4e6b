# SPDX-License-Identifier: Apache-2.0
"""Opens a private key from its key source, which is the string that identifies a key in settings and options.

A key source has one of four forms:

* The path of a key file.
* ``ssh-agent:`` followed by a fingerprint, as shown by ``ssh-add -l``.
* The URI of a key in a key management service, followed by ``#`` and the path of the public key.
* The path of a second-key file, which names a source in one of the other forms and makes that key hybrid.

Because the second-key file is itself the source, losing the file can never result in a classical signature.
"""

import os
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Final

from quorumseal.cli.prompts import read_passphrase
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.keys.key_files import (
    SECOND_KEY_SUFFIX,
    read_key_file,
    read_second_key_file,
    read_secret,
    write_key_file,
    write_second_key_file,
)
from quorumseal.keys.kms import KmsKey, read_kms_public_key
from quorumseal.keys.ssh_agent import list_agent_keys
from quorumseal.platforms.ssh_agent import with_ssh_agent
from quorumseal.proofs.signatures.ed25519 import SECRET_BYTES
from quorumseal.proofs.signatures.keys import (
    Ed25519PrivateKey,
    HybridPrivateKey,
    MlDsaPrivateKey,
    PrivateKey,
    PublicKey,
)
from quorumseal.proofs.signatures.mldsa44 import SEED_BYTES
from quorumseal.system.files import is_present
from quorumseal.terminal.untrusted_text import shell_quote

SSH_AGENT: Final = "ssh-agent:"
SERVICES: Final = ("hv:", "awskms:", "gcpkms:", "azurekms:")

_MAX_PASSPHRASE_TRIES: Final = 3


def resolve_source(text: str, directory: Path) -> str:
    """Normalize a typed key source (where a key is stored), resolving paths against ``directory``."""
    if text.startswith((SSH_AGENT, "SHA256:")):
        return SSH_AGENT + text.removeprefix(SSH_AGENT)
    if text.startswith(SERVICES):
        address, _, file = text.partition("#")
        if not file:
            return text
        return f"{address}#{directory.absolute() / os.path.expanduser(file)}"
    return str(directory.absolute() / os.path.expanduser(text.removesuffix(".pub")))


def split_source(source: str) -> tuple[str, MlDsaPrivateKey | None]:
    """Return the first key's source and the second key if ``source`` is a second-key file.

    Any other source is returned unchanged, with None.
    """
    if not source.endswith(SECOND_KEY_SUFFIX):
        return source, None
    first, second = read_second_key_file(source)
    return resolve_source(first, Path(source).parent), second


def open_key(source: str, passphrase: Callable[[], bytes]) -> PrivateKey:
    """Open the key that a key source identifies. ``passphrase`` is called only if a passphrase is needed.

    If the source is an encrypted OpenSSH key file and the ssh-agent has that key, the ssh-agent signs.
    """
    first, second = split_source(source)
    key = _open_first_key(first, passphrase)
    return key if second is None else HybridPrivateKey(key, second)


def _open_first_key(source: str, passphrase: Callable[[], bytes]) -> PrivateKey:
    if source.startswith(SSH_AGENT):
        return _require_in_agent(source.removeprefix(SSH_AGENT), "ssh-add")
    if source.startswith(SERVICES):
        return KmsKey(source)

    file = read_key_file(source)
    if not file.public.is_plain:
        return _require_in_agent(file.public.ssh_fingerprint, f"ssh-add {shell_quote(source)}")

    if file.is_openssh and file.is_encrypted:
        # The file can sign alone, so another user who impersonates the ssh-agent must not be able to stop
        # a veto.
        with suppress(UserFacingError):
            if key := _find_in_agent(file.public.ssh_fingerprint):
                return key
    return file.open(passphrase)


def unlock_key(source: str, passphrase_file: Path | None) -> PrivateKey:
    """Open a key with the passphrase in ``passphrase_file``, or else prompt the user up to three times."""
    if passphrase_file is not None:
        return open_key(source, partial(_read_passphrase_file, passphrase_file))

    first_source, _ = split_source(source)
    prompt = f"Enter the passphrase for {shell_quote(first_source)}: "
    for _ in range(_MAX_PASSPHRASE_TRIES - 1):
        try:
            return open_key(source, partial(read_passphrase, None, prompt))
        except UserFacingError as error:
            if error.code != "key.passphrase":
                raise
        prompt = "Incorrect passphrase. Try again: "
    return open_key(source, partial(read_passphrase, None, prompt))


def _read_passphrase_file(file: Path) -> bytes:
    first_line = read_secret(str(file)).split(b"\n")[0]
    return first_line.removesuffix(b"\r")


def open_unencrypted_key(path: Path) -> PrivateKey:
    """Open an unencrypted key file, such as an agent key, without ever prompting for a passphrase."""

    def refuse() -> bytes:
        reason = f"{shell_quote(str(path))} has a passphrase, but this key must be usable without a prompt"
        raise UserFacingError("key.unusable", reason, "In the settings, specify a key without a passphrase.")

    return open_key(str(path), refuse)


def read_public_key(source: str) -> PublicKey:
    """Return the public key for a key source, without needing a passphrase or a touch of a security key."""
    first, second = split_source(source)
    if first.startswith(SERVICES):
        public = read_kms_public_key(first)
    elif first.startswith(SSH_AGENT):
        public = open_key(first, passphrase=lambda: b"").public
    else:
        public = read_key_file(first).public

    return public if second is None else replace(public, mldsa44=second.digest)


def create_key_file(path: str, passphrase: bytes | None, *, is_hybrid: bool = True) -> PrivateKey:
    """Generate an Ed25519 key, by default with a second key, in a new file that only its owner can read."""
    key = Ed25519PrivateKey(os.urandom(SECRET_BYTES))
    second = _new_second_key() if is_hybrid else None
    write_key_file(path, key, passphrase, second)
    return key if second is None else HybridPrivateKey(key, second)


def add_second_key(source: str, directory: Path) -> str:
    """Return the source of a hybrid form of a key, creating a second-key file in ``directory`` if needed.

    An existing second-key file is reused, because an interrupted command may already have enrolled it.
    """
    public = read_public_key(source)
    if public.is_hybrid:
        return source

    # The name depends on the source too, so that a retry with a corrected source does not reuse a wrong one.
    first = source.removeprefix(f"{directory}{os.sep}")
    stem = sha256(public.spki + os.fsencode(first)).hexdigest()[:12]
    path = str(directory / (stem + SECOND_KEY_SUFFIX))
    if not is_present(path):
        write_second_key_file(path, first, _new_second_key())
    return path


def _new_second_key() -> MlDsaPrivateKey:
    # The seed must be random. If it were derived from the first key, breaking that key would reveal both.
    return MlDsaPrivateKey(os.urandom(SEED_BYTES))


def _find_in_agent(fingerprint: str) -> PrivateKey | None:
    return next((key for key in list_agent_keys() if key.public.ssh_fingerprint == fingerprint), None)


def _require_in_agent(fingerprint: str, how_to_add: str) -> PrivateKey:
    if key := _find_in_agent(fingerprint):
        return key
    reason = f"The key {shell_quote(fingerprint)} is not loaded in an ssh-agent"
    next_step = "To load the key, run this command (for a PKCS#11 token, add -s LIBRARY):"
    raise UserFacingError("key.ssh_agent", reason, next_step, command=with_ssh_agent(how_to_add))
