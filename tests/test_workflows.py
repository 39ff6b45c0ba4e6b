# SPDX-License-Identifier: Apache-2.0
"""Checks the project's GitHub workflows, as far as that is possible without GitHub."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[1]
WORKFLOWS = sorted((ROOT / ".github" / "workflows").iterdir())


@pytest.mark.skipif(not shutil.which("actionlint"), reason="our workflows, for lack of actionlint")
def test_the_workflows_pass_actionlint() -> None:
    words = ["actionlint", "-no-color", "-shellcheck=", "-pyflakes=", *map(str, WORKFLOWS)]
    ran = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.parametrize("workflow", WORKFLOWS, ids=lambda path: path.name)
def test_each_action_is_pinned_by_its_commit_and_each_script_exists(workflow: Path) -> None:
    text = workflow.read_text()
    actions = re.findall(r"uses: (\S+)", text)
    paths = re.findall(r"(?:\.ci|conformance|requirements|scripts|tests|verifier_go)/[\w./-]*\w", text)
    assert actions
    assert paths
    assert [action for action in actions if not re.search(r"@[0-9a-f]{40}\Z", action)] == []
    assert [path for path in paths if not (ROOT / path).exists()] == []


def test_the_matrix_script_and_workflow_cover_every_supported_python_version() -> None:
    claimed = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text())
    cells = [f"{python}-{dependencies}" for python in claimed for dependencies in ("oldest", "newest")]
    assert f"set -- {' '.join(cells)}\n" in (ROOT / "scripts/matrix").read_text()
    assert f"python: {json.dumps(claimed)}\n" in (ROOT / ".github/workflows/matrix.yml").read_text()
