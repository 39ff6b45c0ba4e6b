# SPDX-License-Identifier: Apache-2.0
"""Files that a registry would accept as an image.

Tools that check only keys cannot tell an approved file from an approved image.  An attacker could push such a
file to a registry, and its layers, which no signer saw, would run.
"""

import hashlib
from json import JSONDecoder
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.system.files import open_plain_file
from quorumseal.terminal.untrusted_text import as_name, shell_quote

MAX_MANIFEST_BYTES: Final = 8 << 20
"""No registry accepts a longer manifest."""
_MANIFEST_FIELDS: Final = frozenset({"layers", "manifests", "fslayers", "config"})
_DIGEST_FIELDS: Final = frozenset({"digest", "blobsum"})
_LENIENT_DECODER: Final = JSONDecoder(object_pairs_hook=tuple, parse_int=str, parse_float=str, strict=False)
"""Returns an object as a tuple of its pairs, so that a name may stand twice."""


def check_is_no_manifest(path: str, sha256: bytes, name: str) -> None:
    """Refuse a file that was hashed, if it could be pushed as an image."""
    with open_plain_file(path) as file:
        if file.seek(0, 2) > MAX_MANIFEST_BYTES:
            return
        file.seek(0)
        data = file.read(MAX_MANIFEST_BYTES)
    if hashlib.sha256(data).digest() != sha256:
        raise UserFacingError(
            "artifact.other", f"{shell_quote(path)} changed while it was read", "Run it again."
        )
    if is_manifest(data):
        reason = f"{as_name(name)} is the manifest of an image, whose layers nobody would have seen"
        raise UserFacingError("artifact.image_manifest", reason, "It cannot be released as a file.")


def is_manifest(data: bytes) -> bool:
    """Whether tools written in Go could read these bytes as a manifest.

    Go ignores case, invalid UTF-8 and bytes after the object, and merges the values of a repeated name.
    """
    text = data.lstrip()
    if not text.startswith(b"{"):
        return False
    try:
        said, _end = _LENIENT_DECODER.raw_decode(text.decode(errors="replace"))
    except RecursionError:  # Go reads deeper than Python
        return True
    except ValueError:
        return False
    parts = [part for name, part in said if name.casefold() in _MANIFEST_FIELDS]
    listed = [each for part in parts for each in (part if isinstance(part, list) else [part])]
    return any(
        isinstance(each, tuple) and any(name.casefold() in _DIGEST_FIELDS for name, _ in each)
        for each in listed
    )
