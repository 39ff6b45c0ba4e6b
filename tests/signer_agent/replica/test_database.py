# SPDX-License-Identifier: Apache-2.0
import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.statements.attachments import Attachment
from signer_agent.replica import database
from tests.harness.agents import AgentFactory, code_of
from tests.harness.documents import rejection, sign
from tests.harness.in_memory_org import ROLES

pytestmark = pytest.mark.slow


def running(statement: str) -> Callable[[Path], None]:
    def change(file: Path) -> None:
        with closing(sqlite3.connect(file, isolation_level=None)) as connection:
            connection.execute(statement)

    return change


FAULTS: dict[str, tuple[Callable[[Path], object], str]] = {
    "no database": (lambda file: file.write_bytes(b"junk" * 1000), "home.damaged"),
    "cut short": (lambda file: file.write_bytes(file.read_bytes()[:10_000]), "home.damaged"),
    "another program's": (running("PRAGMA application_id = 7"), "home.damaged"),
    "an unknown version": (running(f"PRAGMA user_version = {min(database._MIGRATIONS) - 1}"), "home.damaged"),
    "newer": (running(f"PRAGMA user_version = {max(database._MIGRATIONS) + 1}"), "home.format"),
    "a broken snapshot": (running("UPDATE snapshot SET data = x'00'"), "home.damaged"),
    "a broken entry": (running("UPDATE entries SET data = x'00'"), "home.damaged"),
    "lost entries": (running("DELETE FROM entries"), "home.damaged"),
    "lost checkpoints": (running("DELETE FROM checkpoints"), "home.damaged"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_an_unusable_replica_is_refused_and_is_rebuilt_after_it_is_moved_away(
    agent_factory: AgentFactory, fault: str
) -> None:
    agent_factory.synced("dan").close()
    file = agent_factory.home("dan").replica_file
    (spoil, code) = FAULTS[fault]
    spoil(file)
    assert code_of(lambda: agent_factory.synced("dan")) == code
    assert not list(file.parent.glob("*.backup")), "No migration may have started."
    file.rename(file.with_suffix(".old"))
    assert agent_factory.synced("dan").state == agent_factory.org.state


def test_a_replica_under_another_root_of_trust_is_refused(agent_factory: AgentFactory) -> None:
    agent_factory.synced("dan").home.write_trust(replace(agent_factory.org.trust, root=FIRST_HEAD))
    dan = agent_factory.open("dan")
    assert [code_of(action) for action in (dan.sync_if_possible, lambda: dan.state)] == [
        "home.damaged other_organization"
    ] * 2


def test_all_agent_home_files_except_the_trust_file_are_private_to_their_owner(
    agent_factory: AgentFactory,
) -> None:
    home = agent_factory.synced("alice").home
    assert [path for path in home.directory.iterdir() if path.stat().st_mode & 0o077] == [home.trust_file]


def test_a_full_disk_loses_no_statement_and_nothing_is_sent_before_it_is_saved(
    agent_factory: AgentFactory,
) -> None:
    org = agent_factory.org
    asked = agent_factory.org.submit_request()
    dan = agent_factory.synced("dan")
    agent_factory.link.is_down = True
    assert code_of(lambda: dan.send(rejection("dan", asked, org.now, ROLES), ()))
    agent_factory.link.is_down = False
    dan.replica.database.run("PRAGMA max_page_count = 1")
    org.force("note", {"text": "x" * 100_000})
    large = Attachment(data=bytes(100_000))
    assert code_of(lambda: dan.send(sign(org.draft("dan"), "dan"), [large])) == "home.cannot_write"
    assert code_of(dan.sync) == "home.cannot_write"
    assert agent_factory.link.calls.count("submit") == 1
    assert not agent_factory.synced("dan").state.open_ceremonies


def test_a_database_locked_by_another_process_is_reported_as_busy(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(database, "_MAX_LOCK_SECONDS", 0)
    with agent_factory.open("dan").replica.database.writing():
        assert code_of(lambda: agent_factory.synced("dan")) == "home.busy"


def test_a_migration_makes_a_backup_is_atomic_and_locks_out_the_older_program(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This test invents a future schema version."""
    org = agent_factory.org
    asked = agent_factory.org.submit_request()
    released = database._MIGRATIONS
    service = agent_factory.synced("dan")
    agent_factory.link.is_down = True
    assert code_of(lambda: service.send(rejection("dan", asked, org.now, ROLES), ()))
    unsent = service.replica.database.run("SELECT * FROM journal")
    with monkeypatch.context() as newer:
        newer.setattr(
            database, "_MIGRATIONS", released | {max(released) + 1: ["DROP TABLE journal", "broken off"]}
        )
        assert code_of(lambda: agent_factory.open("dan"))
        newer.setattr(
            database, "_MIGRATIONS", released | {max(released) + 1: ["ALTER TABLE journal RENAME TO unsent"]}
        )
        assert agent_factory.open("dan").replica.database.run("SELECT * FROM unsent") == unsent != []
    assert code_of(service.replica.database.writing().__enter__) == "home.format"
    backup = service.home.directory / f"replica-version-{max(released)}.backup"
    assert backup.stat().st_mode & 0o077 == 0
    with closing(sqlite3.connect(backup)) as copy:
        assert copy.execute("SELECT * FROM journal").fetchall() == unsent
