# SPDX-License-Identifier: Apache-2.0
"""Records whether the running publisher can write to its targets' directories, for ``quorumseal doctor``.

``doctor`` cannot test that itself. It may run as another user, and it runs outside the sandbox of the
publisher's systemd unit, which makes most of the file system read-only.
"""

import json
import os
import threading
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.system.files import replace_file
from quorumseal.system.services import reporting
from signer_agent.context import AgentContext
from signer_agent.home.home import AgentHome, TargetCommands

_FILE: Final = "write-access.json"
_INTERVAL_SECONDS: Final = 2.0


def find_directory(commands: TargetCommands) -> Path | None:
    """Return the directory to which a target's command writes, if the command ships with Quorumseal."""
    match commands.command:
        case (program, "directory" | "signed", directory, *_) if Path(program).name == "quorumseal-target":
            return Path(directory)
    return None


def needs_signing_host(commands: TargetCommands) -> bool:
    """Return whether a target's command has the files signed for their platform before it delivers them."""
    program, *arguments = commands.command
    return Path(program).name == "quorumseal-target" and arguments[:1] == ["signed"]


def serve(context: AgentContext, stop: threading.Event) -> None:
    """Keep the record current. This needs its own thread, because a network file system can hang."""
    while not stop.is_set():
        with reporting(context, "the check of the targets' directories"):
            record_write_access(context.home)
        stop.wait(_INTERVAL_SECONDS)


def record_write_access(home: AgentHome) -> None:
    """Test each target's directory and its subdirectories, one of which belongs to each product."""
    try:
        targets = home.read_settings().publish.values()
    except QuorumsealError:  # The agent reports invalid settings itself.
        return

    access = {}
    for commands in targets:
        directory = find_directory(commands)
        if directory is None:
            continue
        access[str(directory)] = _is_writable(directory)
        with suppress(OSError):
            access |= {str(path): _is_writable(path) for path in directory.iterdir()}

    if access != read_write_access(home):
        replace_file(str(home.directory / _FILE), json.dumps(access).encode())


def read_write_access(home: AgentHome) -> dict[str, bool]:
    """Return whether the publisher could write to each directory that it tested most recently."""
    with suppress(OSError, ValueError, TypeError):
        return dict(json.loads((home.directory / _FILE).read_bytes()))
    return {}


def _is_writable(directory: Path) -> bool:
    return os.path.isdir(directory) and os.access(directory, os.W_OK | os.X_OK)  # noqa: PTH112
