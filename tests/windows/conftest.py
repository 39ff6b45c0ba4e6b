# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the tests under Wine, which run with ``scripts/wine`` or with ``.ci/run --deep wine``."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.harness.process_org import ProcessOrg
from tests.windows.wine import Wine, org_with_windows_user


@pytest.fixture(scope="session")
def wine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Wine]:
    """Yield a running Wine. Each test process has its own copy, because pipes and the registry are global."""
    if not (installed := os.environ.get("QUORUMSEAL_TEST_WINE")):
        pytest.skip("Windows, for lack of a Wine installation in QUORUMSEAL_TEST_WINE")
    running = Wine(Path(installed))
    prefix = tmp_path_factory.mktemp("wine")
    for part in (Path(installed) / "prefix").iterdir():
        # Hard links avoid copying 700 MB of system files. Only the registry files are ever modified.
        linked = part.is_dir() and part.stat().st_dev == prefix.stat().st_dev
        subprocess.run(["cp", "-al" if linked else "-a", part, prefix], check=True)
    running.environment["WINEPREFIX"] = str(prefix)

    def control(*command: str) -> None:
        # Wine's services inherit the streams of the first program, and would keep a pipe open forever.
        streams = subprocess.DEVNULL
        subprocess.run(
            command, env=running.environment, stdin=streams, stdout=streams, stderr=streams, check=True
        )

    control("wineserver", "--persistent")
    try:
        control("wine", "cmd", "/c", "exit")
        yield running
    finally:
        control("wineserver", "--kill")  # This stops only the programs of this prefix.


@pytest.fixture(scope="module")
def org(wine: Wine, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ProcessOrg]:
    """Yield an organization that Bob has joined from Windows. Everybody else has Linux."""
    with closing(org_with_windows_user(tmp_path_factory.mktemp("team"), wine)) as mixed:
        # Bob is first, so that a failure of his is reported before the others wait for him.
        mixed.create_organization({"bob": "security", "alice": "engineering", "carol": "release"})
        yield mixed
