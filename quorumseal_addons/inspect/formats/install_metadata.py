# SPDX-License-Identifier: Apache-2.0
"""The files whose texts decide what runs by itself, or what else is fetched."""

import re
from typing import Final

from quorumseal_addons.inspect.installers.linux_system import find_start_time

_DECIDING: Final = re.compile(
    r"""
    (?:.*/)?node_modules/(?:@[^/]+/)?[^/]+/(?:package\.json|binding\.gyp)  # npm runs their scripts
    | (?:[^/]+/)?(?:package\.json|binding\.gyp|package-lock\.json|npm-shrinkwrap\.json)
    | (?:[^/]+/)?(?:setup\.py|setup\.cfg|pyproject\.toml|PKG-INFO|Cargo\.toml|composer\.json)
    | [^/]+\.(?:dist-info|egg-info)/(?:METADATA|entry_points\.txt|requires\.txt)
    | (?:.*/)?(?:[^/]+\.(?:pth|start)|(?:site|user)customize(?:/__init__)?\.py)
    | (?i:META-INF/MANIFEST\.MF)
    | META-INF/(?:services/.+|spring.*|maven/.+/pom\.xml)
    | DEBIAN/(?:control|config|triggers|conffiles|(?:pre|post)(?:inst|rm))
    """,
    re.VERBOSE,
)


def decides_what_runs(name: str, *, in_system: bool) -> bool:
    """Return whether a program acts on a file by itself.

    With ``in_system``, names are places on a computer: there its own programs count, and not npm.
    """
    if in_system:
        return name.startswith("DEBIAN/") or find_start_time(name) != ""
    return _DECIDING.fullmatch(name) is not None or find_start_time(name) != ""
