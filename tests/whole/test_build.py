# SPDX-License-Identifier: Apache-2.0
"""What is handed out has the same bytes each time that it is built from a commit."""

import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parent.parent.parent


@pytest.mark.deep
@pytest.mark.slow
def test_the_same_commit_makes_the_same_files() -> None:
    first, second = (
        subprocess.run([ROOT / "scripts/build"], capture_output=True, text=True, check=True).stdout
        for _ in range(2)
    )
    assert first == second
    endings = [line.split(".")[-1] for line in first.splitlines()]
    assert endings == ["md", "yml", "whl", "txt", "py", "whl", "txt", "yml", "whl", "gz", "pyz"]
