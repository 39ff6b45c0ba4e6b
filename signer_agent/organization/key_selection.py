# SPDX-License-Identifier: Apache-2.0
"""Selects an existing signing key or creates a new one, for ``join`` and ``key rotate``."""

from argparse import ArgumentParser
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.cli.prompts import ask, can_ask, read_passphrase
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import (
    SERVICES,
    SSH_AGENT,
    add_second_key,
    create_key_file,
    read_public_key,
    resolve_source,
)
from quorumseal.proofs.signatures.dsse import Envelope, join_envelopes, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.record.severity import Severity
from quorumseal.rules.proposals import Enrollment
from quorumseal.system.files import is_present
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote

_SECOND_KEY_CHOICES: Final = {
    "1 Hybrid": "Your signatures are post-quantum. You need both the device and a file on this computer to "
    "sign. If you lose the file and its backup, the administrators must enroll you again.",
    "2 Classical": "The device alone is enough, but a release or policy that needs your signature is not "
    "post-quantum. Users who require post-quantum proofs refuse that release, or every release under that "
    "policy. If a new root of trust needs your signature, they also need a new trust file.",
}


class KeySelectionOptions:
    """The options that ``add_key_options`` adds."""

    key: str | None
    new_key: bool
    classical: bool
    passphrase_file: str | None
    no_passphrase: bool


class KeyOptions(Frozen):
    """The user's choice of signing key, with the paths from the command line made absolute."""

    source: str | None = None
    is_new: bool = False
    is_classical: bool = False
    passphrase_file: Path | None = None
    no_passphrase: bool = False

    @classmethod
    def of(cls, options: KeySelectionOptions) -> KeyOptions:
        return cls(
            source=resolve_source(options.key, Path.cwd()) if options.key else options.key,
            is_new=options.new_key,
            is_classical=options.classical,
            passphrase_file=Path(options.passphrase_file).absolute() if options.passphrase_file else None,
            no_passphrase=options.no_passphrase,
        )


class ChosenKey(Frozen, kw_only=False):
    """The signing key that was selected or created."""

    source: str
    """Where the key is: a file, a fingerprint in ssh-agent, or a key management service."""
    made: PrivateKey | None = None
    """The unlocked key if it was just created, so that the user does not type the passphrase a third time."""


def add_key_options(parser: ArgumentParser) -> None:
    """Add the options that select a signing key and its passphrase."""
    key = parser.add_mutually_exclusive_group()
    key.add_argument("--key", metavar="SOURCE", help="a key file, an ssh-add -l fingerprint, or ADDRESS#PEM")
    key.add_argument(
        "--new-key", action="store_true", help="create a key, even if an earlier attempt chose another"
    )
    add_classical_option(parser)

    passphrase = parser.add_mutually_exclusive_group()
    passphrase.add_argument("--passphrase-file", metavar="FILE", help="always read the passphrase from FILE")
    passphrase.add_argument("--no-passphrase", action="store_true", help="store a new key unencrypted")


def add_classical_option(parser: ArgumentParser) -> None:
    """Add the option that declines the second key of a signing key."""
    parser.add_argument("--classical", action="store_true", help="do not add a post-quantum second key")


def choose_key(choice: KeyOptions, new_file: Path, screen: Screen, *, yes: bool) -> ChosenKey:
    """Return the key that ``--key`` specifies, or else a new key in ``new_file``."""
    chosen = choice.source
    if chosen is None:
        return make_key(choice, new_file)

    public = read_public_key(chosen)
    if public.is_hybrid or choice.is_classical:
        return ChosenKey(chosen)

    is_hardware = not public.is_plain or chosen.startswith((SSH_AGENT, *SERVICES))
    may_decline = is_hardware and not yes and can_ask()
    if may_decline and not _wants_second_key(screen):
        return ChosenKey(chosen)

    source = add_second_key(chosen, new_file.parent)
    screen.say(
        Severity.FACT, "Your key is paired with a second, post-quantum key. You cannot sign without it."
    )
    screen.command("Back up this file:", shell_quote(source))
    return ChosenKey(source)


def make_key(choice: KeyOptions, file: Path) -> ChosenKey:
    """Create a key file. An existing file is reused, because an earlier run may have enrolled its key."""
    if is_present(file):
        return ChosenKey(str(file))
    made = create_key_file(str(file), _new_passphrase(choice), is_hybrid=not choice.is_classical)
    return ChosenKey(str(file), made)


def find_key(source: str) -> Key | None:
    """Return the public key at a source, or None if it is unavailable, as a replaced key may well be."""
    with suppress(UserFacingError):
        return Key.of(read_public_key(source))
    return None


def find_keys(sources: Iterable[str]) -> list[Key]:
    """Return the public keys at those sources that are available."""
    keys = (find_key(source) for source in sources)
    return [key for key in keys if key is not None]


def sign_enrollment(enrollment: Enrollment, keys: list[PrivateKey]) -> Envelope:
    """Sign an enrollment with each of the given keys, which proves that the sender has the private keys."""
    return join_envelopes(sign_payload(write_payload(enrollment), key) for key in keys)


def _wants_second_key(screen: Screen) -> bool:
    screen.line("Your key's device cannot make post-quantum signatures. Add a second key in a file?")
    screen.facts(_SECOND_KEY_CHOICES.items())
    while True:
        answer = ask("Type 1 or 2, or press Enter for a hybrid key: ")
        if answer in ("", "1"):
            return True
        if answer == "2":
            return False


def _new_passphrase(choice: KeyOptions) -> bytes | None:
    if choice.no_passphrase:
        return None

    if choice.passphrase_file is not None:
        if passphrase := read_passphrase(str(choice.passphrase_file), ""):
            return passphrase
        reason = f"The first line of {shell_quote(str(choice.passphrase_file))} is empty"
        raise UserFacingError("usage.file", reason, "Put a passphrase on that line, or use --no-passphrase.")

    if not can_ask():
        reason = "Cannot prompt for the new key's passphrase, because standard input is not a terminal"
        raise UserFacingError("usage.no_terminal", reason, "Add --passphrase-file FILE or --no-passphrase.")

    prompt = "Enter a passphrase for your new signing key: "
    while True:
        passphrase = read_passphrase(None, prompt)
        if not passphrase:
            problem = "The passphrase cannot be empty"
        elif passphrase != read_passphrase(None, "Confirm the passphrase: "):
            problem = "The passphrases do not match"
        else:
            return passphrase
        prompt = f"{problem}. Enter a passphrase: "
