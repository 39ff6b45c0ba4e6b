# SPDX-License-Identifier: Apache-2.0
"""The entry point of the ``quorumseal`` command and of ``python -m quorumseal``."""

import sys

from quorumseal.errors import ExitCode
from quorumseal.system.libraries import ALL_LIBRARIES, VERIFIER_LIBRARIES, install_command, list_missing


def main() -> None:
    """Run the command-line interface, and exit the process."""
    # Even the error screen needs a library, so this message is written without it.
    if list_missing(VERIFIER_LIBRARIES):
        command = install_command(*list_missing(ALL_LIBRARIES))
        sys.stderr.write(f"Quorumseal needs missing libraries, which this command installs:\n  {command}\n")
        sys.exit(ExitCode.USAGE)

    # msgspec imports typing_extensions if it is installed, and otherwise uses the standard library. That
    # import would make ``verify`` about 11% slower, so the module is hidden while msgspec loads (ADR 32).
    if "typing_extensions" not in sys.modules:
        sys.modules["typing_extensions"] = None  # type: ignore[assignment]
        import msgspec  # noqa: F401

        del sys.modules["typing_extensions"]

    from quorumseal.cli.main import entry

    entry()


if __name__ == "__main__":
    main()
