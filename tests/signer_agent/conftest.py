# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the members of ``tests.harness.in_memory_org``. The ``policy`` marker changes their policy."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.harness.agents import AgentFactory, open_agent_factory
from tests.harness.cli_org import CliOrg


@pytest.fixture
def agent_factory(tmp_path: Path) -> Iterator[AgentFactory]:
    with open_agent_factory(tmp_path) as opened:
        yield opened


@pytest.fixture
def people(
    request: pytest.FixtureRequest,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Iterator[CliOrg]:
    mark = request.node.get_closest_marker("policy")
    with open_agent_factory(tmp_path, **(mark.kwargs if mark else {})) as agent_factory:
        yield CliOrg(agent_factory, tmp_path / "work", monkeypatch, capsys)
