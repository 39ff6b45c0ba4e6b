# SPDX-License-Identifier: Apache-2.0
"""``people`` are those of ``tests.stage.office``; a test that is marked with ``policy`` changes theirs."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.stage.agents import Laptops, open_laptops
from tests.stage.people import People


@pytest.fixture
def laptops(tmp_path: Path) -> Iterator[Laptops]:
    with open_laptops(tmp_path) as opened:
        yield opened


@pytest.fixture
def people(
    request: pytest.FixtureRequest,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Iterator[People]:
    mark = request.node.get_closest_marker("policy")
    with open_laptops(tmp_path, **(mark.kwargs if mark else {})) as laptops:
        yield People(laptops, tmp_path / "work", monkeypatch, capsys)
