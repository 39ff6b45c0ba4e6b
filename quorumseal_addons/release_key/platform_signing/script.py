# SPDX-License-Identifier: Apache-2.0
"""The operator's script, which calls stock signers."""

import os
from contextlib import suppress
from pathlib import Path
from signal import SIGKILL
from subprocess import DEVNULL, Popen, TimeoutExpired
from typing import IO, Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.terminal.untrusted_text import as_name

LOG_NAME: Final = "signed.log"
MAX_SECONDS: Final = 600.0


def open_log(directory: Path) -> IO[str]:
    """What a signer prints may have its PIN: only this user reads it, and never the caller."""
    return open(directory / LOG_NAME, "a", 1, "utf-8", opener=lambda path, flags: os.open(path, flags, 0o600))


def run_script(script: Path, argument: str, name: str, request: Request, log: IO[str]) -> None:
    told = os.environ | {"QUORUMSEAL_PRODUCT": request.product, "QUORUMSEAL_VERSION": request.version}
    command = [str(script.absolute()), argument]
    log.write(f"signing {name}\n")
    try:
        child = Popen(command, env=told, stdin=DEVNULL, stdout=log, stderr=log, start_new_session=True)  # noqa: S603 - the operator's own
    except OSError as error:
        raise script_failure(f"cannot be started: {error.strerror}") from None
    try:
        if code := child.wait(MAX_SECONDS):
            raise script_failure(f"ended with {code} for {as_name(name)}")
    except TimeoutExpired:
        raise script_failure(f"took over {MAX_SECONDS:.0f} seconds for {as_name(name)}") from None
    finally:
        with suppress(ProcessLookupError, PermissionError):  # nothing may go on signing, or writing
            os.killpg(child.pid, SIGKILL)
        child.wait()


def script_failure(what: str) -> UserFacingError:
    next_step = f"Its operator finds more in {LOG_NAME}, in the key's directory. Sending it again is safe."
    return UserFacingError("sign.script", f"No file is returned: the signing script {what}", next_step)
