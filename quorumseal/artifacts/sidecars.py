# SPDX-License-Identifier: Apache-2.0
"""The directories in which add-ons publish beside a bundle, such as ``widget@1.0.signatures``."""

import os
import shutil
from collections.abc import Collection
from contextlib import suppress

from quorumseal.addon_registry import SIDECAR_DIRECTORIES
from quorumseal.errors import UserFacingError
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.terminal.untrusted_text import shell_quote


def write_beside(parent: str, release: str, files: Collection[tuple[str, bytes]]) -> list[str]:
    """Make a release's directories hold these files, named ``DIRECTORY/NAME``, and no others; return them."""
    written = []
    for kind in SIDECAR_DIRECTORIES:
        directory = os.path.join(parent, f"{release}.{kind}")
        own = {path.partition("/")[2]: data for path, data in files if path.startswith(f"{kind}/")}
        if own or os.path.lexists(directory):
            try:
                _replace_directory(directory, own)
            except OSError as error:
                reason = f"{shell_quote(directory)} cannot be written: {error.strerror}"
                raise UserFacingError("usage.file", reason, "Make room there, or allow writing.") from None
        written += [directory] if own else []
    return written


def _replace_directory(directory: str, files: dict[str, bytes]) -> None:
    """Nobody sees half of one, and no link that lay there is followed."""
    work = os.path.join(os.path.dirname(directory), f".{os.urandom(16).hex()}.draft")
    new = os.path.join(work, "new")
    os.makedirs(work, mode=0o700)
    try:
        for name, data in files.items():
            _write_for_all(new, name, data)
        with suppress(FileNotFoundError):
            os.rename(directory, os.path.join(work, "old"))
        if files:
            os.rename(new, directory)
    finally:
        shutil.rmtree(work)


def _write_for_all(directory: str, name: str, data: bytes) -> None:
    """A service's umask keeps its files secret, and these are for all to read."""
    *between, last = check_artifact_name(name).split("/")  # a backup may have been changed
    for part in ("", *between):
        directory = os.path.join(directory, part)
        os.makedirs(directory, exist_ok=True)
        os.chmod(directory, 0o755)  # noqa: S103
    with open(os.path.join(directory, last), "xb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    os.chmod(os.path.join(directory, last), 0o644)
