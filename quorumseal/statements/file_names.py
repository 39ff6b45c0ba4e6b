# SPDX-License-Identifier: Apache-2.0
"""Restrictions on the file names in a request.

A name must refer to the same file on every operating system, must be fully visible on screen, and must not
contain shell syntax. Otherwise, a malicious requester could disguise one file as another, or inject commands
into a script that handles the release.

The coordinator, the agents, and the audit must agree about every name, although each version of Python has
another version of Unicode. A name may therefore contain only characters of Unicode 3.2, whose table every
Python includes. Unicode never changes how an existing character is normalized, or how its case is folded.

The signed format allows more names than this module does, so that a verifier needs no Unicode tables.
"""

import re
from collections.abc import Sequence
from itertools import accumulate
from string import punctuation
from typing import Final
from unicodedata import normalize, ucd_3_2_0

from quorumseal.errors import QuorumsealError, require
from quorumseal.kernel.documents import Subject
from quorumseal.unsafe_characters import is_invisible

MAX_FILE_NAME_BYTES: Final = 255
"""The limit that common file systems place on the name of a single file or directory."""

_FORBIDDEN: Final = frozenset(punctuation) - frozenset("!()+,-.=@^_~")
"""Punctuation that Windows forbids, or that a shell or rpmsign would interpret as code."""
_WINDOWS_DEVICE: Final = re.compile(r"(?:con|prn|aux|nul|(?:com|lpt)[0-9¹²³]) *(?:\..*)?")
_MISLEADING: Final = re.compile(r"\A[ .-]|[ .]\Z|  ")
"""Matches a name that is hidden, looks like an option, or loses characters on Windows or on screen."""


def check_artifact_names(artifacts: Sequence[Subject]) -> None:
    """Check the names of a request's artifacts.

    A container image is not a file, so its name may also be a prefix of its platforms' names. Image names are
    therefore checked one at a time.
    """
    check_names([subject.name for subject in artifacts if not subject.uri])
    for image in (subject for subject in artifacts if subject.uri):
        check_names([image.name])


def check_names(paths: Sequence[str]) -> None:
    """Reject misleading or unportable paths, and paths that collide on a case-insensitive file system."""
    for path in paths:
        for part in path.split("/"):
            _check_part(part, path)

    folded = [normalize("NFC", path.casefold()) for path in paths]
    # A file must not have the name of a directory in any of the paths.
    taken: set[str] = set()
    for name in folded:
        directories = name.split("/")[:-1]
        taken.update(accumulate(directories, "{}/{}".format))

    for path, name in zip(paths, folded, strict=True):
        require(name not in taken, "request.file_name", cause="duplicate", name=path)
        taken.add(name)


def _check_part(part: str, path: str) -> None:
    for character in part:
        is_assigned = ucd_3_2_0.category(character) != "Cn"
        require(is_assigned, "request.file_name", cause="unicode", name=path, character=character)
        if character in _FORBIDDEN or is_invisible(character):
            raise QuorumsealError("request.file_name", cause="character", name=path, character=character)

    require(not _MISLEADING.search(part), "request.file_name", cause="ends", name=path)

    is_portable = (
        len(part.encode()) <= MAX_FILE_NAME_BYTES
        and normalize("NFC", part) == part
        and not _WINDOWS_DEVICE.fullmatch(part.lower())
    )
    require(is_portable, "request.file_name", cause="not_portable", name=path)
