# SPDX-License-Identifier: Apache-2.0
"""The entry point of ``quorumseal-target``, which replaces its process with one of the shipped scripts."""

import os
import sys
from pathlib import Path
from typing import Final, NoReturn

from quorumseal.errors import ExitCode

_SCRIPTS: Final = {path.stem.removeprefix("to_"): path for path in Path(__file__).parent.glob("to_*.*")}
_HELP: Final = f"""\
Usage: quorumseal-target KIND ARGUMENT... FILE...

The kinds are: {", ".join(sorted(_SCRIPTS))}.

Deliver files to a registry or a directory. This program does not check
approvals, so only a publisher should run it. The publisher sets the release's
variables and appends its files. Configure it in the publisher's agent.toml:

  [publish.widget-pypi]
  command = ["quorumseal-target", "pypi", "widget"]
  withdraw = ["quorumseal-target", "pypi", "--withdraw", "widget"]

  [publish.widget-npm]
  command = ["quorumseal-target", "npm", "--stage", "--access", "public",
             "@acme/widget"]
  withdraw = ["quorumseal-target", "npm", "--stage", "--withdraw",
              "@acme/widget"]

Exit code 65 means that the release was refused and nothing was changed.
"""


def main() -> NoReturn:
    """Run the script that the first argument names, or explain how to use the program."""
    kind, *arguments = sys.argv[1:] or [""]
    has_release = os.environ.get("QUORUMSEAL_PRODUCT") and os.environ.get("QUORUMSEAL_VERSION")
    if kind not in _SCRIPTS or not has_release:
        sys.stdout.write(_HELP)
        sys.exit(ExitCode.DONE if kind in ("-h", "--help") else ExitCode.USAGE)
    if sys.platform == "win32":
        sys.stderr.write("quorumseal-target is not available on Windows. Run the publisher on Linux.\n")
        sys.exit(ExitCode.USAGE)

    interpreter = [sys.executable, "-P"] if _SCRIPTS[kind].suffix == ".py" else ["bash"]
    environment = os.environ | {"QUORUMSEAL_PYTHON": sys.executable}
    os.execvpe(interpreter[0], [*interpreter, str(_SCRIPTS[kind]), *arguments], environment)  # noqa: S606
