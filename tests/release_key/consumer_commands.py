# SPDX-License-Identifier: Apache-2.0
"""Runs the commands with which the manual tells consumers to verify a release key's signatures."""

import os
import re
import subprocess
from pathlib import Path

from quorumseal.release_key.signatures import public_files
from tests.harness.keys import secret

MANUAL = (Path(__file__).resolve().parents[2] / "docs/how-to/verify-with-other-tools.md").read_text()
FILE = "widget.tar.gz"
COSIGN_ATTESTATION = "cosign verify-blob-attestation"
COSIGN_SIGNATURE = "cosign verify-blob --key"


def line_of(begins: str) -> str:
    found = re.search(rf"(?m)^{begins} (.*\\\n)*.*", MANUAL)
    assert found, begins
    return found[0]


def recipe_with(tool: str) -> str:
    blocks: list[str] = re.findall(r"(?s)```sh\n(.*?)\n```", MANUAL)
    # With several matches, a test could attack another recipe than it means to.
    [recipe] = [block for block in blocks if tool in block]
    return recipe


def accepts(line: str, directory: Path) -> bool:
    environment = {**os.environ, "HOME": str(directory), "GNUPGHOME": str(directory)}
    return subprocess.run(["sh", "-c", line], cwd=directory, env=environment, check=False).returncode == 0


def pin(label: str, directory: Path) -> None:
    """Save a key's public files where the manual's commands expect them, if ``directory`` is the home."""
    keys = directory / "keys/widget"
    keys.mkdir(parents=True, exist_ok=True)
    for name, data in public_files("acme", secret(label)).items():
        (keys / name).write_bytes(data)
