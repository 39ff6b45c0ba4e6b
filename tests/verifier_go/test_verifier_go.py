# SPDX-License-Identifier: Apache-2.0
import filecmp
import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.verifier_go.programs import PROJECT, programs, run

pytestmark = pytest.mark.slow


def test_the_go_code_is_formatted() -> None:
    gofmt = Path(run("go", "env", "GOROOT").strip(), "bin", "gofmt")
    assert run(gofmt, "-l", ".") == ""


@pytest.mark.parametrize(
    "system",
    ["linux", *(pytest.param(system, marks=pytest.mark.deep("vet")) for system in ("darwin", "windows"))],
)
def test_go_vet_finds_nothing(system: str) -> None:
    run("go", "vet", "./...", GOOS=system)


def test_the_go_tests_pass() -> None:
    run("go", "test", "-count=1", "./...")  # Go's cache would not notice a changed conformance case


def test_the_built_program_passes_the_conformance_cases(tmp_path_factory: pytest.TempPathFactory) -> None:
    run(sys.executable, PROJECT / "conformance/run", programs(tmp_path_factory).verifier)


def test_the_go_verifier_imports_neither_net_nor_os_exec() -> None:
    packages = run("go", "list", "-deps", "./cmd/quorumseal-verify").split()
    assert "crypto/ed25519" in packages
    assert not {"net", "os/exec"} & set(packages)


def test_a_first_argument_named_verify_is_verified_like_any_other_file(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    downloads = shutil.copytree(PROJECT / "docs/examples", tmp_path / "downloads")
    (downloads / "verify").write_text("Nobody approved this file.")
    options = ["--trust", "keys/trust.json", "--at", "2027-01-04T12:00:00Z", "--json"]
    command = [str(programs(tmp_path_factory).verifier), "verify", "widget.tar.gz", *options]

    ended = subprocess.run(command, cwd=downloads, capture_output=True, check=False)

    assert ended.returncode == 3
    assert json.loads(ended.stdout)["code"] == "artifact.other"


def test_the_go_verifier_refuses_the_hour_24(tmp_path_factory: pytest.TempPathFactory) -> None:
    options = ["--trust", "keys/trust.json", "--at", "2027-01-04T24:00:00Z", "--json"]
    command = [str(programs(tmp_path_factory).verifier), "widget.tar.gz", *options]

    ended = subprocess.run(command, cwd=PROJECT / "docs/examples", capture_output=True, check=False)

    assert ended.returncode == 2
    assert json.loads(ended.stdout)["code"] == "usage.arguments"


def test_the_build_gives_the_same_program_if_gofips140_is_set(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    built = run(PROJECT / "verifier_go/build", DIST=str(tmp_path), GOFIPS140="v1.0.0")

    assert filecmp.cmp(built.strip(), programs(tmp_path_factory).verifier, shallow=False)
