# SPDX-License-Identifier: Apache-2.0
"""Listens on the named pipe of OpenSSH's agent, and relays messages in hexadecimal over the standard streams.

If the argument is not empty, it is the SID of the pipe's owner. Wine lets a process name any owner.
"""

import ctypes
import struct
import sys
from contextlib import suppress

if sys.platform == "win32":
    import _winapi

    descriptor = ctypes.c_void_p()
    ctypes.windll.advapi32.ConvertStringSecurityDescriptorToSecurityDescriptorW(
        f"O:{sys.argv[1] or 'SY'}D:(A;;GA;;;WD)", 1, ctypes.byref(descriptor), None
    )
    attributes = ctypes.create_string_buffer(struct.pack("IPi4x", 24, descriptor.value, 0))

    def listen() -> int:
        name = r"\\.\pipe\openssh-ssh-agent"
        duplex = _winapi.PIPE_ACCESS_DUPLEX
        return _winapi.CreateNamedPipe(name, duplex, 0, 255, 4096, 4096, 0, ctypes.addressof(attributes))

    pipe = listen()
    print("listening", flush=True)
    while True:
        with suppress(OSError):  # The client may have connected already.
            _winapi.ConnectNamedPipe(pipe)
        connected = pipe
        pipe = listen()
        with suppress(OSError):
            while True:
                print(_winapi.ReadFile(connected, 1 << 16)[0].hex(), flush=True)
                _winapi.WriteFile(connected, bytes.fromhex(input()))
        _winapi.CloseHandle(connected)
