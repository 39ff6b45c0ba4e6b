# SPDX-License-Identifier: Apache-2.0
"""An agent stops with a clear error if its own files are unusable or contradict each other."""

import time
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from signer_agent.home.home import AgentHome
from signer_agent.replica import database
from signer_agent.replica.database import ReplicaDatabase
from signer_agent.replica.own_stops import find_own_stop, stop_file
from signer_agent.replica.witness import cosign_latest_checkpoint
from tests.harness.agents import AgentFactory, branch_of, code_of


def forbid_retries(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = SimpleNamespace(monotonic=time.monotonic, sleep=lambda _seconds: pytest.fail("It was retried."))
    monkeypatch.setattr(database, "time", clock)


def test_only_a_locked_database_is_retried(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    home = AgentHome.find(str(tmp_path))
    home.replica_file.write_bytes(b"junk" * 1000)
    forbid_retries(monkeypatch)

    assert code_of(lambda: ReplicaDatabase(home)) == "home.damaged"


def test_a_locked_database_is_not_retried_after_the_time_limit(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(database, "_MAX_LOCK_SECONDS", -1)
    monkeypatch.setattr(database, "_LOCK_SLICE_SECONDS", 0)
    forbid_retries(monkeypatch)
    holder = agent_factory.open("dan").replica.database
    waiter = agent_factory.open("dan").replica.database

    with holder.writing():
        assert code_of(lambda: waiter.run("BEGIN IMMEDIATE")) == "home.busy"


def test_a_replica_that_cannot_be_created_is_reported(agent_factory: AgentFactory) -> None:
    home = agent_factory.home("dan")
    home.replica_file.symlink_to(home.directory / "unmounted" / "replica")

    assert code_of(lambda: ReplicaDatabase(home)) == "home.cannot_write"


def test_a_replica_that_cannot_be_opened_is_reported(agent_factory: AgentFactory) -> None:
    home = agent_factory.home("dan")
    home.replica_file.mkdir()

    assert code_of(lambda: ReplicaDatabase(home)) == "home.cannot_write"


def test_a_replica_is_not_migrated_without_a_backup(
    agent_factory: AgentFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    dan = agent_factory.synced("dan")
    version = max(database._MIGRATIONS)
    monkeypatch.setitem(database._MIGRATIONS, version + 1, ["DROP TABLE journal"])
    (dan.home.directory / f"replica-version-{version}.backup").mkdir()

    assert code_of(lambda: ReplicaDatabase(dan.home)) == "home.cannot_write"
    assert dan.replica.database.run("PRAGMA user_version") == [(version,)]


def test_a_damaged_statement_in_the_outbox_is_reported_and_kept(agent_factory: AgentFactory) -> None:
    dan = agent_factory.synced("dan")
    dan.replica.database.run("INSERT INTO journal VALUES ('digest', ?)", b"junk")

    assert code_of(dan.outbox.unlogged) == "home.damaged"
    assert dan.replica.database.run("SELECT envelope FROM journal") == [(b"junk",)]


def test_a_damaged_record_of_a_stop_does_not_count_as_deleted(agent_factory: AgentFactory) -> None:
    home = agent_factory.home("dan")
    digest = "sha256:" + 64 * "0"
    home.stops_directory.mkdir(exist_ok=True)
    stop_file(home, digest).write_bytes(b"junk")

    assert code_of(lambda: find_own_stop(home, digest)) == "home.damaged"


def test_a_damaged_entry_is_reported_when_a_query_reads_it(agent_factory: AgentFactory) -> None:
    request = agent_factory.org.release()
    dan = agent_factory.synced("dan")
    dan.replica.database.run("UPDATE entries SET data = ?", b"junk")

    assert code_of(lambda: dan.replica.find_ceremony(request.digest)) == "home.damaged"


def test_a_sync_without_new_entries_notices_that_the_agent_has_cosigned_more(
    agent_factory: AgentFactory,
) -> None:
    alice = agent_factory.synced("alice")
    longer = branch_of(agent_factory.org)
    longer.veto()
    alice.home.cosigned_file.write_bytes(longer.checkpoint())

    assert code_of(alice.sync) == "log.behind cosigned"


def test_a_witness_does_not_cosign_if_another_process_has_just_cosigned_another_history(
    agent_factory: AgentFactory,
) -> None:
    alice = agent_factory.open("alice")
    alice.read_unconfirmed()
    other = branch_of(agent_factory.org)
    other.veto()
    alice.home.cosigned_file.write_bytes(other.checkpoint())

    code = code_of(lambda: cosign_latest_checkpoint(alice.replica, alice.agent_key, at=datetime.now(UTC)))

    assert code == "log.behind cosigned"
    assert alice.home.cosigned_file.read_bytes() == other.checkpoint()


def test_a_damaged_snapshot_does_not_count_as_an_empty_replica(agent_factory: AgentFactory) -> None:
    agent_factory.synced("dan").replica.database.run("UPDATE snapshot SET data = ?", b"junk")

    assert code_of(agent_factory.open("dan").refresh) == "home.damaged"
