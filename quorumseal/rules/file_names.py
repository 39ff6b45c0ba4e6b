# SPDX-License-Identifier: Apache-2.0
"""The names that a request may give its files: the same on every system, whole on screens, and no code.

Format 1 allows more, since no verifier may depend on a version of Unicode.
"""

import re
from collections.abc import Sequence
from itertools import accumulate
from string import punctuation
from typing import Final
from unicodedata import normalize

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.documents import Subject
from quorumseal.unsafe_characters import is_invisible

MAX_FILE_NAME_BYTES: Final = 255
"""Of one directory or file, on the usual file systems."""

_FORBIDDEN: Final = frozenset(punctuation) - frozenset("!()+,-.=@^_~")
"""Windows forbids some.  By the others, a shell or rpmsign reads a name as code."""
_WINDOWS_DEVICE: Final = re.compile(r"(?:con|prn|aux|nul|(?:com|lpt)[0-9¹²³]) *(?:\..*)?")
_HIDES: Final = re.compile(r"\A[ .-]|[ .]\Z|  ")
"""A hidden file, an option, or a name that Windows or a screen shortens."""


def check_artifact_names(artifacts: Sequence[Subject]) -> None:
    """An image lies in no directory, so its platforms may be named below it."""
    check_names([subject.name for subject in artifacts if not subject.uri])
    for image in (subject for subject in artifacts if subject.uri):
        check_names([image.name])


def check_names(paths: Sequence[str]) -> None:
    """Refuse a name that misleads, and two that cannot lie in one directory."""
    for path in paths:
        for part in path.split("/"):
            _check_part(part, path)
    folded = [normalize("NFC", path.casefold()) for path in paths]
    taken = {directory for path in folded for directory in accumulate(path.split("/")[:-1], "{}/{}".format)}
    for path, name in zip(paths, folded, strict=True):
        require(name not in taken, "request.name_twice", name=path)
        taken.add(name)


def _check_part(part: str, path: str) -> None:
    for character in part:
        if character in _FORBIDDEN or is_invisible(character):
            raise QuorumsealError("request.name_character", name=path, character=character)
    require(not _HIDES.search(part), "request.name_ends", name=path)
    is_portable = len(part.encode()) <= MAX_FILE_NAME_BYTES and normalize("NFC", part) == part
    require(is_portable and not _WINDOWS_DEVICE.fullmatch(part.lower()), "request.name_portable", name=path)
