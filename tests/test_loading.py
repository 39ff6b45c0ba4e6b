# SPDX-License-Identifier: Apache-2.0
"""Limits the code that is loaded into a process that opens a signing key, and the number of commands."""

import re
from pathlib import Path

import pytest

from quorumseal.cli.command_table import COMMANDS
from tests.harness.process_org import ProcessOrg

ROOT = Path(__file__).resolve().parents[1]
MAX_CODE_LINES_LOADED = 12_300
"""This budget covers hybrid signatures, artifact downloads, and the targets that an approval publishes to."""
MAX_COMMANDS = 48
UNWANTED = {"coordinator", "jwt", "auditor", "sqlalchemy", "tarfile", "xml", "zipfile"}


def count_code_lines(file: Path) -> int:
    """Count the lines of a module, except for docstrings, comments, and blank lines."""
    without_docstrings = re.sub(r'(?ms)^ *""".*?"""', "", file.read_text())
    return len(re.findall(r"(?m)^ *[^ #\n]", without_docstrings))


@pytest.mark.slow
def test_approve_stays_within_its_import_budget_and_loads_no_archive_or_report_reader(
    team: ProcessOrg,
) -> None:
    team.create_organization().release("1.0", approvers="bob")
    team.environment["PYTHONVERBOSE"] = "1"
    loaded = set(re.findall(r"(?m)^import '([\w.]+)'", team.run("carol", "approve widget@1.0 --yes").err))
    places = (ROOT.joinpath(*name.split(".")) for name in loaded)
    files = (place / "__init__.py" if place.is_dir() else place.with_suffix(".py") for place in places)
    assert "signer_agent.replica.witness" in loaded
    assert sum(count_code_lines(file) for file in files if file.exists()) <= MAX_CODE_LINES_LOADED
    assert not loaded & UNWANTED
    assert not loaded & {"quorumseal.kernel.verifier", "quorumseal.rules.proposals"}
    # gRPC itself imports the empty top-level packages of its extensions, if they are installed.
    assert not [
        name for name in loaded if name.startswith(("google.rpc", "grpc_health.", "grpc_reflection."))
    ]
    assert not [name for name in loaded if "monitor" in name.split(".")]


def test_the_number_of_commands_stays_within_its_limit() -> None:
    assert len(COMMANDS) <= MAX_COMMANDS
