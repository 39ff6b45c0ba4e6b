# SPDX-License-Identifier: Apache-2.0
"""Interprets Windows security descriptors, which say who owns an object and who may access it.

The format is the self-relative ``SECURITY_DESCRIPTOR`` of [MS-DTYP], section 2.4.6. An account is identified
by its security identifier (SID). This module only parses bytes, so it can be tested on any operating system.

As in OpenSSH for Windows, a file is private if only its user, the system, and the Administrators group have
access, and one of them owns it. Entries that deny access are ignored, so the check can only be too strict.
"""

import struct
from typing import Final

from quorumseal.frozen import Frozen

EVERYONE: Final = "S-1-1-0"
SYSTEM: Final = "S-1-5-18"
_PRIVILEGED: Final = frozenset({SYSTEM, "S-1-5-32-544"})
"""The system and the Administrators group. Like root on Unix, they can take over any file anyway."""
_OWNER_ALIASES: Final = frozenset({"S-1-3-0", "S-1-3-4"})
"""CREATOR OWNER and OWNER RIGHTS, which grant access only to an object's owner."""
_DENYING_TYPES: Final = (1, 6, 10, 12)
_SIMPLE_ALLOWING_TYPES: Final = (0, 9)


class Access(Frozen):
    """The owner of an object, and the accounts to which its access control list (ACL) allows anything."""

    owner: str
    allowed: frozenset[str]

    def has_foreign_owner(self, user: str) -> bool:
        """Whether another unprivileged account owns the object. An owner can always rewrite the ACL."""
        return self.owner not in {user, *_PRIVILEGED}

    def other_accounts(self, user: str) -> list[str]:
        """Return the unprivileged accounts, other than ``user``, that the ACL allows anything."""
        return sorted(self.allowed - {user} - _PRIVILEGED - _OWNER_ALIASES)


def read_access(descriptor: bytes) -> Access:
    """Parse a security descriptor, and assume the worst about anything that is missing or unusual.

    Entries that deny access are ignored, because their effect depends on their order and on group membership.
    """
    owner_offset, acl_offset = struct.unpack_from("<4xI8xI", descriptor)
    owner = read_sid(descriptor[owner_offset:]) if owner_offset else EVERYONE
    if not acl_offset:  # An object without an ACL, such as a file on a FAT drive, is open to everyone.
        return Access(owner=owner, allowed=frozenset({EVERYONE}))

    (count,) = struct.unpack_from("<4xH", descriptor, acl_offset)
    entries = descriptor[acl_offset + 8 :]
    allowed = set()
    for _ in range(count):
        kind, size = struct.unpack_from("<BxH", entries)
        if kind in _SIMPLE_ALLOWING_TYPES:
            allowed.add(read_sid(entries[8:]))
        elif kind not in _DENYING_TYPES:
            allowed.add(EVERYONE)
        entries = entries[size:]
    return Access(owner=owner, allowed=frozenset(allowed))


def read_sid(data: bytes) -> str:
    """Return the text form of the binary SID at the start of ``data``."""
    revision = data[0]
    count = data[1]
    authority = int.from_bytes(data[2:8])
    subauthorities = struct.unpack_from(f"<{count}I", data, 8)
    return "S-" + "-".join(map(str, (revision, authority, *subauthorities)))


def find_fix(access: Access, user: str, quoted_path: str, *, is_directory: bool) -> str | None:
    """Return the next ``icacls`` command that makes an object private, or None if it is private.

    The command names accounts by SID, because names such as "Everyone" depend on the language of Windows.
    """
    if access.has_foreign_owner(user):
        return f"icacls {quoted_path} /setowner *{user}"

    others = " ".join(f"*{account}" for account in access.other_accounts(user))
    if not others:
        return None
    rights = "(OI)(CI)F" if is_directory else "F"  # A directory's files inherit the entry.
    return f'icacls {quoted_path} /inheritance:r /remove:g {others} /grant:r "*{user}:{rights}"'
