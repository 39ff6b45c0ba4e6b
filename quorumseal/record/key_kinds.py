# SPDX-License-Identifier: Apache-2.0
"""Names the kind of key behind an approval, which suggests whether a person was present.

A signature by a security key is valid only if it states that the key was touched, and a signature by a
passkey only if it also states that the device was unlocked. Any program with access to a software key, such
as a script or an AI agent, can sign without a person.

``verify``, the release record, and the audit all use this module, so they describe a key in the same words.
"""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.signers import Key

KEY_KIND_LIMITS: Final = (
    "The policy states which kind of key each approver has. Quorumseal cannot check whether a key is kept in"
    " hardware, or whether its owner read the request."
)
_DESCRIPTIONS: Final = {
    "software-key": "software key",
    "security-key": "security key, touched",
    "passkey": "passkey, unlocked",
}


class KeyKind(Frozen):
    """The kind of a signing key, according to the policy that lists the key."""

    type: str
    """One of ``software-key``, ``security-key``, and ``passkey``."""
    is_hybrid: bool
    """Whether the key also signs with ML-DSA-44."""

    @classmethod
    def of(cls, key: Key) -> KeyKind:
        """Return the kind of a key that has made a valid signature, and whose scheme is therefore known."""
        if key.is_passkey:
            key_type = "passkey"
        elif key.application:
            key_type = "security-key"
        else:
            key_type = "software-key"
        return cls(type=key_type, is_hybrid=key.is_hybrid)

    @property
    def text(self) -> str:
        """A phrase such as ``post-quantum security key, touched``."""
        return ("post-quantum " if self.is_hybrid else "") + _DESCRIPTIONS[self.type]


def group_by_key_kind(signers: Iterable[tuple[str, KeyKind]]) -> list[tuple[str, str]]:
    """Return the description of each kind of key, with the names of the signers who used that kind."""
    names: dict[str, set[str]] = defaultdict(set)
    for name, kind in signers:
        names[kind.text].add(name)
    return [(text, ", ".join(sorted(names[text]))) for text in sorted(names)]
