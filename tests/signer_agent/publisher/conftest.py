# SPDX-License-Identifier: Apache-2.0
"""Fixtures that choose which utilities, such as ``ln`` and ``sort``, the target scripts find.

The tests of the directory and GitHub targets run with both kinds. Those of the npm target are slow, so they
run only with BusyBox. ``test_registry_behaviors.py`` runs that target with the system's utilities.
"""

import os
import shutil
import subprocess

import pytest


@pytest.fixture
def busybox(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Put BusyBox's utilities first on ``PATH``."""
    program = shutil.which("busybox") or pytest.skip("the targets with BusyBox, for lack of busybox")
    applets = tmp_path_factory.mktemp("busybox")
    subprocess.run([program, "--install", "-s", applets], check=True)
    monkeypatch.setenv("PATH", str(applets), prepend=os.pathsep)


@pytest.fixture(params=["system", pytest.param("busybox", marks=pytest.mark.slow)])
def system_and_busybox(request: pytest.FixtureRequest) -> None:
    """Run a test once with the system's utilities, and once with BusyBox's."""
    if request.param == "busybox":
        request.getfixturevalue("busybox")
