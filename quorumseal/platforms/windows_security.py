# SPDX-License-Identifier: Apache-2.0
"""Calls the Windows functions that read an object's ACL, and that create an object with a private ACL.

The calls use ``ctypes``, because ``pywin32`` would add a large native dependency to the process that holds
the signing key.
"""

import ctypes
import os
import sys
from collections.abc import Callable
from ctypes.wintypes import BOOL, DWORD, HANDLE, LPVOID
from functools import cache, partial
from typing import Final

from quorumseal.platforms.windows_acl import SYSTEM, Access, read_access, read_sid

_OWNER_AND_ACL: Final = 1 | 4
_MAX_DESCRIPTOR_BYTES: Final = 1 << 17
_CURRENT_PROCESS_TOKEN = HANDLE(-4)
_TOKEN_USER = 1
_GENERIC_WRITE = DWORD(1 << 30)
_CREATE_NEW = 1
_INVALID_HANDLE = HANDLE(-1).value


class _SecurityAttributes(ctypes.Structure):
    _fields_ = (("size", DWORD), ("descriptor", LPVOID), ("is_inheritable", BOOL))


if sys.platform == "win32":
    import msvcrt

    _kernel: Final = ctypes.WinDLL("kernel32", use_last_error=True)
    _security: Final = ctypes.WinDLL("advapi32", use_last_error=True)
    _kernel.CreateFileW.restype = HANDLE

    @cache
    def current_user() -> str:
        """Return the SID of the user who runs this process."""
        token = _query(partial(_security.GetTokenInformation, _CURRENT_PROCESS_TOKEN, _TOKEN_USER))
        return read_sid(token[2 * ctypes.sizeof(LPVOID) :])  # The SID follows a pointer to it and its flags.

    def access_of_handle(handle: int) -> Access:
        """Return who has access to an open file or pipe."""
        return read_access(_query(partial(_security.GetKernelObjectSecurity, HANDLE(handle), _OWNER_AND_ACL)))

    def access_of_path(path: str) -> Access:
        """Return who has access to a file or directory."""
        return read_access(_query(partial(_security.GetFileSecurityW, path, _OWNER_AND_ACL)))

    def create_file(path: str) -> int:
        """Create a private file that must not exist yet, and return a descriptor for writing to it."""
        attributes = ctypes.byref(_private(""))
        handle = _kernel.CreateFileW(path, _GENERIC_WRITE, 0, attributes, _CREATE_NEW, 0, None)
        _check(handle != _INVALID_HANDLE)
        return msvcrt.open_osfhandle(handle, os.O_WRONLY | os.O_NOINHERIT)

    def create_directory(path: str) -> None:
        """Create a private directory, whose files and subdirectories inherit its ACL."""
        _check(_kernel.CreateDirectoryW(path, ctypes.byref(_private("OICI"))))

    @cache
    def _private(inheritance: str) -> _SecurityAttributes:
        """Allow only this user and the system. The flag P blocks the entries of the parent directory."""
        entries = "".join(f"(A;{inheritance};FA;;;{account})" for account in (current_user(), SYSTEM))
        convert = _security.ConvertStringSecurityDescriptorToSecurityDescriptorW
        descriptor = LPVOID()
        _check(convert(f"O:{current_user()}D:P{entries}", 1, ctypes.byref(descriptor), None))
        return _SecurityAttributes(ctypes.sizeof(_SecurityAttributes), descriptor, False)

    def _query(function: Callable[..., int]) -> bytes:
        """Call a function whose last arguments are a buffer, its size, and a place for the needed size."""
        buffer = ctypes.create_string_buffer(_MAX_DESCRIPTOR_BYTES)
        _check(function(buffer, len(buffer), ctypes.byref(DWORD())))
        return buffer.raw

    def _check(has_succeeded: int) -> None:
        if not has_succeeded:
            raise ctypes.WinError(ctypes.get_last_error())
