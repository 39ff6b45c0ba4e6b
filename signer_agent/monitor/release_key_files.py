# SPDX-License-Identifier: Apache-2.0
"""Verifies one of the release key's published files, for the monitor.

Only the raw signatures are taken from an untrusted file. The file is then rebuilt from the release, and must
be identical. An attacker therefore cannot append content to a valid file, such as a second OpenPGP key.
"""

import re
from base64 import b64decode
from contextlib import suppress
from itertools import product
from typing import Final

from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature

from quorumseal.errors import require
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.documents import Subject
from quorumseal.kernel.policy import Policy
from quorumseal.release_key.platform_statement import open_statement
from quorumseal.release_key.signatures import rebuild_file
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.verification.bundle_discovery import COPIES_SUFFIX

FILE_NAMES: Final = (
    r"SHA256SUMS(\.(sig|ssh\.sig|asc))?|release-key\.(pem|ssh|asc)"
    r"|vsa\.intoto\.jsonl|(images|files\.sigstore)\.json"
)
_MAX_SIGNATURES: Final = 256


def open_release_key_file(
    name: str, data: bytes, organisation: str, ceremony: Ceremony, newest: Policy
) -> tuple[Subject, ...]:
    """Verify a file for an approved release, and return the platform-signed files that it reports, if any."""
    request = ceremony.request
    if name == f"{request.product}@{request.version}{COPIES_SUFFIX}":
        require(data.count(b'"sig":') == 1, "release.other")  # A second signature could contain anything.
        return open_statement(data, request, newest)[1]
    key, signatures = find_release_key(newest, request.product), _guess_signatures(name, data)
    require(
        bool(key and rebuild_file(name, organisation, ceremony, key, signatures) == data), "release.other"
    )
    return ()


def _guess_signatures(name: str, data: bytes) -> list[bytes]:
    """Return byte strings that include the file's raw signatures. A wrong guess merely fails to verify."""
    found = [data]
    with suppress(ValueError):
        found += map(b64decode, re.findall(rb'"sig(?:nature)?\\?": ?\\?"([^"\\]+)', data)[:_MAX_SIGNATURES])
        binary = b64decode(b"".join(re.findall(rb"(?m)^[A-Za-z0-9+/]+=*$", data)))
        # Both armored formats end with two numbers. OpenPGP prefixes each with its length in bits, in two
        # bytes, and OpenSSH with its length in bytes, in four. OpenSSH's Ed25519 signature is not split.
        prefix = 2 if name.endswith(".asc") else 4
        found.append(binary[-64:])
        for r_size, s_size in product(range(28, 34), repeat=2):
            r, s = binary[: -s_size - prefix][-r_size:], binary[-s_size:]
            found += [
                r.rjust(32, b"\0") + s.rjust(32, b"\0"),
                encode_dss_signature(*map(int.from_bytes, (r, s))),
            ]
    return found
