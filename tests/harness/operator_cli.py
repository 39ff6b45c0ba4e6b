# SPDX-License-Identifier: Apache-2.0
"""Runs an operator's commands in the test process, which is faster than starting separate processes."""

import shlex
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from coordinator.server.settings import CoordinatorSettings, DataDirectory, read_settings
from coordinator.storage.engines import Engines
from coordinator.storage.restore_detection import remember_location
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.rpc.transfer_files import Item, write_transfer_file
from quorumseal.rpc.transport import LogPage
from tests.harness.agents import write_key
from tests.harness.consumer_dir import run
from tests.harness.documents import DAY
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.ports import free_address
from tests.harness.process_org import CommandResult

THREE: Final = "--product widget --signer alice=engineering --signer bob=security --signer carol=release"
DIRECTORY: Final = Path("quorumseal-coordinator")


def run_operator_command(line: str, *, exit_code: int | None = 0) -> CommandResult:
    """Run ``quorumseal LINE`` in the current directory. The exit code must be ``exit_code``, unless None."""
    answer = run(Path(), *shlex.split(line))
    assert exit_code in (None, answer.exit), answer.text
    return answer


def set_up(options: str = "", organization: str = "acme") -> CoordinatorSettings:
    """Run ``coordinator init`` with three signers, and return the new coordinator's settings."""
    run_operator_command(f"coordinator init {organization} {THREE} --listen {free_address()} {options}")
    return settings()


def settings() -> CoordinatorSettings:
    return read_settings(DataDirectory(path=DIRECTORY))


def add_setting(line: str) -> None:
    """Append a line to ``coordinator.toml``."""
    with (DIRECTORY / "coordinator.toml").open("a") as file:
        file.write(f"{line}\n")


def org_of_yesterday() -> InMemoryOrg:
    """Return an organization that was created a day ago and has approved one release."""
    org = InMemoryOrg(at=truncate_to_milliseconds(datetime.now(UTC)) - DAY)
    org.release()
    return org


def log_of(org: InMemoryOrg) -> list[Item]:
    """Return the organization's entire log as the items of a transfer file."""
    entries = tuple(stored.entry.data for stored in org.store.entries)
    origin = org.state.policy.log.origin
    return [LogPage(origin=origin, start=0, entries=entries, checkpoint=org.checkpoint(), is_last=True)]


def copy_log(org: InMemoryOrg, name: str) -> str:
    """Write the organization's log to a transfer file, as ``fetch --log`` would, and return the file name."""
    write_transfer_file(name, log_of(org))
    return name


def set_up_with_log(options: str = "") -> InMemoryOrg:
    """Create a data directory with an organization's log and log key, and return the organization."""
    set_up(options)
    org = org_of_yesterday()
    (DIRECTORY / "log.key").unlink()
    write_key(DIRECTORY / "log.key", "log")
    run_operator_command(f"coordinator restore {copy_log(org, 'first.transfer')}")
    mark_database_as_unmoved(settings().database)
    return org


def mark_database_as_unmoved(database: Path | str) -> None:
    """Record the database's current location, so that a copied database does not wait for its witnesses.

    This works with every version of the database schema.
    """
    with closing(Engines(str(database))) as engines, engines.writing() as connection:
        remember_location(connection)
