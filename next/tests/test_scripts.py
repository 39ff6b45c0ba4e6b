# SPDX-License-Identifier: Apache-2.0
"""What shows or measures something runs at its smallest size, so that it still works when it is needed."""

import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[1]

pytestmark = pytest.mark.slow


def output_of(line: str) -> str:
    words = [sys.executable, "-m", *line.split()]
    ended = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout


def test_the_core_releases_without_any_add_on() -> None:
    assert "1 passed" in output_of("scripts.without_add_ons")
