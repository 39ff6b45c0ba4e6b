# SPDX-License-Identifier: Apache-2.0
"""Runs the operator's signing script, which calls a platform's signing tool, such as jsign or rpmsign."""

import os
from contextlib import suppress
from pathlib import Path
from signal import SIGKILL
from subprocess import DEVNULL, Popen, TimeoutExpired
from typing import IO, Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.terminal.untrusted_text import quote_untrusted_name

LOG_NAME: Final = "signed.log"
MAX_SECONDS: Final = 600.0


def open_log(directory: Path) -> IO[str]:
    """Open the script's log file for appending, and create it readable only by the current user.

    A signing tool may print its PIN, so the script's output goes to this file and never to the caller.
    """
    return open(directory / LOG_NAME, "a", 1, "utf-8", opener=lambda path, flags: os.open(path, flags, 0o600))


def run_script(script: Path, argument: str, name: str, request: Request, log: IO[str]) -> None:
    """Run the signing script once, and raise ``UserFacingError`` if it fails or times out.

    Args:
        argument: The path of the file to sign, or the reference of the image to sign.
        name: The artifact's name, for use in the log and in error messages.
    """
    environment = os.environ | {"QUORUMSEAL_PRODUCT": request.product, "QUORUMSEAL_VERSION": request.version}
    command = [str(script.absolute()), argument]
    log.write(f"signing {name}\n")
    try:
        child = Popen(command, env=environment, stdin=DEVNULL, stdout=log, stderr=log, start_new_session=True)  # noqa: S603 - The operator configures this script.
    except OSError as error:
        raise script_failure(f"could not be started: {error.strerror}") from None
    try:
        if code := child.wait(MAX_SECONDS):
            raise script_failure(f"failed with exit code {code} for {quote_untrusted_name(name)}")
    except TimeoutExpired:
        raise script_failure(
            f"took over {MAX_SECONDS:.0f} seconds for {quote_untrusted_name(name)}"
        ) from None
    finally:
        # Kill any remaining child processes, so that nothing continues to sign or to modify the files.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(child.pid, SIGKILL)
        child.wait()


def script_failure(what: str) -> UserFacingError:
    """Return the error for a failed script. ``what`` continues the phrase "the signing script"."""
    next_step = f"Ask the signing host's operator to check {LOG_NAME} in the key's directory. You can retry."
    return UserFacingError("sign.script", f"No files were returned: the signing script {what}", next_step)
