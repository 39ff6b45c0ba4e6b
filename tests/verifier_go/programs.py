# SPDX-License-Identifier: Apache-2.0
"""The Go programs, built once for all tests of a run: `programs(tmp_path_factory).judge`."""

import functools
import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

PROJECT = Path(__file__).parents[2]


@dataclass(frozen=True)
class Programs:
    verifier: Path
    judge: Path


def run(*words: str | Path, **environment: str) -> str:
    """Return what a command prints in the Go module. Fail if it fails, and skip if there is no Go."""
    if shutil.which("go") is None:
        pytest.skip("the Go verifier, for lack of Go")
    done = subprocess.run(
        words,
        cwd=PROJECT / "verifier_go",
        # As in the build, or Go would compile its library once more.
        env={**os.environ, "CGO_ENABLED": "0", "GOFLAGS": "-trimpath", **environment},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode != 0:
        pytest.fail(done.stdout + done.stderr)
    return done.stdout


def programs(tmp_path_factory: pytest.TempPathFactory) -> Programs:
    """Return the verifier as it is shipped, and the judge."""
    return _built(tmp_path_factory.getbasetemp() / "go-programs")


@functools.cache
def _built(directory: Path) -> Programs:
    verifier = run(PROJECT / "verifier_go/build", DIST=str(directory))
    run("go", "build", "-trimpath", "-o", directory / "judge", "./cmd/judge")
    return Programs(verifier=Path(verifier.strip()), judge=directory / "judge")
