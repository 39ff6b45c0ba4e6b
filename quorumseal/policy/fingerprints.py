# SPDX-License-Identifier: Apache-2.0
"""Writes and reads the numbers that people compare by voice: key fingerprints and verification codes.

Both are hashes in decimal digits, which have no case, are hard to mishear, and exist in every language. Their
lengths differ because the attacks differ:

* To pass off a key as someone else's, an attacker must match a fingerprint that its owner has already fixed.
  That is a second preimage, so 160 bits make it harder than breaking the key, which has 128 bits of security.
* A malicious coordinator drafts both of the policies or logs that it wants two people to confuse. That is a
  collision, which takes only half as many bits of work, so a verification code keeps all 256 bits.
"""

import re
from base64 import b64decode
from hashlib import sha256
from typing import Final

from quorumseal.kernel.signers import Key, load_key

_FINGERPRINT_BYTES: Final = 20
_CODE_LABEL: Final = b"quorumseal-verification-code/v2\n"
"""Change this label if earlier versions would silently ignore a stop, so that they cannot join (ADR 64)."""


def _digit_groups(data: bytes) -> list[str]:
    """Write each pair of bytes as a big-endian number with five decimal digits."""
    return [f"{int.from_bytes(data[start : start + 2]):05}" for start in range(0, len(data), 2)]


def verification_code_groups(digest: bytes) -> list[str]:
    """Return the groups of digits in the verification code for a policy's digest or a log's root hash."""
    return _digit_groups(sha256(_CODE_LABEL + digest).digest())


def without_separators(text: str) -> str:
    """Remove the spaces, line breaks, and hyphens with which a person may have typed or pasted a number."""
    return re.sub(r"[\s-]", "", text)


def fingerprint(key: Key) -> str:
    """Return a key's fingerprint (which covers its second key), or the key's ID if it cannot be loaded."""
    loaded = load_key(key)
    return key.id if loaded is None else read_fingerprint(loaded.fingerprint)


def joint_fingerprint(signing_key: Key, agent_key: Key) -> str:
    """Return one fingerprint for a signing key and an agent key together."""
    text = f"Quorumseal joint fingerprint: {fingerprint(signing_key)} {fingerprint(agent_key)}"
    return "-".join(_digit_groups(sha256(text.encode()).digest()[:_FINGERPRINT_BYTES]))


def read_fingerprint(text: str) -> str:
    """Return a fingerprint in its displayed form. Any other text, such as a name, is returned unchanged.

    The fingerprint can have any spaces and hyphens, or be in the form that ``ssh-add -l`` prints.
    """
    bare = without_separators(text)
    if ssh_form := re.fullmatch(r"(?i:SHA256):([A-Za-z0-9+/]{43})", bare):
        digest = b64decode(f"{ssh_form[1]}=")
        return "-".join(_digit_groups(digest[:_FINGERPRINT_BYTES]))

    if re.fullmatch("[0-9]{50}", bare):
        return "-".join(re.findall(".{5}", bare))
    return text
