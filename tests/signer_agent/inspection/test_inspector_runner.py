# SPDX-License-Identifier: Apache-2.0
"""Inspectors add findings and checks. A failed inspector adds a critical finding and passes no check."""

from pathlib import Path
from unittest.mock import patch

import pytest

from quorumseal.record.severity import Severity
from signer_agent.inspection.inspector_runner import InspectionInput, InspectionResult, LocalFile, inspect
from tests.harness.documents import START

SAMPLE = InspectionInput(
    product="widget",
    version="1.0",
    requester="rita",
    at=START,
    artifacts=(LocalFile(name="widget.tgz", sha256="00"),),
)
HONEST = """
import json, sys
name = json.load(sys.stdin)["artifacts"][0]["name"]
finding = {"code": "install-script", "severity": "critical", "message": "A script runs", "details": [name]}
print(json.dumps({"findings": [finding], "checks": ["scan"], "failed": []}), flush=True)
"""


def inspect_with(worker: str, max_seconds: float = 60) -> InspectionResult:
    with patch("signer_agent.inspection.inspector_runner._WORKER", worker):
        return inspect(SAMPLE, max_seconds=max_seconds)


@pytest.fixture
def modules(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    (tmp_path / "honest.py").write_text(HONEST)
    return tmp_path


@pytest.mark.usefixtures("modules")
def test_findings_and_checks_of_the_inspector_are_returned() -> None:
    found = inspect_with("honest")
    assert [(finding.severity, finding.details) for finding in found.findings] == [
        (Severity.CRITICAL, ("widget.tgz",)),
    ]
    assert found.checks == {"scan"}


@pytest.mark.parametrize(
    "ending",
    [
        pytest.param("sys.exit(1)", id="crashes"),
        pytest.param("print('more')", id="writes no JSON"),
        pytest.param("print(' ' * 300_000)", id="writes too much"),
        pytest.param("import time; time.sleep(60)", id="hangs", marks=pytest.mark.slow),
    ],
)
def test_a_failing_inspector_is_reported_and_passes_no_checks(modules: Path, ending: str) -> None:
    (modules / "failing.py").write_text(HONEST + ending)
    found = inspect_with("failing", max_seconds=1 if "sleep" in ending else 60)
    assert [finding.code for finding in found.findings] == ["inspector-failed"]
    assert found.checks == frozenset()


def test_inspectors_are_never_imported_from_the_current_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "honest.py").write_text(HONEST)
    monkeypatch.chdir(tmp_path)
    assert inspect_with("honest").checks == set()


def test_missing_inspector_gives_a_critical_finding() -> None:
    (finding,) = inspect_with("missing").findings
    assert finding.severity == Severity.CRITICAL
    assert finding.details == ()
