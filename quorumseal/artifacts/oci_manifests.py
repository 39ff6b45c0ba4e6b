# SPDX-License-Identifier: Apache-2.0
"""Detects files that a container registry would accept as an image manifest.

Tools that check only signatures cannot distinguish an approved file from an approved image, because both are
identified by a SHA-256 digest. An attacker could get a manifest approved as an ordinary file and then push it
to a registry. Users would then run image layers that no signer has reviewed.
"""

import hashlib
from json import JSONDecoder
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.system.files import open_regular_file
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote

MAX_MANIFEST_BYTES: Final = 8 << 20
"""Registries do not accept manifests larger than this, so larger files need no check."""
_MANIFEST_FIELDS: Final = frozenset({"layers", "manifests", "fslayers", "config"})
_DIGEST_FIELDS: Final = frozenset({"digest", "blobsum"})
_LENIENT_DECODER: Final = JSONDecoder(object_pairs_hook=tuple, parse_int=str, parse_float=str, strict=False)
"""Decodes a JSON object as a tuple of (name, value) pairs, so that duplicate names are preserved."""


def check_not_manifest(path: str, sha256: bytes, name: str) -> None:
    """Raise ``UserFacingError`` if a file could be pushed to a registry as an image manifest.

    Args:
        path: The location of the file.
        sha256: The hash that was computed earlier. It ensures that this check reads the same content.
        name: The artifact name to show in the error.
    """
    with open_regular_file(path) as file:
        if file.seek(0, 2) > MAX_MANIFEST_BYTES:
            return
        file.seek(0)
        data = file.read(MAX_MANIFEST_BYTES)
    if hashlib.sha256(data).digest() != sha256:
        reason = f"{shell_quote(path)} changed while it was being read"
        raise UserFacingError("artifact.other", reason, "Run the command again.")
    if is_manifest(data):
        reason = (
            f"{quote_untrusted_name(name)} is the manifest of an image, whose layers would not be reviewed"
        )
        raise UserFacingError("artifact.image_manifest", reason, "A manifest cannot be released as a file.")


def is_manifest(data: bytes) -> bool:
    """Return whether container tools written in Go could read these bytes as an image manifest.

    Go's JSON decoder ignores the case of field names, invalid UTF-8, and data after the object. It also
    merges the values of duplicate fields. This function must be at least as lenient.
    """
    text = data.lstrip()
    if not text.startswith(b"{"):
        return False
    try:
        pairs, _end = _LENIENT_DECODER.raw_decode(text.decode(errors="replace"))
    except RecursionError:  # Go accepts deeper nesting than Python, so assume the worst.
        return True
    except ValueError:
        return False
    parts = [part for name, part in pairs if name.casefold() in _MANIFEST_FIELDS]
    items = [item for part in parts for item in (part if isinstance(part, list) else [part])]
    return any(
        isinstance(item, tuple) and any(name.casefold() in _DIGEST_FIELDS for name, _ in item)
        for item in items
    )
