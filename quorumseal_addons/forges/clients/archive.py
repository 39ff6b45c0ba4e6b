# SPDX-License-Identifier: Apache-2.0
"""Fetches and unpacks the archives in which forges keep what a build uploaded."""

import hashlib
import json
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from shutil import rmtree
from typing import Final

from quorumseal.cli.http_client import HttpAddress, NoAnswerError
from quorumseal.refusal import quoted
from quorumseal.seams.child_process import keyless_environment
from quorumseal.value import replace
from quorumseal_addons.forges.clients.forge_api import CLIENT
from quorumseal_addons.forges.held_job import MAX_ARCHIVE_BYTES, HeldError, RejectedError

MAX_UNPACKING_SECONDS: Final = 600.0
_MIN_BYTES_PER_SECOND: Final = 100_000
_UNPACKER: Final = "quorumseal_addons.forges.clients.unpacker"


def make_empty_folder(folder: Path) -> None:
    rmtree(folder, ignore_errors=True)
    try:
        folder.mkdir(parents=True)
    except FileExistsError:  # such as root, who tried the gate before its service ran
        raise HeldError(f"Remove {folder}: another user of this machine wrote it.") from None


def fetch_archive(address: HttpAddress, headers: Mapping[str, str], file: Path) -> str:
    """Write an archive to a file, and return its digest."""
    hashed, size = hashlib.sha256(), 0
    client = replace(CLIENT, min_bytes_per_second=_MIN_BYTES_PER_SECOND)
    try:
        with client.open("GET", address, headers) as (answer, pieces), file.open("wb") as written:
            if answer.status != 200:
                raise HeldError(f"{address.host} answers {answer.status} instead of the built files.")
            for piece in pieces:
                size += len(piece)
                if size > MAX_ARCHIVE_BYTES:
                    raise RejectedError(f"The built files have more than {MAX_ARCHIVE_BYTES >> 30} GiB.")
                hashed.update(piece)
                written.write(piece)
    except NoAnswerError as reason:
        raise HeldError(f"{address.host} does not send the built files: {reason}.") from None
    return f"sha256:{hashed.hexdigest()}"


def unpack_archive(file: Path, folder: Path) -> dict[str, Path]:
    """Return the files by name.  A child reads the archive: this process has keys."""
    return {name: folder / name for name in _run_unpacker(file, folder)}


def _run_unpacker(file: Path, folder: Path) -> list[str]:
    try:
        ran = subprocess.run(  # noqa: S603 - a module of our own
            [sys.executable, "-P", "-m", _UNPACKER, file, folder],  # -P: no module of the present folder
            env=keyless_environment(),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=MAX_UNPACKING_SECONDS,
            check=True,
        )
    except subprocess.TimeoutExpired:
        raise HeldError("The built files were not unpacked in time.") from None
    except subprocess.CalledProcessError as error:
        last_line = error.stderr.strip().rpartition("\n")[2]
        raise HeldError(f"The built files were not unpacked: {quoted(last_line, limit=200)}.") from None
    said: list[str] | str = json.loads(ran.stdout)
    if isinstance(said, str):
        raise RejectedError(said)
    return said
