# SPDX-License-Identifier: Apache-2.0
"""Runs all conformance cases in one process, because Wine needs a second to start each new one."""

import io
import runpy
import sys
from contextlib import chdir, redirect_stderr, redirect_stdout
from pathlib import Path
from tempfile import TemporaryDirectory

from quorumseal.cli.main import main

runner = runpy.run_path(str(Path(__file__).parents[3] / "conformance/run"))
passed = 0
for name, case in runner["read_cases"]("cases").items():
    out = io.StringIO()
    with (
        TemporaryDirectory() as directory,
        chdir(directory),
        redirect_stdout(out),
        redirect_stderr(io.StringIO()),
    ):
        runner["unpack"](case, Path(directory))
        code = int(main(["verify", *runner["arguments_of"](case)]))
    if fault := runner["find_fault"](case, code, out.getvalue()):
        print(name, fault)
    else:
        passed += 1
print(f"{passed} cases passed on {sys.platform}")
