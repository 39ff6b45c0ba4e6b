# SPDX-License-Identifier: Apache-2.0
"""A missing library is reported before a command starts, and the lists of libraries agree."""

import re
import subprocess
import sys
import tomllib
from collections.abc import Mapping
from pathlib import Path

import pytest

from quorumseal.system import libraries

ROOT = Path(__file__).parents[2]
PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
GROUPS = PYPROJECT["dependency-groups"]


def package_names(requirements: list[str | dict[str, str]]) -> set[str]:
    names = set()
    for requirement in requirements:
        if isinstance(requirement, dict):
            names |= package_names(GROUPS[requirement["include-group"]])
        else:
            names.add(re.split("[>;]", requirement)[0])
    return names


@pytest.mark.parametrize(
    ("table", "requirements"),
    [
        (libraries.VERIFIER_LIBRARIES, GROUPS["verifier"]),
        (libraries.AIR_GAPPED_LIBRARIES, GROUPS["air-gapped"]),
        (libraries.AGENT_LIBRARIES, GROUPS["agent"]),
        (libraries.ALL_LIBRARIES, PYPROJECT["project"]["dependencies"]),
    ],
)
def test_each_table_has_the_packages_that_pyproject_lists(
    table: Mapping[str, str], requirements: list[str | dict[str, str]]
) -> None:
    assert set(table.values()) == package_names(requirements)
    assert libraries.list_missing(table) == []


def test_the_test_group_repeats_the_extras_without_naming_quorumseal() -> None:
    extras = PYPROJECT["project"]["optional-dependencies"]
    requirements = {requirement for extra in extras.values() for requirement in extra}
    other_extras = ",".join(sorted(extras.keys() - {"test"}))

    assert requirements ^ set(GROUPS["test"]) == {f"quorumseal[{other_extras}]"}
    assert "quorumseal" not in str(GROUPS)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "module", "package"),
    [
        ("verify widget.tgz", "msgspec", "msgspec"),
        ("join", "Crypto", "pycryptodome"),
        ("try", "uvicorn", "uvicorn"),
        ("coordinator init acme", "sqlalchemy", "sqlalchemy"),
    ],
)
def test_a_missing_library_is_reported_before_anything_starts(
    command: str, module: str, package: str, tmp_path: Path
) -> None:
    program = f"import sys; sys.modules['{module}'] = None; from quorumseal.__main__ import main; main()"
    ended = subprocess.run(
        [sys.executable, "-c", program, *command.split()],
        cwd=tmp_path,
        env={"HOME": str(tmp_path), "TMPDIR": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert ended.returncode == 2
    assert ended.stdout == ""
    assert ended.stderr.endswith(f" -P -m pip install {package}\n")
    assert list(tmp_path.iterdir()) == []


def test_without_pip_the_command_uses_uv_but_not_one_from_the_current_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "uv").touch(mode=0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(sys.modules, "pip", None)
    monkeypatch.setattr(sys, "executable", "/example/python")
    monkeypatch.setattr(sys, "prefix", "/example")

    monkeypatch.setenv("PATH", ".")
    assert libraries.install_command("segno").startswith("/example/python -I -m ensurepip && ")

    monkeypatch.setenv("PATH", str(tmp_path))
    assert libraries.install_command("segno").endswith(
        "pip install --directory / --python /example/python segno"
    )


def pretend_installed_by_script(root: Path, lists: str, monkeypatch: pytest.MonkeyPatch) -> None:
    environment = root / "env.123456"
    environment.mkdir()
    (environment / "quorumseal-lists").write_text(f"{lists}\n")
    (environment / "quorumseal-source").symlink_to("/my source")
    monkeypatch.setattr(sys, "prefix", str(environment))


@pytest.mark.parametrize(
    ("installed", "arguments", "suggested"),
    [
        ("verifier", "grpcio jinja2", "agent"),
        ("agent", "segno", "programs"),
        ("provenance", "twine", "publisher"),
        ("programs", "obstore", "coordinator"),
        ("programs", "psycopg[binary]", "coordinator"),
        ("programs", "securesystemslib[vault]", "kms"),
        ("programs", "securesystemslib[awskms]", "kms"),
        ("kms", "securesystemslib[vault]", "kms"),
        ("verifier", "--upgrade --only-binary :all: cryptography", ""),
    ],
)
def test_a_pinned_installation_suggests_the_script_with_the_missing_list(
    installed: str, arguments: str, suggested: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pretend_installed_by_script(tmp_path, installed, monkeypatch)

    assert (
        libraries.install_command(*arguments.split()) == f"'/my source/scripts/install' {suggested}".strip()
    )


def test_a_pinned_installation_suggests_pip_for_a_cloud_providers_library(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pretend_installed_by_script(tmp_path, "kms", monkeypatch)

    command = libraries.install_command("securesystemslib[awskms]")

    assert command.endswith(" -P -m pip install 'securesystemslib[awskms]'")


def test_only_a_pinned_installation_upgrades_with_the_script_and_runs_python_through_its_link(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert libraries.upgrade_command() == ""
    assert libraries.permanent_python() == sys.executable

    pretend_installed_by_script(tmp_path, "programs", monkeypatch)

    assert libraries.upgrade_command() == "scripts/install"
    assert libraries.permanent_python() == f"{tmp_path}/current/bin/python"


def read_pins(name: str) -> set[str]:
    return set(re.findall(r"(?m)^\S+==\S+", (ROOT / f"requirements/{name}.txt").read_text()))


def test_the_lists_of_the_script_pin_the_tested_versions_so_that_they_can_be_combined() -> None:
    (known_lists,) = re.findall(r'known_lists="(.*)"', (ROOT / "scripts/install").read_text())

    assert libraries._PINNED_LISTS.keys() <= set(known_lists.split())
    for name in known_lists.split():
        assert read_pins(name) - read_pins("development") == set(), name
