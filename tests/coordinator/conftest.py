# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.stage.desk import Desk
from tests.stage.served import Served


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """An operator's commands find neither a coordinator's folder nor an agent's home."""
    monkeypatch.chdir(tmp_path_factory.mktemp("here"))
    monkeypatch.setenv("QUORUMSEAL_HOME", str(Path("no-home").absolute()))
    monkeypatch.delenv("QUORUMSEAL_FOLDER", raising=False)


@pytest.fixture
def served(tmp_path: Path) -> Iterator[Served]:
    with Served(str(tmp_path / "database")) as running:
        yield running


@pytest.fixture
def desk(database_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Desk]:
    monkeypatch.setattr("coordinator.writer.writer._TICK_SECONDS", 0.05)
    made = Desk(database_url, tmp_path)
    yield made
    made.stop()
