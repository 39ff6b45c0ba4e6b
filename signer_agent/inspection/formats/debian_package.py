# SPDX-License-Identifier: Apache-2.0
"""Reads Debian packages.

Control files, including the scripts that dpkg runs, are listed under ``DEBIAN/``. All other files are listed
under the paths where dpkg installs them. A member that dpkg ignores is listed under ``../``.
"""

import re
from collections.abc import Iterator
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
from signer_agent.inspection.formats.file_collector import FileCollector, has_detour
from signer_agent.inspection.formats.tar_archive import CONTROL_DIRECTORY, read_tar
from signer_agent.inspection.inventory import ArchiveFormat, Inventory, has_contents

MAGIC: Final = b"!<arch>\n"
_HEADER_BYTES: Final = 60
_DATABASE: Final = re.compile(r"/(?:(?<!/usr/)lib/dpkg|dpkg/(?:info|status|triggers|updates)|tmp\.ci)/")
"""Matches dpkg's database in var/lib/dpkg, even if its parent directories are reached through a link."""
_TOWARDS_DATABASE: Final = re.compile(r"/var(?:/lib)?/$")


def read_deb(descriptor: int, size: int, collector: FileCollector) -> None:
    """Add the files of the control and data archives to the collector.

    dpkg requires the control archive to come before the data archive.
    """
    expected = ["debian-binary", "control.tar", "data.tar"]
    for name, start, length in _list_members(descriptor, size):
        data = read_part(descriptor, start, length)
        if name.startswith("_"):  # dpkg ignores these members, which are used for signatures, for example.
            collector.add_file(f"../{name}", length, data)
            continue

        # dpkg selects the decompressor by the member's name, so the name must match the contents.
        compression = find_compression(pread(descriptor, _HEADER_BYTES, start))
        if not expected or name != expected[0] + compression:
            raise AmbiguousArchiveError("the package has a member that does not belong in a Debian package")

        kind = expected.pop(0)
        if kind == "debian-binary":
            if next(data, b"") != b"2.0\n":
                raise UnreadableArtifactError("the package has an unknown version of the Debian format")
        else:
            below = f"{CONTROL_DIRECTORY}/" if name.startswith("control") else ""
            part = unpack(data, collector.budget, single_stream=True)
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


def _list_members(descriptor: int, size: int) -> Iterator[tuple[str, int, int]]:
    """Yield the name, the offset, and the length of each member of the package's outer ar archive."""
    position = len(MAGIC)
    while position < size:
        header = pread(descriptor, _HEADER_BYTES, position)
        length_field = header[48:58].strip()
        if len(header) < _HEADER_BYTES or not length_field.isdigit():
            raise UnreadableArtifactError("the package is corrupt")

        name = header[:16].decode("ascii", "replace").strip(" /")
        start = position + _HEADER_BYTES
        length = int(length_field)
        yield name, start, length

        position = start + length + length % 2  # Members are padded to an even length.


def _reaches_database(name: str, link: str) -> bool:
    """Return whether a file is in dpkg's database, or is a link that lets a later release write there."""
    if not link:
        return _DATABASE.search(f"/{name}/") is not None

    target = normpath(join("/", dirname(name), link)) + "/"
    return bool(has_detour(link) or _TOWARDS_DATABASE.search(target) or _DATABASE.search(f"/{name}/{target}"))


def list_followed_links(old: Inventory, new: Inventory) -> Iterator[str]:
    """Yield the links of the previous release that dpkg keeps during an upgrade, instead of replacing them.

    dpkg keeps a link where the new release has a directory or a conffile. dpkg then writes the new files to
    the link's target, which is not the location that the diff shows.
    """
    if new.format is not ArchiveFormat.DEBIAN:
        return

    entries = sorted([*new.files, *new.directories])
    conffiles = new.texts.get("DEBIAN/conffiles", "")
    for name, file in old.files.items():
        if not file.link:
            continue

        is_replaced = name in new.files and new.files[name].link != file.link
        is_conffile = is_replaced and name in conffiles
        if is_conffile or name in new.directories or has_contents(name, entries):
            yield f"{name} -> {file.link}"
