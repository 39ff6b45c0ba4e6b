# SPDX-License-Identifier: Apache-2.0
"""Choose or make the key with which somebody signs, and enroll it."""

import os
from argparse import ArgumentParser
from contextlib import suppress
from pathlib import Path

from quorumseal.cli.prompts import ask, can_ask, read_passphrase
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.signers import Key
from quorumseal.keys.sources import create_key_file, find_own_keys, read_public_key, resolve_source
from quorumseal.keys.ssh_agent import is_forwarded
from quorumseal.proofs.signatures.dsse import Envelope, join_envelopes, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.record.severity import Severity
from quorumseal.rules.proposals import Enrollment
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote


class KeySelectionOptions:
    """The options that ``add_key_options`` adds."""

    key: str | None
    new_key: bool
    passphrase_file: str | None
    no_passphrase: bool


class KeyOptions(Frozen):
    """What the options say about a key."""

    source: str | None
    is_new: bool
    passphrase_file: Path | None
    no_passphrase: bool

    @classmethod
    def of(cls, options: KeySelectionOptions) -> "KeyOptions":
        return cls(
            source=options.key and resolve_source(options.key, Path.cwd()),
            is_new=options.new_key,
            passphrase_file=Path(options.passphrase_file).absolute() if options.passphrase_file else None,
            no_passphrase=options.no_passphrase,
        )


class ChosenKey(Frozen, kw_only=False):
    """A key source."""

    source: str
    made: PrivateKey | None = None
    """A new key is still open, so nobody types its passphrase a third time."""


def add_key_options(parser: ArgumentParser) -> None:
    which, locked = parser.add_mutually_exclusive_group(), parser.add_mutually_exclusive_group()
    which.add_argument("--key", metavar="SOURCE", help="a file, a fingerprint of ssh-add -l, or ADDRESS#PEM")
    which.add_argument("--new-key", action="store_true", help="make a new key in the home")
    locked.add_argument(
        "--passphrase-file", metavar="FILE", help="read the key's passphrase there, from now on"
    )
    locked.add_argument("--no-passphrase", action="store_true", help="keep a new key without a passphrase")


def choose_key(choice: KeyOptions, new_file: Path, screen: Screen, *, yes: bool) -> ChosenKey:
    """Return the key that was named, an own SSH key, or a new one."""
    if choice.source is not None:
        read_public_key(choice.source)
        return ChosenKey(choice.source)
    own = [] if choice.is_new else find_own_keys()
    if own and is_forwarded():
        screen.say(
            Severity.WARNING, "Your ssh-agent is forwarded: this machine's administrators can sign with it"
        )
    chosen = (own[0] if yes else _ask_which(own, screen)) if own else None
    return ChosenKey(chosen) if chosen else make_key(choice, new_file)


def make_key(choice: KeyOptions, file: Path) -> ChosenKey:
    """Keep the key of an earlier run: the coordinator may have it."""
    made = None if os.path.lexists(file) else create_key_file(str(file), _new_passphrase(choice))
    return ChosenKey(str(file), made)


def find_key(source: str) -> Key | None:
    """A key that has been replaced may be gone."""
    with suppress(UserFacingError):
        return Key.of(read_public_key(source))
    return None


def sign_enrollment(enrollment: Enrollment, keys: list[PrivateKey]) -> Envelope:
    return join_envelopes(sign_payload(write_payload(enrollment), key) for key in keys)


def _ask_which(sources: list[str], screen: Screen) -> str | None:
    screen.line("With which key will you sign?")
    answers: dict[str, str | None] = {str(number): source for number, source in enumerate(sources, start=1)}
    screen.facts(
        [*((number, shell_quote(each or "")) for number, each in answers.items()), ("n", "a new key")]
    )
    answers |= {"": sources[0], "n": None}
    while (answer := ask("Enter takes 1: ").lower()) not in answers:
        pass
    return answers[answer]


def _new_passphrase(choice: KeyOptions) -> bytes | None:
    if choice.no_passphrase:
        return None
    if choice.passphrase_file is not None:
        if passphrase := read_passphrase(str(choice.passphrase_file), ""):
            return passphrase
        reason = f"The first line of {shell_quote(str(choice.passphrase_file))} is empty"
        raise UserFacingError("usage.file", reason, "Write a passphrase there, or use --no-passphrase.")
    if not can_ask():
        reason = "A new key needs a passphrase, and there is nobody to ask"
        raise UserFacingError("usage.no_terminal", reason, "Add --passphrase-file FILE or --no-passphrase.")
    prompt = "A passphrase for your new key: "
    while not (passphrase := read_passphrase(None, prompt)) or passphrase != read_passphrase(
        None, "Once more: "
    ):
        prompt = "The two differ. A passphrase: " if passphrase else "It cannot be empty. A passphrase: "
    return passphrase
