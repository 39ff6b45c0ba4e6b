# SPDX-License-Identifier: Apache-2.0
"""Runs each argument as a command line in this process, and prints the exit codes and outputs as JSON."""

import io
import json
import shlex
import sys
import traceback
from contextlib import redirect_stderr, redirect_stdout

from quorumseal.cli.main import main

results = {}
for line in sys.argv[1:]:
    with redirect_stdout(out := io.TextIOWrapper(data := io.BytesIO(), "utf-8")), redirect_stderr(out):
        try:
            code = int(main(shlex.split(line)))
        except Exception:
            code = 1
            traceback.print_exc()
    out.flush()
    results[line] = [code, data.getvalue().decode().replace("\r\n", "\n")]
print(json.dumps(results))
