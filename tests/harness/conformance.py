# SPDX-License-Identifier: Apache-2.0
"""Gives the tests the conformance cases, and the functions of their runner, which is not a module."""

import runpy
from pathlib import Path
from typing import Any, Final

CONFORMANCE: Final = Path(__file__).parents[2] / "conformance"
RUNNER: Final = runpy.run_path(str(CONFORMANCE / "run"))
CASES: Final[dict[str, Any]] = RUNNER["read_cases"]("cases")
LOGS: Final[dict[str, Any]] = RUNNER["read_cases"]("logs")
