# SPDX-License-Identifier: Apache-2.0
"""Runs all conformance cases in one process, because Wine needs a second to start each new one."""

import io
import runpy
import sys
from contextlib import chdir, redirect_stderr, redirect_stdout
from pathlib import Path

from quorumseal.cli.main import main

runner, passed = runpy.run_path(str(Path(__file__).parents[3] / "conformance/run")), 0
for file in sorted(runner["CASES"].glob("*/case.json")):
    case, out = runner["read_case"](file.parent), io.StringIO()
    with chdir(file.parent), redirect_stdout(out), redirect_stderr(io.StringIO()):
        code = int(main(runner["arguments_of"](case)))
    if fault := runner["find_fault"](case, code, out.getvalue()):
        print(file.parent.name, fault)
    else:
        passed += 1
print(f"{passed} cases passed on {sys.platform}")
