# SPDX-License-Identifier: Apache-2.0
"""Determines the names under which the files of an archive are compared with those of the previous release.

Every name that is shortened could hide a move: the diff would show a file as unchanged although the installer
now puts it somewhere else, or nowhere. Names therefore omit only a directory that contains the whole archive,
and the version in a wheel's own ``.dist-info`` and ``.data`` directories. The approver still sees an omitted
part, either in the artifact's own name or in the diff.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable
from typing import Final
from unicodedata import normalize

from signer_agent.inspection.formats.decompression import AmbiguousArchiveError

_WHEEL_DIRECTORY: Final = re.compile(r"\A([^/-]*)[^/]*(\.(?:dist-info|data))(?=/|\Z)")
_WHEEL_LIBRARY: Final = re.compile(r"[^/]*\.data/(?:purelib|platlib)/(.+)", re.DOTALL)
_WHEEL_SCHEME: Final = re.compile(r"(?:[^/]*\.data/(purelib|platlib|scripts|headers|data)/)?(.*)", re.DOTALL)
_SCHEME_DIRECTORIES: Final = {"scripts": "bin/", "headers": "headers/"}
_PLAIN_DATA_DIRECTORIES: Final = ("share/", "etc/")
"""No installation scheme puts libraries, scripts, or headers below these directories of an environment."""
_NPM_FILE: Final = re.compile(r"[^/]+/package\.json", re.IGNORECASE)
_MISLEADING: Final = re.compile(
    "[\0-\x1f\x7f-\x9f\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\U000e0000-\U000e0fff"
    "\u061c\u115f\u1160\u3164\uffa0]"
)
"""Matches control, zero-width, and bidirectional characters, except the joiners that some languages need."""


def find_top_directory(files: Collection[str], directories: Iterable[str]) -> str:
    """Return the directory that contains every entry, or ``""``. pip, uv, and npm strip this directory."""
    tops = {name.partition("/")[0] for name in (*files, *directories) if name}
    if len(tops) == 1 and tops.isdisjoint(files):
        return tops.pop()
    return ""


def check_npm_layout(files: Collection[str], top_directory: str) -> None:
    """Reject an npm package with several top-level entries.

    npm merges all top-level directories and drops all top-level files, while other programs keep them.
    """
    if not top_directory and any(map(_NPM_FILE.fullmatch, files)):
        raise AmbiguousArchiveError("the files of the npm package are not all in one top-level directory")


def check_wheel_layout(files: Collection[str]) -> None:
    """Reject a wheel with a ``.dist-info`` or ``.data`` directory other than its own.

    pip installs from any directory whose name ends in ``.data``, but uv installs only from the wheel's own
    ``.data`` directory. A ``.dist-info`` or ``.data`` directory inside ``purelib`` or ``platlib`` would be
    merged with the wheel's own directory during the installation.
    """
    directories = {match[0] for match in map(_WHEEL_DIRECTORY.match, files) if match}
    stems = {directory.rpartition(".")[0] for directory in directories}
    lacks_dist_info = any(f"{stem}.dist-info" not in directories for stem in stems)

    library_paths = (match[1] for match in map(_WHEEL_LIBRARY.fullmatch, files) if match)
    is_nested = any(_WHEEL_DIRECTORY.match(path) for path in library_paths)

    if is_nested or len(stems) > 1 or lacks_dist_info:
        raise AmbiguousArchiveError("a .data or .dist-info directory does not belong to the wheel")


def without_wheel_version(name: str) -> str:
    """Remove the version from the ``.dist-info`` or ``.data`` directory at the start of a path."""
    return _WHEEL_DIRECTORY.sub(r"\1\2", name)


def find_wheel_collisions(files: Iterable[str]) -> set[str]:
    """Return the paths where a wheel could install two files, so that one would overwrite the other.

    A wheel's ``data`` directory is the root of the environment, which contains the directories for libraries,
    scripts, and headers. The locations of those directories depend on the platform and the installer's
    options, so a data file counts as a collision if its path merely ends with the path of a library, script,
    or header.
    """
    places = Counter[str]()
    data_paths = set[str]()
    other_paths = set[str]()
    for name in files:
        match = _WHEEL_SCHEME.fullmatch(_fold(name))
        if match is None:
            continue

        scheme, path = match.groups()
        place = _SCHEME_DIRECTORIES.get(scheme, "") + re.sub(r"\Alib64/", "lib/", path)
        places[place] += 1
        if scheme == "data":
            data_paths.add(path)
        else:
            other_paths.add(path)

    collisions = {place for place, count in places.items() if count > 1}
    for path in data_paths:
        if not path.startswith(_PLAIN_DATA_DIRECTORIES):
            endings = (path[slash.end() :] for slash in re.finditer("/", path))
            collisions |= other_paths.intersection(endings)
    return collisions


def find_case_collisions(names: Iterable[str], deciding: Iterable[str]) -> set[str]:
    """Return the names that collide with one of the ``deciding`` names on a case-insensitive file system."""
    wanted = {_fold(name): name for name in deciding}
    return {name for name in names if wanted.get(_fold(name), name) != name}


def _fold(name: str) -> str:
    return name.lower() if name.isascii() else normalize("NFC", normalize("NFC", name).casefold())


def is_misleading(name: str) -> bool:
    """Return whether a name contains invisible characters or characters that change the text direction."""
    return _MISLEADING.search(name) is not None


def unpacked_name(file_name: str) -> str:
    """Remove any compression extension from the name of an artifact that is a single file."""
    name = file_name.encode(errors="backslashreplace").decode()  # A file name may not be valid UTF-8.
    return re.sub(r"\.(gz|bz2|xz|zst)$", "", name) or name
