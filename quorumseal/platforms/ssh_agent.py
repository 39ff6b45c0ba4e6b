# SPDX-License-Identifier: Apache-2.0
"""Finds the user's ssh-agent, which listens on a Unix socket or, on Windows, on a named pipe."""

import os
import socket
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Protocol


class Connection(Protocol):
    """The methods that a socket and a named pipe have in common."""

    def sendall(self, data: bytes, /) -> None: ...

    def recv(self, size: int, /) -> bytes: ...


@contextmanager
def connect_to_ssh_agent(seconds: float) -> Iterator[Connection]:
    """Yield a connection whose operations fail after ``seconds``.

    Raises:
        UserFacingError: If another user is impersonating the ssh-agent.
    """
    address = os.environ.get("SSH_AUTH_SOCK", "")
    if sys.platform == "win32":
        from quorumseal.platforms.windows_pipe import NamedPipe

        # Any other value is ignored, because Git Bash sets the variable to a socket that only it can use.
        pipe = address.replace("/", "\\")
        is_local_pipe = pipe.startswith("\\\\.\\pipe\\")
        if not is_local_pipe:
            pipe = r"\\.\pipe\openssh-ssh-agent"
        with closing(NamedPipe(pipe, seconds)) as agent:
            yield agent
    else:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as agent:
            agent.settimeout(seconds)
            agent.connect(address)
            yield agent


def with_ssh_agent(command: str) -> str:
    """Prefix a shell command so that it starts an ssh-agent if needed. On Windows, the agent is a service."""
    is_started = bool(os.environ.get("SSH_AUTH_SOCK")) or sys.platform == "win32"
    return command if is_started else f'eval "$(ssh-agent)" && {command}'
