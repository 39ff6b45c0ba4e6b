# SPDX-License-Identifier: Apache-2.0
"""Creates private files, checks that files are private, renames files, and recognizes links.

Unix has permission bits. Windows ignores them and has access control lists (ACLs) instead. On both, a secret
file is private from the moment it is created. If it were restricted afterward, another user could open it in
between, and read the secret through that handle later.
"""

import os
import stat
import sys

if sys.platform == "win32":
    import msvcrt
    import time
    from contextlib import suppress

    from quorumseal.platforms import windows_security as security
    from quorumseal.platforms.windows_acl import find_fix

_NAME_SURROGATE = 1 << 29
"""The bit in a Windows reparse tag that marks a link, as opposed to a placeholder such as OneDrive's."""
_RETRY_SECONDS = (0.01, 0.05, 0.2, 0.5, 1)


def create_private_file(path: str, flags: int) -> int:
    """Create a file that only its owner can access. This is an ``opener`` for ``open(path, "xb")``."""
    if sys.platform == "win32":
        return security.create_file(path)
    return os.open(path, flags, 0o600)


def create_private_directory(path: str) -> None:
    """Create a directory that only its owner can access. Raises ``FileExistsError`` if the path exists."""
    if sys.platform == "win32":
        security.create_directory(path)
    else:
        os.mkdir(path, 0o700)


def find_file_fix(descriptor: int, quoted_path: str) -> str | None:
    """If other users have any access to an open file, return a command that restricts it."""
    if sys.platform == "win32":
        access = security.access_of_handle(msvcrt.get_osfhandle(descriptor))
        return find_fix(access, security.current_user(), quoted_path, is_directory=False)

    is_exposed = os.fstat(descriptor).st_mode & 0o077
    return f"chmod 600 {quoted_path}" if is_exposed else None


def find_directory_fix(path: str, quoted_path: str) -> str | None:
    """If a directory exposes its files to other users, return a command that restricts it.

    On Unix, that takes write access. On Windows, any access counts, because new files inherit it.
    """
    if sys.platform == "win32":
        access = security.access_of_path(path)
        return find_fix(access, security.current_user(), quoted_path, is_directory=True)

    others_can_write = os.stat(path).st_mode & (stat.S_IWGRP | stat.S_IWOTH)
    return f"chmod 700 {quoted_path}" if others_can_write else None


def install_replacing(draft: str, path: str) -> None:
    """Rename a file atomically, and replace ``path`` if it exists.

    Windows refuses while another process, such as a virus scanner, has either file open, so it is retried.
    """
    if sys.platform == "win32":
        for seconds in _RETRY_SECONDS:
            with suppress(PermissionError):
                return os.replace(draft, path)
            time.sleep(seconds)
    return os.replace(draft, path)


def install_new(draft: str, path: str) -> None:
    """Give a file the name ``path`` atomically, unless that exists. The caller removes the draft."""
    if sys.platform == "win32":
        os.rename(draft, path)
    else:
        os.link(draft, path)  # On Unix, a rename would overwrite.


def is_link(path: str) -> bool:
    """Whether a path is a symbolic link or a Windows junction, which any user can create for a directory."""
    if sys.platform == "win32":
        return os.path.lexists(path) and bool(os.lstat(path).st_reparse_tag & _NAME_SURROGATE)
    return os.path.islink(path)


def find_foreign_part(path: str, *, is_directory: bool = False, links_left: int = 40) -> str | None:
    """If this process runs as root, return a part of an absolute path that another user can change.

    The parts are the path itself, its parent directories, and the parts of each symbolic link's target. A
    directory can be inside a sticky directory such as ``/tmp``. A file cannot, because other users could put
    files next to it.
    """
    parent, name = os.path.split(path)
    if sys.platform == "win32" or os.geteuid() != 0 or parent == path:
        return None

    if foreign_part := find_foreign_part(parent, is_directory=True, links_left=links_left):
        return foreign_part
    if not os.path.exists(parent):  # Only root can create the parent, but ".." would lead out of it again.
        return path if name == ".." else None
    return _find_foreign_entry(path, is_directory=is_directory, links_left=links_left)


def _find_foreign_entry(path: str, *, is_directory: bool, links_left: int) -> str | None:
    """Return what lets another user change the last part of a path, given that its parent belongs to root."""
    parent = os.path.dirname(path)
    parent_mode = os.stat(parent).st_mode
    is_shared = parent_mode & (
        stat.S_IWGRP | stat.S_IWOTH
    )  # An ACL entry on Linux also sets the group's bit.
    try:
        status = os.lstat(path)  # A second look could find another file, so this one decides everything.
    except FileNotFoundError, NotADirectoryError:
        return parent if is_shared else None
    except OSError:  # Even root cannot look into another user's FUSE mount.
        return path

    is_protected_by_sticky_bit = parent_mode & stat.S_ISVTX and is_directory and stat.S_ISDIR(status.st_mode)
    if is_shared and not is_protected_by_sticky_bit:
        return parent
    # In a user namespace, the system's own directories have an owner that is not mapped to root.
    if status.st_uid not in (0, os.stat("/").st_uid):
        return path

    if stat.S_ISLNK(status.st_mode) and links_left:
        target = os.path.join(parent, os.readlink(path))
        return find_foreign_part(target, is_directory=is_directory, links_left=links_left - 1)
    return None
