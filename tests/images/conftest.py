# SPDX-License-Identifier: Apache-2.0
"""A registry, and the people of ``tests.stage.office``."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal_addons.images.description import describe_all
from tests.images.site import Site
from tests.images.small_registry import SmallRegistry, small_registry
from tests.stage.agents import open_laptops
from tests.stage.people import People
from tests.stage.served import Served


@pytest.fixture
def registry() -> Iterator[SmallRegistry]:
    with small_registry() as registry:
        yield registry


@pytest.fixture
def people(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[People]:
    """Their agents read registries in this process; one test starts the real child."""
    monkeypatch.setattr("signer_agent.review.images.describe", lambda wanted: tuple(describe_all(wanted)))
    with open_laptops(tmp_path) as laptops:
        yield People(laptops, tmp_path / "work", monkeypatch, capsys)


@pytest.fixture
def site(tmp_path: Path, registry: SmallRegistry, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("quorumseal.seams.releases.WAIT_SECONDS", 60)  # one round does all
    with Served(f"sqlite:///{tmp_path / 'coordinator.sqlite'}") as served:
        yield Site(served, registry, tmp_path)
