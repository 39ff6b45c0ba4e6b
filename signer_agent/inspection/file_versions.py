# SPDX-License-Identifier: Apache-2.0
"""Finds the version in a file's name, without loading a reader of archives into the process that signs."""

import re
from typing import Final

_VERSION: Final = re.compile(r"(?i)\d+(\.\d+)+([-+.]?(rc|beta|alpha|dev|post|[ab])[-.]?\d+)?")


def find_version(file_name: str) -> str:
    """Return the version in an artifact's file name, or an empty string if it seems to have none."""
    match = _VERSION.search(file_name)
    return match[0] if match else ""
