# SPDX-License-Identifier: Apache-2.0
"""The steps that the modes of ``false_alarms`` share to release real packages through a coordinator."""

import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from benchmarks.pairs import fetch_package
from tests.harness.process_org import THREE, ProcessOrg


def create_organization(team: ProcessOrg, products: Sequence[str]) -> None:
    options = " ".join(f"--product {product}" for product in products)
    team.create_organization({**THREE, "dave": "release"}, options=options)


def fetch_or_exit(kind: str, name: str, version: str, downloads: Path) -> Path:
    package = fetch_package(kind, name, version, downloads / f"{kind}-{name}" / version)
    return package or sys.exit(f"{name} {version} could not be fetched")


def sign_despite_warnings(team: ProcessOrg, name: str, line: str) -> None:
    """Run a signing command with --yes. If warnings stop it, run it again and accept them."""
    answer = team.run(name, f"{line} --yes", exit_code=None)
    if answer.exit:
        codes = re.search(r"--accept-warnings \S+", answer.err) or sys.exit(answer.err)
        team.run(name, f"{line} --yes {codes[0]} --reason Measured.")


def warnings_in(findings: Sequence[Any]) -> list[Any]:
    return [finding for finding in findings if finding["severity"] in ("critical", "warning")]
