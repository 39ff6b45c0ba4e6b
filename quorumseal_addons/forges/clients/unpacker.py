# SPDX-License-Identifier: Apache-2.0
"""A child process that unpacks what a build uploaded: ``python -m … ARCHIVE FOLDER``.

It writes the names of the files as a JSON list, or why no release can have them as a JSON text.
"""

import errno
import json
import stat
import struct
import sys
import zipfile
import zlib
from pathlib import Path
from typing import Final

from quorumseal.kernel.statements import MAX_ARTIFACTS
from quorumseal.proofs.strict_json.values import check_artifact_name
from quorumseal.refusal import Refusal, quoted
from quorumseal.rules.file_names import check_names
from quorumseal_addons.forges.held_job import MAX_ARCHIVE_BYTES, RejectedError

_PIECE: Final = 1 << 20
_METHODS: Final = (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED)
_DAMAGED: Final = (
    zipfile.BadZipFile,
    zlib.error,
    struct.error,
    EOFError,
    RuntimeError,
    ValueError,
    LookupError,
)
"""What ``zipfile`` raises for an archive that a build made by hand."""
_HOSTILE: Final = (errno.EINVAL, errno.EEXIST, errno.ENOTDIR, errno.ENAMETOOLONG)
"""An offset before the archive's beginning, or a file that is another one's folder: no fault of the disk."""


def unpack(file: Path, folder: Path) -> list[str]:
    """Return the names of the files; none is a path outside the folder."""
    try:
        with zipfile.ZipFile(file) as archive:
            listed = [each for each in archive.infolist() if not each.is_dir()]
            if not 0 < len(listed) <= MAX_ARTIFACTS:
                raise RejectedError(f"A release has 1 to {MAX_ARTIFACTS:,} files, not {len(listed):,}.")
            names, left = _read_names(listed), MAX_ARCHIVE_BYTES
            for name, entry in zip(names, listed, strict=True):
                left -= _unpack_file(archive, entry, folder / name, left)
    except (*_DAMAGED, OSError) as reason:
        if isinstance(reason, OSError) and reason.errno not in _HOSTILE:
            raise
        raise RejectedError(f"The archive of the built files is damaged: {quoted(str(reason))}.") from None
    return sorted(names)


def _read_names(entries: list[zipfile.ZipInfo]) -> list[str]:
    for entry in entries:
        if stat.S_ISLNK(entry.external_attr >> 16) or entry.compress_type not in _METHODS:
            raise RejectedError(f"{quoted(entry.filename)} is no plain file among the built files.")
        try:
            check_names([check_artifact_name(entry.filename)])
        except Refusal:
            raise RejectedError(f"{quoted(entry.filename)} is a name that no release can have.") from None
    names = [each.filename for each in entries]
    try:
        check_names(names)
    except Refusal:
        raise RejectedError("Two of the built files or folders have one name.") from None
    return names


def _unpack_file(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, path: Path, max_bytes: int) -> int:
    """Unpack one file, and return its size: what the archive says about sizes may be wrong."""
    path.parent.mkdir(parents=True, exist_ok=True)
    size = 0
    with archive.open(entry) as packed, path.open("xb") as written:
        while piece := packed.read(_PIECE):
            size += len(piece)
            if size > max_bytes:
                raise RejectedError(f"The built files have more than {MAX_ARCHIVE_BYTES >> 30} GiB.")
            written.write(piece)
    return size


if __name__ == "__main__":
    try:
        json.dump(unpack(Path(sys.argv[1]), Path(sys.argv[2])), sys.stdout)
    except RejectedError as rejected:
        json.dump(str(rejected), sys.stdout)
    except OSError as error:
        sys.exit(error.strerror)
