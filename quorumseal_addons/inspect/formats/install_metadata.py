# SPDX-License-Identifier: Apache-2.0
"""Identifies installation metadata: the files that control what runs automatically or what is downloaded.

Examples are package.json, setup.py, and cron jobs. An inventory retains the text of these files.
"""

import re
from typing import Final

from quorumseal_addons.inspect.installers.linux_system import find_trigger

_METADATA_FILE: Final = re.compile(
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


def is_install_metadata(name: str, *, in_system: bool) -> bool:
    """Return whether an installer or the operating system acts on the named file automatically.

    If ``in_system`` is true, the name is a path in a Debian package or an image. Only the files that dpkg or
    the operating system acts on count there, and not those of package managers such as npm.
    """
    if in_system:
        return name.startswith("DEBIAN/") or find_trigger(name) != ""
    return _METADATA_FILE.fullmatch(name) is not None or find_trigger(name) != ""
