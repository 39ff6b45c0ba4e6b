# SPDX-License-Identifier: Apache-2.0
"""Reads Debian packages.

Control files, including the scripts that dpkg runs, are listed under ``DEBIAN/``. All other files are listed
under the paths where dpkg installs them.
"""

import re
from itertools import dropwhile
from posixpath import dirname, join, normpath
from typing import Final

from quorumseal.platforms.libc import pread
from signer_agent.inspection.formats.decompression import (
    AmbiguousArchiveError,
    BoundedStream,
    UnreadableArtifactError,
    find_compression,
    read_part,
    unpack,
)
from signer_agent.inspection.formats.file_collector import FileCollector
from signer_agent.inspection.formats.tar_archive import CONTROL_DIRECTORY, read_tar

MAGIC: Final = b"!<arch>\n"
_HEADER_BYTES: Final = 60
_DATABASE: Final = re.compile(r"/(?:(?<!/usr/)lib/dpkg|dpkg/(?:info|status|triggers|updates)|tmp\.ci)/")
"""Matches dpkg's database in var/lib/dpkg, even if its parent directories are reached through a link."""
_TOWARDS_DATABASE: Final = re.compile(r"/var(?:/lib)?/$")


def read_deb(descriptor: int, size: int, collector: FileCollector) -> None:
    """Add the files of the control and data archives to the collector.

    dpkg requires the control archive to come before the data archive.
    """
    at, expected = len(MAGIC), ["debian-binary", "control.tar", "data.tar"]
    while at < size:
        header = pread(descriptor, _HEADER_BYTES, at)
        length = header[48:58].strip()
        if len(header) < _HEADER_BYTES or not length.isdigit():
            raise UnreadableArtifactError("the package is corrupt")
        name, start = header[:16].decode("ascii", "replace").strip(" /"), at + _HEADER_BYTES
        at = start + int(length) + int(length) % 2
        if name.startswith("_"):
            continue  # dpkg ignores these members, which are used for signatures, for example.
        # dpkg selects the decompressor by the member's name, so the name must match the contents.
        compression = find_compression(pread(descriptor, _HEADER_BYTES, start))
        if not expected or name != expected[0] + compression:
            raise AmbiguousArchiveError("the package has a member that does not belong in a Debian package")
        if expected.pop(0) != "debian-binary":
            below = f"{CONTROL_DIRECTORY}/" if name.startswith("control") else ""
            part = unpack(read_part(descriptor, start, int(length)), collector.budget, single_stream=True)
            read_tar(BoundedStream(part), collector, below=below)
    if expected:
        raise UnreadableArtifactError("the package is truncated")
    # dpkg moves NAME.dpkg-new and NAME.dpkg-tmp to NAME, even if a package installed them.
    if any(".dpkg-" in name for name in (*collector.files, *collector.directories)):
        raise AmbiguousArchiveError("the package uses a name that dpkg reserves for its temporary files")
    if any(_reaches_database(name, file.link) for name, file in collector.files.items()):
        raise UnreadableArtifactError(
            "the package can write to var/lib/dpkg, where dpkg keeps the scripts that it runs"
        )


def _reaches_database(name: str, link: str) -> bool:
    """Return whether a file is in dpkg's database, or is a link that lets a later release write there."""
    if not link:
        return _DATABASE.search(f"/{name}/") is not None
    target = normpath(join("/", dirname(name), link)) + "/"
    # A ".." after a named directory can lead anywhere, because that directory may itself be a link.
    has_detour = ".." in dropwhile(lambda part: part in ("", ".", ".."), link.split("/"))
    return bool(has_detour or _TOWARDS_DATABASE.search(target) or _DATABASE.search(f"/{name}/{target}"))
