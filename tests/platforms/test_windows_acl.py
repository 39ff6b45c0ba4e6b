# SPDX-License-Identifier: Apache-2.0
"""Tests which Windows ACLs count as private, with descriptors that are built as [MS-DTYP] specifies."""

import struct

import pytest

from quorumseal.platforms.windows_acl import find_fix, read_access, read_sid

BOB = "S-1-5-21-1-2-4000000000-1001"
EVE = "S-1-5-21-1-2-4000000000-1002"
SYSTEM = "S-1-5-18"
ADMINISTRATORS = "S-1-5-32-544"
USERS = "S-1-5-32-545"
EVERYONE = "S-1-1-0"
ALLOW = 0
DENY = 1
ALLOW_OBJECT = 5
ALLOW_IF = 9


def sid(text: str) -> bytes:
    revision, authority, *rest = map(int, text.split("-")[1:])
    return bytes([revision, len(rest)]) + authority.to_bytes(6) + struct.pack(f"<{len(rest)}I", *rest)


def fix_for(owner: str, entries: list[tuple[int, str]] | None, *, is_directory: bool = False) -> str | None:
    body = b"".join(
        struct.pack("<BBHI", kind, 0, 8 + len(sid(who)), 1) + sid(who) for kind, who in entries or ()
    )
    acl = struct.pack("<BxHH2x", 2, 8 + len(body), len(entries or ())) + body
    header = struct.pack("<BxH4I", 1, 0x8004, 20, 0, 0, 0 if entries is None else 20 + len(sid(owner)))
    return find_fix(read_access(header + sid(owner) + acl), BOB, "key", is_directory=is_directory)


def test_the_sid_of_the_administrators_group_is_read() -> None:
    assert read_sid(bytes.fromhex("01020000000000052000000020020000ffff")) == ADMINISTRATORS


@pytest.mark.parametrize("owner", [BOB, SYSTEM, ADMINISTRATORS])
def test_the_default_acl_of_a_user_profile_is_private(owner: str) -> None:
    assert fix_for(owner, [(ALLOW, SYSTEM), (ALLOW, ADMINISTRATORS), (ALLOW, BOB), (DENY, EVE)]) is None


@pytest.mark.parametrize(
    ("entries", "removed"),
    [
        ([(ALLOW, BOB), (ALLOW, USERS), (ALLOW, EVE)], f"*{EVE} *{USERS}"),
        ([(DENY, EVE), (ALLOW, EVE)], f"*{EVE}"),
        ([(ALLOW_IF, EVE)], f"*{EVE}"),
        ([(ALLOW_OBJECT, BOB)], f"*{EVERYONE}"),
        (None, f"*{EVERYONE}"),
    ],
)
def test_the_suggested_icacls_command_removes_every_other_account(
    entries: list[tuple[int, str]] | None, removed: str
) -> None:
    assert fix_for(BOB, entries) == f'icacls key /inheritance:r /remove:g {removed} /grant:r "*{BOB}:F"'


def test_the_files_of_a_fixed_directory_inherit_the_users_access() -> None:
    assert str(fix_for(BOB, [(ALLOW, USERS)], is_directory=True)).endswith(f'"*{BOB}:(OI)(CI)F"')


def test_a_file_that_another_user_owns_is_not_private() -> None:
    assert fix_for(EVE, [(ALLOW, BOB)]) == f"icacls key /setowner *{BOB}"
