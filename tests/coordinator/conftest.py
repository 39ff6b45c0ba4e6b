# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.database_org import DatabaseOrg
from tests.harness.grpc_org import GrpcOrg


@pytest.fixture(autouse=True)
def in_an_empty_directory(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run in an empty directory, so that commands find neither a data directory nor an agent home."""
    monkeypatch.chdir(tmp_path_factory.mktemp("here"))
    monkeypatch.setenv("QUORUMSEAL_HOME", str(Path("no-home").absolute()))
    monkeypatch.delenv("QUORUMSEAL_DATA_DIR", raising=False)


@pytest.fixture
def grpc_org(tmp_path: Path) -> Iterator[GrpcOrg]:
    with GrpcOrg(str(tmp_path / "database")) as running:
        yield running


@pytest.fixture
def db_org(database_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[DatabaseOrg]:
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 0.05)
    made = DatabaseOrg(database_url, tmp_path)
    yield made
    made.stop()
