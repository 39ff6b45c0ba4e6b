# SPDX-License-Identifier: Apache-2.0
"""A new coordinator's directory: where it is reached, its keys and its settings."""

import os
import shutil
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final
from urllib.parse import parse_qs, urlsplit

from coordinator.membership.store import load_papers
from coordinator.process.server_certificate import make_self_signed
from coordinator.server.addresses import (
    DEFAULT_PORT,
    LOOPBACK_BY_WILDCARD,
    are_reachable,
    find_free_port,
    host_of,
    is_address,
    is_loopback,
    port_of,
    with_port,
)
from coordinator.server.settings import (
    POLICY_FILE,
    SETTINGS_FILE,
    CoordinatorSettings,
    DataDirectory,
    locate_database,
    read_settings,
    setting_line,
)
from coordinator.storage.storage import Storage
from quorumseal.cli.prompts import read_passphrase
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.keys.sources import create_key_file
from quorumseal.system.files import write_private_file
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.invitations import SERVER_NAME

_DATABASE: Final = "coordinator.db"
_LOG_KEY, _TLS_KEY, _CERTIFICATE, _MARK = "log.key", "tls.key", "certificate.pem", "high-water-mark"
_OWN_FILES: Final = (SETTINGS_FILE, POLICY_FILE, _DATABASE, _LOG_KEY, _TLS_KEY, _CERTIFICATE, _MARK)
_SETTINGS: Final = """\
# The operator's manual explains each setting.  Paths begin in this directory.
{organization}
{address}  # where agents reach it; invitations name it
{listen}
{database}
{publish_to}  # bundles and status.json go there

{log_key}
{passphrase_file}{high_water_mark}  # best on another disk, and in no backup
{tls_certificate}
{tls_key}

# metrics = "127.0.0.1:7444"
"""


class DataDirOptions(Frozen):
    """The options of a new directory.  None takes the default."""

    address: str | None
    listen: str | None
    database: str | None
    publish_to: str | None
    passphrase_file: str | None


class LayoutOptions:
    """The options that ``add_layout_options`` adds."""

    address: str | None
    listen: str | None
    database: str | None
    publish_to: str | None
    passphrase_file: str | None


def add_layout_options(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--address",
        metavar="HOST:PORT",
        type=_read_address,
        help=f"where colleagues reach it; the port is {DEFAULT_PORT} if left out",
    )
    parser.add_argument(
        "--listen", metavar="HOST:PORT", type=_read_listen, help="default: the address's port"
    )
    parser.add_argument(
        "--database", metavar="URL", type=_read_database, help="postgresql://USER@HOST/NAME; default: a file"
    )
    parser.add_argument(
        "--publish-to", metavar="DIR", help="where bundles go; default: published/ in its directory"
    )
    parser.add_argument("--passphrase-file", metavar="FILE", help="lock the log's key with this passphrase")


def read_layout(options: LayoutOptions) -> DataDirOptions:
    return DataDirOptions(
        address=options.address,
        listen=options.listen,
        database=options.database,
        publish_to=options.publish_to,
        passphrase_file=options.passphrase_file,
    )


@contextmanager
def making_directory(
    directory: DataDirectory, organisation: str, layout: DataDirOptions
) -> Iterator[CoordinatorSettings]:
    """Make keys and settings, and yield them.  If the caller fails, all that was made is removed."""
    address, listen = _choose_addresses(layout)
    if taken := [name for name in _OWN_FILES if os.path.lexists(directory.path / name)]:
        reason = f"{shell_quote(str(directory.path / taken[0]))} is there already, and nothing is overwritten"
        raise UserFacingError("usage.exists", reason, "Name another directory with --data-dir.")
    is_new = not os.path.lexists(directory.path)
    try:
        _make_private_directory(directory.path)
        # The first file is the claim: of two commands at once, the loser must not clear the winner's directory.
        write_new_file(
            directory, SETTINGS_FILE, _settings_text(organisation, address, listen, layout).encode()
        )
    except UserFacingError:
        if is_new:
            with suppress(OSError):
                directory.path.rmdir()
        raise
    try:
        passphrase = read_passphrase(layout.passphrase_file, "") if layout.passphrase_file else None
        create_key_file(str(directory.path / _LOG_KEY), passphrase)
        tls = make_self_signed(dict.fromkeys([SERVER_NAME, *map(host_of, address.split(","))]))
        write_new_file(directory, _TLS_KEY, tls.key)
        write_new_file(directory, _CERTIFICATE, tls.certificate)
        yield read_settings(directory)
    except BaseException:
        if is_new:
            shutil.rmtree(directory.path, ignore_errors=True)
        for name in (*_OWN_FILES, f"{_DATABASE}-wal", f"{_DATABASE}-shm"):
            with suppress(OSError):
                (directory.path / name).unlink()
        raise


def open_unused_database(settings: CoordinatorSettings) -> Storage:
    """Refuse one that has a log, or that another directory is founding in."""
    storage = Storage(settings.database, settings.organisation, create=True)
    with ExitStack() as unless_returned:
        unless_returned.callback(storage.close)
        with storage.reading() as transaction:
            if transaction.size or load_papers(transaction).founding is not None:
                reason = f"Another coordinator of {settings.organisation} uses that database"
                next_step = (
                    "Name an empty one. For a standby, copy the first coordinator's directory instead."
                )
                raise UserFacingError("usage.exists", reason, next_step)
        unless_returned.pop_all()
    return storage


def write_new_file(directory: DataDirectory, name: str, data: bytes) -> None:
    with write_private_file(str(directory.path / name), replace=False) as file:
        file.write(data)


def _make_private_directory(path: Path) -> None:
    try:
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as error:
        reason = f"Nothing can be written in {shell_quote(str(path))}: {error.strerror}"
        next_step = "Mend that, or name another directory with --data-dir."
        raise UserFacingError("usage.file", reason, next_step) from None


def _settings_text(organisation: str, address: str, listen: str, layout: DataDirOptions) -> str:
    values = {
        "organization": organisation,
        "address": address,
        "listen": listen,
        "database": layout.database or _DATABASE,
        "publish_to": str(Path(layout.publish_to).absolute()) if layout.publish_to else "published",
        "log_key": _LOG_KEY,
        "high_water_mark": _MARK,
        "tls_certificate": _CERTIFICATE,
        "tls_key": _TLS_KEY,
    }
    lines = {name: setting_line(name, value) for name, value in values.items()}
    locked = layout.passphrase_file and str(Path(layout.passphrase_file).absolute())
    return _SETTINGS.format(
        **lines, passphrase_file=f"{setting_line('passphrase_file', locked)}\n" if locked else ""
    )


def _choose_addresses(layout: DataDirOptions) -> tuple[str, str]:
    """Return address and listen.  Nothing is guessed: without either, it serves this machine alone."""
    first = (layout.address or f"127.0.0.1:{DEFAULT_PORT}").split(",")[0]
    listen = layout.listen or (first if is_loopback(first) else f"0.0.0.0:{port_of(first)}")
    if layout.address is None and host_of(listen) in LOOPBACK_BY_WILDCARD:
        next_step = "Add its name, such as --address coordinator.acme.example"
        raise UserFacingError("usage.arguments", "Invitations must say where the coordinator is", next_step)
    if port_of(listen) == 0:
        if layout.address is not None:
            raise UserFacingError("usage.arguments", "--address needs a fixed port", "Give --listen one.")
        try:
            listen = with_port(listen, find_free_port(listen))
        except OSError as error:
            reason = f"Nothing can listen on {listen}: {error.strerror}"
            raise UserFacingError("usage.arguments", reason, "Name an address of this machine.") from None
    return layout.address or listen, listen


def _read_address(text: str) -> str:
    whole = ",".join(each if is_address(each) else f"{each}:{DEFAULT_PORT}" for each in text.split(","))
    if not are_reachable(whole):
        raise ArgumentTypeError(f"write it like coordinator.acme.example:{DEFAULT_PORT}")
    return whole


def _read_listen(text: str) -> str:
    if not is_address(text):
        raise ArgumentTypeError(f"write it like 0.0.0.0:{DEFAULT_PORT}")
    return text


def _read_database(text: str) -> str:
    try:
        url = urlsplit(text)
    except ValueError:  # argparse would repeat the text, which may hold a password
        raise ArgumentTypeError("write it like postgresql://USER@HOST/NAME") from None
    if url.password or "password" in parse_qs(url.query):
        raise ArgumentTypeError("other users can see arguments, so put the password into ~/.pgpass")
    return locate_database(text, Path())
