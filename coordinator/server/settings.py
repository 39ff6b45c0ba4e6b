# SPDX-License-Identifier: Apache-2.0
"""Locates the coordinator's data directory, and reads and updates its ``coordinator.toml``.

``docs/reference/coordinator-settings.md`` explains each setting.

This module also parses and validates the ``HOST:PORT`` addresses that are used in settings and options.
"""

import os
import re
import socket
from argparse import ArgumentParser
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from typing import Final

from coordinator.artifacts.service import ArtifactSettings
from coordinator.process.logging_setup import LoggingFormat
from coordinator.storage.bucket import BucketSettings
from coordinator.storage.storage import Storage
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.frozen import Frozen, Hidden
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import SSH_AGENT, read_public_key, resolve_source, unlock_key
from quorumseal.proofs.signatures.keys import PrivateKey, Scheme
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.rpc.addresses import host_of
from quorumseal.system.files import is_present, replace_file
from quorumseal.system.settings import check_owner, edit_settings, reading_settings
from quorumseal.terminal.untrusted_text import shell_quote

DEFAULT_PORT: Final = 7443
LOOPBACK_BY_WILDCARD: Final = {"0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 - nothing binds here
_LABEL: Final = r"[A-Za-z0-9_][A-Za-z0-9_-]{0,62}"
_ADDRESS: Final = re.compile(rf"({_LABEL}(\.{_LABEL}){{0,8}}|\[[0-9A-Fa-f:.]{{2,45}}\]):[0-9]{{1,5}}")
_MAX_DAYS: Final = 36_500
_S3_LOCATION: Final = (r"[a-z0-9][a-z0-9.-]+(/[\w-][\w.-]*)*", "BUCKET or BUCKET/PREFIX")
_S3_FORMATS: Final = {
    "endpoint": (r"https?://[\w.:\[\]-]+", "https://HOST or https://HOST:PORT"),
    "region": (r"[\w-]+", "the name of a region"),
    "artifacts": _S3_LOCATION,
    "published": _S3_LOCATION,
}
DEFAULT_DIRECTORY: Final = "quorumseal-coordinator"
SETTINGS_FILE: Final = "coordinator.toml"
POLICY_FILE: Final = "policy.toml"
"""The draft of the first policy. It is no longer read after the initial signers have signed it."""


def is_address(text: str) -> bool:
    return _ADDRESS.fullmatch(text) is not None and port_of(text) <= 0xFFFF


def are_reachable(text: str) -> bool:
    """Return whether every address in a comma-separated list is valid, with no wildcard host or port 0."""
    return all(
        is_address(address) and port_of(address) > 0 and host_of(address) not in LOOPBACK_BY_WILDCARD
        for address in text.split(",")
    )


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def with_port(address: str, port: int) -> str:
    return f"{address.rpartition(':')[0]}:{port}"


def find_free_port(listen: str) -> int:
    """Bind to the address briefly, and return the port that was bound. Raise ``OSError`` if that fails."""
    host = host_of(listen)
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.create_server((host, port_of(listen)), family=family) as probe:
        return int(probe.getsockname()[1])


class DataDirectory(Frozen):
    """The data directory: ``--data-dir``, ``$QUORUMSEAL_DATA_DIR``, or ``./quorumseal-coordinator``."""

    path: Path
    is_named: bool = True
    """Whether the directory came from ``--data-dir``. If so, suggested commands must repeat that option."""

    @classmethod
    def usual(cls) -> DataDirectory:
        """Return the data directory that is used when ``--data-dir`` is not given."""
        return cls(path=Path(os.environ.get("QUORUMSEAL_DATA_DIR") or DEFAULT_DIRECTORY), is_named=False)

    @property
    def settings_file(self) -> Path:
        return self.path / SETTINGS_FILE

    def command(self, arguments: str) -> str:
        """Return a complete ``quorumseal`` command for the user to paste, with ``--data-dir`` if needed."""
        start_command = os.environ.get("QUORUMSEAL_START_COMMAND")
        if start_command and arguments == "coordinator run" and not self.is_named:
            return start_command

        command = f"quorumseal {arguments}"
        is_found_by_doctor = bool(os.environ.get("QUORUMSEAL_DATA_DIR"))
        if self.is_named or (arguments == "doctor" and not is_found_by_doctor):
            command += f" --data-dir {shell_quote(str(self.path))}"

        prefix = os.environ.get("QUORUMSEAL_COMMAND_PREFIX")
        if not prefix:
            return command

        command = f"{prefix} {command}"
        if "status.json" in arguments.split():
            command = f"{copy_status_command(prefix)} && {command}"
        return command

    def complete(self, error: UserFacingError) -> UserFacingError:
        """Add ``--data-dir`` to an error's suggested command, since lower layers do not know the path."""
        if error.command.startswith("quorumseal coordinator "):
            directory = DataDirectory.usual() if "--data-dir" in error.command else self
            error.command = directory.command(error.command.removeprefix("quorumseal "))
        return error


def copy_status_command(prefix: str) -> str:
    """Return the command that copies ``status.json`` from the user's directory to the data directory.

    ``prefix`` runs a command in the data directory, where it cannot read the user's download. An earlier copy
    is deleted first, or it would take the place of a missing download.
    """
    return f"{prefix} rm -f status.json && tar -c status.json | {prefix} tar -x"


@contextmanager
def in_directory(option: str | None) -> Iterator[DataDirectory]:
    """Yield the data directory for a ``--data-dir`` value, and add it to the commands that errors suggest."""
    directory = DataDirectory(path=Path(option)) if option else DataDirectory.usual()
    check_owner(directory.settings_file)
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
        "--data-dir",
        metavar="DIR",
        help="the data directory, whose contents the command trusts "
        f"(default: $QUORUMSEAL_DATA_DIR, or ./{DEFAULT_DIRECTORY})",
    )


class CoordinatorSettings(Frozen):
    """The contents of ``coordinator.toml``. Paths in the file are relative to the data directory."""

    directory: DataDirectory
    organization: str
    listen: str
    address: str
    """The comma-separated addresses that agents connect to."""
    database: Hidden[str]
    log_key: tuple[str, ...]
    """The log key's source, or several sources during a rotation. The policy determines which key signs."""
    passphrase_file: Path | None
    high_water_mark: Path
    tls_certificate: Path
    tls_key: Path
    publish_to: tuple[Path, ...]
    s3: Mapping[str, BucketSettings]
    """The configured locations in object storage, under the keys "artifacts" and "published"."""
    metrics: str | None
    log_format: LoggingFormat
    max_calls: int | None
    artifacts: ArtifactSettings

    def open_database(self) -> AbstractContextManager[Storage]:
        """Open the existing database, for use in a ``with`` statement."""
        return closing(Storage(self.database, self.organization))

    def source_of(self, log_key: str) -> str:
        """Resolve a relative path in a ``log_key`` setting against the data directory.

        A setting that names a key in the ssh-agent contains no path, so it stays unchanged.
        """
        return resolve_source(log_key, self.directory.path)

    def is_missing(self, log_key: str) -> bool:
        """Return whether a ``log_key`` value refers to a file that does not exist."""
        source = self.source_of(log_key)
        return not source.startswith(SSH_AGENT) and not is_present(source)

    def _load[T](self, log_key: str, read: Callable[[str], T]) -> T:
        """Read a log key with ``read``, and tell the operator what to do if the key is lost or damaged."""
        next_step = "Restore the key, or correct the log_key setting. If the key is lost, propose a new log:"
        command = "quorumseal coordinator restore FILE status.json --new-log"
        if self.is_missing(log_key):
            reason = f"The log key {shell_quote(self.source_of(log_key))} does not exist"
            raise UserFacingError("usage.settings", reason, next_step, command=command)

        try:
            return read(self.source_of(log_key))
        except UserFacingError as error:
            if error.code == "key.second_key":
                error.next_step = next_step
                error.command = command
            raise

    def open_log_key(self, log_key: str) -> PrivateKey:
        """Load the private key for a ``log_key`` value, and check that it is an Ed25519 key."""
        key = self._load(log_key, lambda source: unlock_key(source, self.passphrase_file))
        if key.public.scheme is not Scheme.ED25519:
            reason = f"{shell_quote(log_key)} cannot be the log key, because it is not a plain Ed25519 key"
            raise UserFacingError("usage.settings", reason, "Use a different key.")
        return key

    def public_log_keys(self) -> list[Key]:
        """Return the public keys of all configured log keys, in the order of the ``log_key`` setting."""
        return [Key.of(self._load(source, read_public_key)) for source in self.log_key]


def read_settings(directory: DataDirectory) -> CoordinatorSettings:
    """Read and validate the ``coordinator.toml`` in a data directory."""
    if not is_present(directory.settings_file):
        reason = f"{shell_quote(str(directory.path))} is not a coordinator's data directory"
        next_step = 'Specify one with --data-dir. To create one, see "quorumseal coordinator init --help".'
        raise UserFacingError("usage.settings", reason, next_step)

    buckets = _read_buckets(directory.settings_file)
    artifacts = _read_artifact_settings(directory, buckets.get("artifacts"))
    with reading_settings(directory.settings_file) as fields:
        return _read(fields, directory, artifacts, buckets)


def _read_artifact_settings(directory: DataDirectory, bucket: BucketSettings | None) -> ArtifactSettings:
    with reading_settings(directory.settings_file, "artifacts") as fields:
        known_names = set(ArtifactSettings.__struct_fields__) - {"bucket"}
        fields.require_known(*known_names)
        path = fields.text("directory") if "directory" in fields else "artifacts"

        numbers = {}
        for name in fields.names():
            if name != "directory":
                limit = _MAX_DAYS if name == "keep_days" else MAX_INTEGER
                numbers[name] = fields.integer(name, at_most=limit)

        return ArtifactSettings(directory=directory.path.absolute() / path, bucket=bucket, **numbers)


def _read_buckets(file: Path) -> dict[str, BucketSettings]:
    """Return the locations that the ``[s3]`` table sets for "artifacts" and for "published"."""
    with reading_settings(file, "s3") as fields:
        fields.require_known(*_S3_FORMATS)
        given = {name: fields.text(name).rstrip("/") for name in fields.names()}

        for name, (pattern, expected) in _S3_FORMATS.items():
            if name in given and not re.fullmatch(pattern, given[name], re.ASCII):
                # The value is not quoted, because it could be a URL with a password.
                raise FormatError(f"s3.{name} must be {expected}")

        if "artifacts" in given and "published" in given:
            artifacts = given["artifacts"] + "/"
            published = given["published"] + "/"
            if artifacts.startswith(published) or published.startswith(artifacts):
                raise FormatError(
                    "s3.artifacts and s3.published overlap, which would publish unreleased files"
                )

    endpoint = given.pop("endpoint", "")
    region = given.pop("region", "")
    return {
        name: BucketSettings(location=location, endpoint=endpoint, region=region)
        for name, location in given.items()
    }


def _read(
    fields: FieldReader,
    directory: DataDirectory,
    artifacts: ArtifactSettings,
    buckets: Mapping[str, BucketSettings],
) -> CoordinatorSettings:
    def path(name: str) -> Path:
        return directory.path.absolute() / fields.text(name)

    known_names = set(CoordinatorSettings.__struct_fields__) - {"artifacts", "s3"}
    fields.require_known(*known_names)
    if not are_reachable(fields.text("address")):
        raise fields.invalid_field("address", "HOST:PORT, or a comma-separated list of addresses")
    if not _texts(fields, "log_key"):
        raise fields.invalid_field("log_key", "at least one key")

    published = _texts(fields, "publish_to") if "publish_to" in fields else ()
    log_format = fields.choice("log_format", LoggingFormat) if "log_format" in fields else LoggingFormat.TEXT
    return CoordinatorSettings(
        directory=directory,
        organization=check_name(fields.text("organization")),
        listen=_address(fields, "listen"),
        address=fields.text("address"),
        database=locate_database(fields.text("database"), directory.path),
        log_key=_texts(fields, "log_key"),
        passphrase_file=path("passphrase_file") if "passphrase_file" in fields else None,
        high_water_mark=path("high_water_mark"),
        tls_certificate=path("tls_certificate"),
        tls_key=path("tls_key"),
        publish_to=tuple(directory.path.absolute() / target for target in published),
        s3=buckets,
        metrics=_address(fields, "metrics") if "metrics" in fields else None,
        log_format=log_format,
        max_calls=fields.integer("max_calls", at_least=16) if "max_calls" in fields else None,
        artifacts=artifacts,
    )


def locate_database(text: str, start: Path) -> str:
    """Return a PostgreSQL URL unchanged, or make an SQLite path absolute by resolving it from ``start``."""
    file = text.removeprefix("sqlite:///")
    return text if "://" in file else str(start.absolute() / file)


def _address(fields: FieldReader, name: str) -> str:
    if not is_address(fields.text(name)):
        raise fields.invalid_field(name, "HOST:PORT")
    return fields.text(name)


def _texts(fields: FieldReader, name: str) -> tuple[str, ...]:
    if isinstance(fields.value(name), list):
        return tuple(fields.texts(name))
    return (fields.text(name),)


def change_setting(directory: DataDirectory, name: str, value: str | list[str]) -> None:
    """Replace the value of one setting in the file, and preserve all comments and other settings."""
    text = edit_settings(directory.settings_file, {name: value})
    replace_file(str(directory.settings_file), text.encode())
