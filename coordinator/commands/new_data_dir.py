# SPDX-License-Identifier: Apache-2.0
"""Creates a coordinator's data directory, including its log key, TLS certificate, and settings file."""

import shutil
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final
from urllib.parse import parse_qs, urlsplit

import tomlkit

from coordinator.membership.store import load_membership
from coordinator.process.server_certificate import make_self_signed
from coordinator.server.settings import (
    DEFAULT_PORT,
    LOOPBACK_BY_WILDCARD,
    POLICY_FILE,
    SETTINGS_FILE,
    CoordinatorSettings,
    DataDirectory,
    are_reachable,
    find_free_port,
    is_address,
    locate_database,
    port_of,
    read_settings,
    with_port,
)
from coordinator.storage.storage import Storage
from quorumseal.cli.prompts import read_passphrase
from quorumseal.errors import UserFacingError
from quorumseal.keys.key_loader import create_key_file
from quorumseal.rpc.addresses import host_of, is_loopback
from quorumseal.rpc.invitations import SERVER_NAME
from quorumseal.system.files import is_present, on_os_error, write_private_file
from quorumseal.terminal.untrusted_text import shell_quote

_DATABASE: Final = "coordinator.db"
_LOG_KEY = "log.key"
_TLS_KEY = "tls.key"
_CERTIFICATE = "certificate.pem"
_MARK = "high-water-mark"
JOB_KEY: Final = "job.key"
_OWN_FILES: Final = (SETTINGS_FILE, POLICY_FILE, _DATABASE, _LOG_KEY, JOB_KEY, _TLS_KEY, _CERTIFICATE, _MARK)
_SETTINGS: Final = """\
# Settings for the Quorumseal coordinator. See docs/reference/coordinator-settings.md.
# Relative paths are relative to this directory.
{organization}
{address}  # The address that agents connect to. It is included in invitations.
{listen}
{database}
{publish_to}  # The directory where bundles and status.json are written.

{log_key}
{passphrase_file}{high_water_mark}  # Detects rollbacks. Keep it on another disk, and out of backups.
{tls_certificate}
{tls_key}

# The address for Prometheus metrics and health checks, which need no authentication.
{metrics}
"""


class LayoutOptions:
    """The options that ``add_layout_options`` adds. None selects the default."""

    address: str | None
    listen: str | None
    database: str | None
    publish_to: str | None
    passphrase_file: str | None
    metrics: str | None


def add_layout_options(parser: ArgumentParser) -> None:
    """Add the options that configure a new data directory, which ``init`` and ``restore`` share."""
    parser.add_argument(
        "--address",
        metavar="HOST:PORT",
        type=_read_address,
        help=f"the address that agents connect to (default port: {DEFAULT_PORT})",
    )
    parser.add_argument(
        "--listen", metavar="HOST:PORT", type=_read_listen, help="where to listen (default: --address's port)"
    )
    parser.add_argument("--metrics", metavar="HOST:PORT", type=_read_listen, help="serve Prometheus metrics")
    parser.add_argument(
        "--database", metavar="URL", type=_read_database, help="postgresql://USER@HOST/NAME (default: SQLite)"
    )
    parser.add_argument(
        "--publish-to",
        metavar="DIR",
        help="where to write bundles (default: published/ in the data directory)",
    )
    parser.add_argument(
        "--passphrase-file", metavar="FILE", help="encrypt the log key with the passphrase in this file"
    )


@contextmanager
def making_directory(
    directory: DataDirectory, organization: str, layout: LayoutOptions
) -> Iterator[CoordinatorSettings]:
    """Create the keys and the settings file, and yield the settings. If the block fails, delete the files."""
    address, listen = _choose_addresses(layout)
    is_new = _make_private_directory(directory.path)
    taken = [name for name in _OWN_FILES if is_present(directory.path / name)]
    if taken:
        reason = f"{shell_quote(str(directory.path / taken[0]))} already exists, and will not be overwritten"
        raise UserFacingError(
            "usage.file", reason, "Specify a different directory with --data-dir.", cause="exists"
        )

    try:
        settings_text = _settings_text(organization, address, listen, layout)
        # Creating this file claims the directory. If two commands race, the command that fails here must not
        # delete the other command's files.
        write_new_file(directory, SETTINGS_FILE, settings_text.encode())
    except UserFacingError:
        if is_new:
            with suppress(OSError):
                directory.path.rmdir()
        raise

    try:
        _create_keys(directory, address, layout.passphrase_file)
        yield read_settings(directory)
    except BaseException:
        if is_new:
            shutil.rmtree(directory.path, ignore_errors=True)
        for name in (*_OWN_FILES, f"{_DATABASE}-wal", f"{_DATABASE}-shm"):
            with suppress(OSError):
                (directory.path / name).unlink()
        raise


def _create_keys(directory: DataDirectory, address: str, passphrase_file: str | None) -> None:
    """Create the log key, and a TLS key with a self-signed certificate for each host in ``address``."""
    passphrase = read_passphrase(passphrase_file, "") if passphrase_file else None
    create_key_file(str(directory.path / _LOG_KEY), passphrase)

    hosts = [SERVER_NAME, *map(host_of, address.split(","))]
    tls = make_self_signed(dict.fromkeys(hosts))
    write_new_file(directory, _TLS_KEY, tls.key)
    write_new_file(directory, _CERTIFICATE, tls.certificate)


def open_unused_database(settings: CoordinatorSettings) -> Storage:
    """Open or create the database. Reject it if it has a log, or if another setup has started in it."""
    storage = Storage(settings.database, settings.organization, create=True)
    with ExitStack() as unless_returned:
        unless_returned.callback(storage.close)

        with storage.reading() as transaction:
            is_used = transaction.size > 0 or load_membership(transaction).bootstrap is not None
            if is_used:
                reason = f"Another coordinator for {settings.organization} already uses that database"
                next_step = "Use an empty database. For a standby, copy the existing data directory instead."
                raise UserFacingError("usage.file", reason, next_step, cause="exists")

        unless_returned.pop_all()
    return storage


def write_new_file(directory: DataDirectory, name: str, data: bytes) -> None:
    """Create a private file in the data directory. Fail if the file already exists."""
    with write_private_file(str(directory.path / name), replace=False) as file:
        file.write(data)


def _make_private_directory(path: Path) -> bool:
    """Create a directory unless it exists, and return whether it is new."""
    if path.is_dir():
        return False

    problem = f"Cannot write to {shell_quote(str(path))}"
    with on_os_error(problem, "Fix the problem, or specify a different directory with --data-dir."):
        path.mkdir(mode=0o700, parents=True)  # A directory that could not be examined must not count as new.
    return True


def _setting_line(name: str, value: str) -> str:
    return tomlkit.dumps({name: value}).rstrip()


def _settings_text(organization: str, address: str, listen: str, layout: LayoutOptions) -> str:
    values = {
        "organization": organization,
        "address": address,
        "listen": listen,
        "database": layout.database or _DATABASE,
        "publish_to": str(Path(layout.publish_to).absolute()) if layout.publish_to else "published",
        "log_key": _LOG_KEY,
        "high_water_mark": _MARK,
        "tls_certificate": _CERTIFICATE,
        "tls_key": _TLS_KEY,
    }
    lines = {name: _setting_line(name, value) for name, value in values.items()}

    metrics = '# metrics = "127.0.0.1:7444"'
    if layout.metrics:
        metrics = _setting_line("metrics", layout.metrics)

    passphrase_file = ""
    if layout.passphrase_file:
        path = Path(layout.passphrase_file).absolute()
        passphrase_file = _setting_line("passphrase_file", str(path)) + "\n"

    return _SETTINGS.format(**lines, metrics=metrics, passphrase_file=passphrase_file)


def _choose_addresses(layout: LayoutOptions) -> tuple[str, str]:
    """Return the ``address`` and ``listen`` settings. By default, only this computer can connect."""
    addresses = layout.address or f"127.0.0.1:{DEFAULT_PORT}"
    first_address = addresses.split(",")[0]
    if layout.listen:
        listen = layout.listen
    elif is_loopback(first_address):
        listen = first_address
    else:
        listen = f"0.0.0.0:{port_of(first_address)}"

    if layout.address is None and host_of(listen) in LOOPBACK_BY_WILDCARD:
        reason = "Invitations need the coordinator's public address, but --address was not specified"
        raise UserFacingError(
            "usage.arguments", reason, "Specify the address, as in --address coordinator.acme.example."
        )

    if port_of(listen) == 0:
        if layout.address is not None:
            reason = "--address cannot be used when --listen has port 0"
            raise UserFacingError("usage.arguments", reason, "Specify a fixed port in --listen.")
        problem = f"Cannot listen on {listen}"
        with on_os_error(problem, "Use an address of this computer.", code="usage.arguments"):
            listen = with_port(listen, find_free_port(listen))

    return layout.address or listen, listen


def _read_address(text: str) -> str:
    whole = ",".join(part if is_address(part) else f"{part}:{DEFAULT_PORT}" for part in text.split(","))
    if not are_reachable(whole):
        raise ArgumentTypeError(f"expected an address such as coordinator.acme.example:{DEFAULT_PORT}")
    return whole


def _read_listen(text: str) -> str:
    if not is_address(text):
        raise ArgumentTypeError(f"expected an address such as 0.0.0.0:{DEFAULT_PORT}")
    return text


def _read_database(text: str) -> str:
    try:
        url = urlsplit(text)
    except ValueError:  # For a ValueError, argparse would print the text, which may contain a password.
        raise ArgumentTypeError("expected a URL such as postgresql://USER@HOST/NAME") from None

    if url.password or "password" in parse_qs(url.query):
        raise ArgumentTypeError("put the password in ~/.pgpass, because other users can see the command line")
    return locate_database(text, Path())
