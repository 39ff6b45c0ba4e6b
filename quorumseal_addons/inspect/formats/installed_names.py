# SPDX-License-Identifier: Apache-2.0
"""The names that files get where an artifact is installed, without what changes with each version."""

import re
from collections import Counter
from collections.abc import Collection, Iterable
from operator import itemgetter
from typing import Final
from unicodedata import normalize

from quorumseal_addons.inspect.contents.inventory import Format

_WHEEL_FOLDER: Final = re.compile(r"([^/]+?)-\d[^/]*(\.(?:dist-info|data|egg-info)/)")
_WHEEL_ROOT: Final = re.compile(r"[^/]*\.data/(?:purelib|platlib)/(?=.)")
_VERSION: Final = re.compile(r"(?i)[-_.]?v?\d+(\.\d+)+([-+.]?(rc|beta|alpha|dev|post|[ab])[-.]?\d*)?")
_NPM_FILE: Final = re.compile(r"[^/]+/package\.json")
_MISLEADING: Final = re.compile(
    "[\0-\x1f\x7f-\x9f\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\ufeff\U000e0000-\U000e0fff"
    "\u061c\u115f\u1160\u3164\uffa0]"
)
"""Control characters, spaces without width, and what turns text around; other languages need joiners."""


def find_installed_names(names: Collection[str], format_: Format, file_name: str) -> dict[str, str]:
    """Return the new name of each file; of two with the same one, the later replaces the earlier."""
    is_npm = format_ is Format.ARCHIVE and any(map(_NPM_FILE.fullmatch, names))  # npm takes no zip
    is_wheel = format_ is Format.ZIP and file_name.endswith(".whl")  # as for pip
    outer = "" if is_npm or is_wheel else _find_outer_folder(names)
    renamed = dict[str, str]()
    for name in sorted(names, key=lambda each: "/" in each) if is_npm else names:
        first, _, rest = name.partition("/")
        if rest and (is_npm or first == outer):  # npm drops any first folder, and files without one
            renamed[name] = rest
        else:
            renamed[name] = _WHEEL_ROOT.sub("", _WHEEL_FOLDER.sub(r"\1\2", name, 1), 1)
    return renamed


def _find_outer_folder(names: Collection[str]) -> str:
    """Return the folder around everything.

    One more file beside it must not give all files other names than last time, and so hide what is new.
    """
    tops = Counter(name.partition("/")[0] for name in names if "/" in name)
    folder, count = max(tops.items(), key=itemgetter(1), default=("", 0))
    has_version = re.search(r"\d", folder) and not _WHEEL_FOLDER.match(f"{folder}/")
    return folder if count == len(names) or (has_version and 2 * count > len(names)) else ""


def find_twins(names: Iterable[str], deciding: Iterable[str]) -> set[str]:
    """Return files whose names a Mac or Windows takes for that of a file that decides what runs."""
    wanted = {_fold(name): name for name in deciding}
    return {name for name in names if wanted.get(_fold(name), name) != name}


def _fold(name: str) -> str:
    return name.lower() if name.isascii() else normalize("NFC", normalize("NFC", name).casefold())


def is_misleading(name: str) -> bool:
    """Return whether a name has characters that no screen shows, or that move others."""
    return _MISLEADING.search(name) is not None


def without_version(file_name: str) -> str:
    """Return the name of an artifact that is one plain file, the same for each version."""
    name = file_name.encode(errors="backslashreplace").decode()  # of any bytes that a folder takes
    return _VERSION.sub("", re.sub(r"\.(gz|bz2|xz|zst)$", "", name)) or name
