# SPDX-License-Identifier: Apache-2.0
"""A coordinator's directory, and ``coordinator.toml`` in it.  The operator's manual explains each setting."""

import json
import os
import re
from argparse import ArgumentParser
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from coordinator.process.logging_setup import LoggingFormat
from coordinator.server.addresses import are_reachable, is_address
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, Hidden
from quorumseal.kernel.signers import Key
from quorumseal.keys.sources import SSH_AGENT, read_public_key, resolve_source, unlock_key
from quorumseal.proofs.signatures.keys import PrivateKey, Scheme
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.system.files import replace_file
from quorumseal.system.settings import reading_settings
from quorumseal.terminal.untrusted_text import shell_quote

DEFAULT_DIRECTORY: Final = "quorumseal-coordinator"
SETTINGS_FILE: Final = "coordinator.toml"
POLICY_FILE: Final = "policy.toml"
"""What the founders will sign.  Once they have, nothing reads it."""


class DataDirectory(Frozen):
    """``--data-dir``, ``$QUORUMSEAL_DATA_DIR`` or ``./quorumseal-coordinator``."""

    path: Path
    is_named: bool = True
    """By the option, which the next command then needs, too."""

    @classmethod
    def usual(cls) -> "DataDirectory":
        return cls(path=Path(os.environ.get("QUORUMSEAL_DATA_DIR") or DEFAULT_DIRECTORY), is_named=False)

    @property
    def settings_file(self) -> Path:
        return self.path / SETTINGS_FILE

    def command(self, words: str) -> str:
        """Return a command about this directory, ready to be pasted."""
        return f"quorumseal {words}" + (f" --data-dir {shell_quote(str(self.path))}" if self.is_named else "")

    def complete(self, error: UserFacingError) -> UserFacingError:
        """Name this directory in an error's command: the parts that refuse do not know it."""
        if error.command.startswith("quorumseal coordinator ") and "--data-dir" not in error.command:
            error.command = self.command(error.command.removeprefix("quorumseal "))
        return error


@contextmanager
def in_directory(option: str | None) -> Iterator[DataDirectory]:
    """Yield the directory that a command works in."""
    directory = DataDirectory(path=Path(option)) if option else DataDirectory.usual()
    try:
        yield directory
    except UserFacingError as error:
        directory.complete(error)
        raise


class DataDirOption:
    """The option that ``add_directory_option`` adds."""

    data_dir: str | None


def add_directory_option(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--data-dir", metavar="DIR", help=f"default: $QUORUMSEAL_DATA_DIR, or ./{DEFAULT_DIRECTORY}"
    )


class CoordinatorSettings(Frozen):
    """What a coordinator needs before it starts.  In the file, paths begin in its directory."""

    directory: DataDirectory
    organisation: str
    listen: str
    address: str
    """Where agents reach it; several have commas between them."""
    database: Hidden[str]
    log_key: tuple[str, ...]
    """Key sources: one, or two while it is replaced.  The policy says which one signs."""
    passphrase_file: Path | None
    high_water_mark: Path
    tls_certificate: Path
    tls_key: Path
    publish_to: tuple[Path, ...]
    metrics: str | None
    log_format: LoggingFormat
    max_calls: int | None

    def source_of(self, log_key: str) -> str:
        return resolve_source(log_key, self.directory.path)

    def is_missing(self, log_key: str) -> bool:
        source = self.source_of(log_key)
        return not source.startswith(SSH_AGENT) and not os.path.lexists(source)

    def _require_source(self, log_key: str) -> str:
        if self.is_missing(log_key):
            raise UserFacingError(
                "usage.settings",
                f"The log's key {shell_quote(self.source_of(log_key))} is not there",
                "Put your copy back, or correct log_key in the settings. If it is lost for good:",
                command="quorumseal coordinator restore FILE status.json --new-log",
            )
        return self.source_of(log_key)

    def open_log_key(self, log_key: str) -> PrivateKey:
        key = unlock_key(self._require_source(log_key), self.passphrase_file)
        if key.public.scheme is not Scheme.ED25519:
            reason = f"{shell_quote(log_key)} cannot sign a log: it is no plain Ed25519 key"
            raise UserFacingError("usage.settings", reason, "Name another key.")
        return key

    def public_log_keys(self) -> list[Key]:
        return [Key.of(read_public_key(self._require_source(each))) for each in self.log_key]


def read_settings(directory: DataDirectory) -> CoordinatorSettings:
    if not os.path.lexists(directory.settings_file) and (
        os.access(directory.path, os.X_OK) or not os.path.lexists(directory.path)
    ):
        reason = f"There is no coordinator in {shell_quote(str(directory.path))}"
        next_step = "Name its directory with --data-dir, or set one up: quorumseal coordinator init --help"
        raise UserFacingError("usage.settings", reason, next_step)
    with reading_settings(directory.settings_file) as fields:
        return _read(fields, directory)


def _read(fields: FieldReader, directory: DataDirectory) -> CoordinatorSettings:
    def path(name: str) -> Path:
        return directory.path.absolute() / fields.text(name)

    fields.require_known("organization", *{*CoordinatorSettings.__struct_fields__} - {"organisation"})
    if not are_reachable(fields.text("address")):
        raise fields.invalid_field("address", "HOST:PORT, or several with commas between them")
    if not _texts(fields, "log_key"):
        raise fields.invalid_field("log_key", "a key")
    published = _texts(fields, "publish_to") if "publish_to" in fields else ()
    return CoordinatorSettings(
        directory=directory,
        organisation=check_name(fields.text("organization")),
        listen=_address(fields, "listen"),
        address=fields.text("address"),
        database=locate_database(fields.text("database"), directory.path),
        log_key=_texts(fields, "log_key"),
        passphrase_file=path("passphrase_file") if "passphrase_file" in fields else None,
        high_water_mark=path("high_water_mark"),
        tls_certificate=path("tls_certificate"),
        tls_key=path("tls_key"),
        publish_to=tuple(directory.path.absolute() / each for each in published),
        metrics=_address(fields, "metrics") if "metrics" in fields else None,
        log_format=fields.choice("log_format", LoggingFormat)
        if "log_format" in fields
        else LoggingFormat.TEXT,
        max_calls=fields.integer("max_calls", at_least=16) if "max_calls" in fields else None,
    )


def locate_database(text: str, start: Path) -> str:
    """Return a server's address as it is, and a file's path from the root on."""
    file = text.removeprefix("sqlite:///")
    return text if "://" in file else str(start.absolute() / file)


def _address(fields: FieldReader, name: str) -> str:
    if not is_address(fields.text(name)):
        raise fields.invalid_field(name, "HOST:PORT")
    return fields.text(name)


def _texts(fields: FieldReader, name: str) -> tuple[str, ...]:
    return tuple(fields.texts(name)) if isinstance(fields.value(name), list) else (fields.text(name),)


def setting_line(name: str, value: str | list[str]) -> str:
    return f"{name} = {json.dumps(value, ensure_ascii=False)}"


def change_setting(directory: DataDirectory, name: str, value: str | list[str]) -> None:
    """Replace one setting; comments and all others stay as the operator wrote them."""
    written = rf"""(?m)^[ \t]*{name}[ \t]*=[ \t]*(\[[^]]*\]|"(\\.|[^"\\\n])+"|'[^'\n]+')"""
    text, found = re.subn(
        written, lambda _: setting_line(name, value), directory.settings_file.read_text(), count=1
    )
    if not found:
        reason = f"{shell_quote(str(directory.settings_file))} has {name} in a form that cannot be changed"
        raise UserFacingError("usage.settings", reason, f"Write there: {setting_line(name, value)}")
    replace_file(str(directory.settings_file), text.encode())
