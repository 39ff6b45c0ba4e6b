# SPDX-License-Identifier: Apache-2.0
"""Connects to a Windows named pipe, which is how OpenSSH's agent listens there.

All users of a computer share one namespace for pipes, so another user can create the agent's pipe while the
agent is not running (pipe squatting). That user could offer their own key to ``join``, or impersonate whoever
connects. The client therefore checks the owner of the pipe before it sends anything, and lets the server
identify the client but not act as the client.
"""

import sys
from typing import Final

from quorumseal.errors import UserFacingError

_IDENTIFICATION_ONLY: Final = 0x100000 | 0x10000
"""The flags SECURITY_SQOS_PRESENT and SECURITY_IDENTIFICATION."""

if sys.platform == "win32":
    import _winapi

    from quorumseal.platforms.windows_security import access_of_handle, current_user

    class NamedPipe:
        """A connection with the methods of a socket. Each operation fails after ``seconds``."""

        def __init__(self, name: str, seconds: float) -> None:
            self._milliseconds = int(seconds * 1000)
            _winapi.WaitNamedPipe(name, self._milliseconds)  # The server may be busy with another client.
            access = _winapi.GENERIC_READ | _winapi.GENERIC_WRITE
            flags = _winapi.FILE_FLAG_OVERLAPPED | _IDENTIFICATION_ONLY
            self._handle = _winapi.CreateFile(name, access, 0, 0, _winapi.OPEN_EXISTING, flags, 0)

            if access_of_handle(self._handle).has_foreign_owner(current_user()):
                self.close()
                reason = "Another user of this computer owns the named pipe of your ssh-agent"
                next_step = (
                    "Do not run ssh-add, which would send your key to that user. Tell your administrator."
                )
                raise UserFacingError("key.ssh_agent", reason, next_step)

        def sendall(self, data: bytes) -> None:
            operation, _ = _winapi.WriteFile(self._handle, data, overlapped=True)
            self._finish(operation)

        def recv(self, size: int) -> bytes:
            operation, _ = _winapi.ReadFile(self._handle, size, overlapped=True)
            self._finish(operation)
            return operation.getbuffer() or b""

        def close(self) -> None:
            _winapi.CloseHandle(self._handle)

        def _finish(self, operation: _winapi.Overlapped) -> None:
            try:
                # Unlike the other functions that wait, this one can be interrupted with Ctrl+C.
                if _winapi.WaitForMultipleObjects([operation.event], False, self._milliseconds):
                    raise TimeoutError("timed out")
            finally:
                operation.cancel()
                operation.GetOverlappedResult(True)
