# SPDX-License-Identifier: Apache-2.0
"""No command runs a program from the current directory, which is often full of downloads."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.oci.fake_registry import small_registry

pytestmark = pytest.mark.slow

TRUST_FILE = Path(__file__).parents[2] / "docs/examples/keys/trust.json"


def _write_helper(directory: Path, script: str) -> None:
    directory.mkdir(exist_ok=True)
    helper = directory / "docker-credential-desktop"
    helper.write_text(f"#!/bin/sh\n{script}\n")
    helper.chmod(0o755)


def _verify_image(directory: Path, search_path: str) -> str:
    """Run ``verify --image`` in ``directory``, against a registry that asks for a login."""
    (directory / "config.json").write_text(json.dumps({"credsStore": "desktop"}))
    with small_registry() as registry:
        registry.wants = "Basic secret"
        registry.challenge = "Basic realm=acme"
        arguments = ["verify", "--image", f"{registry.host}/widget:1.0", "--trust", str(TRUST_FILE)]
        result = subprocess.run(
            [sys.executable, "-P", "-m", "quorumseal", *arguments, "--offline"],
            cwd=directory,
            env={**os.environ, "PATH": search_path, "DOCKER_CONFIG": str(directory)},
            capture_output=True,
            text=True,
            check=False,
        )
    return result.stderr


@pytest.mark.parametrize("search_path", [".:/usr/bin", "/usr/bin:", "", "tools:/usr/bin"])
def test_a_credential_helper_in_the_current_directory_never_runs(tmp_path: Path, search_path: str) -> None:
    for directory in (tmp_path, tmp_path / "tools"):
        _write_helper(directory, ": > planted-program-ran")
    errors = _verify_image(tmp_path, search_path)
    assert not (tmp_path / "planted-program-ran").exists()
    assert "docker-credential-desktop" in errors


def test_windows_is_told_not_to_search_the_current_directory(tmp_path: Path) -> None:
    """Windows reads this variable in the process that starts a program, and the program inherits it."""
    _write_helper(tmp_path / "installed", 'echo "$NoDefaultCurrentDirectoryInExePath" > variable')
    _verify_image(tmp_path, str(tmp_path / "installed"))
    assert (tmp_path / "variable").read_text() == "1\n"
