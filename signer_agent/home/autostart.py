# SPDX-License-Identifier: Apache-2.0
"""Starts ``agent run`` at login, using systemd on Linux, launchd on macOS, or the registry on Windows."""

import hashlib
import os
import plistlib
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.system.files import on_os_error, replace_file
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.home.home import AgentHome

_MAX_PROGRAM_SECONDS: Final = 20
_RESTART_SECONDS: Final = 30


def can_start_at_login() -> bool:
    """Return whether this user has a service manager. There is often none in a container or after ``su``."""
    if sys.platform == "win32":
        return True
    if _is_macos():
        return _succeeds("launchctl", "print", f"gui/{os.getuid()}")
    return _succeeds("systemctl", "--user", "show-environment")


def start_at_login(home: AgentHome) -> Path:
    """Start the agent now and at each login, and return the path of the file or value that does so."""
    name = f"quorumseal-agent-{hashlib.sha256(os.fsencode(home.directory)).hexdigest()[:8]}"
    # -P prevents Python from importing a module in the working directory instead of Quorumseal's own module.
    program = [sys.executable, "-P", "-m", "quorumseal", "agent", "run", "--home", str(home.directory)]
    if sys.platform == "win32":
        from quorumseal.platforms.windows_login import start_now_and_at_login

        try:
            return Path(start_now_and_at_login(name, program[1:]))
        except OSError as error:
            raise _cannot_start(home, f"of an error: {error.strerror}") from None
    if _is_macos():
        file, domain = Path.home() / "Library" / "LaunchAgents" / f"{name}.plist", f"gui/{os.getuid()}"
        _write(file, write_plist(name, program, home.log_file))
        _succeeds("launchctl", "bootout", f"{domain}/{name}")  # This fails harmlessly if it was not running.
        steps: list[tuple[str, ...]] = [("launchctl", "bootstrap", domain, str(file))]
    else:
        settings = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
        file = settings / "systemd" / "user" / f"{name}.service"
        _write(file, write_unit(program))
        verbs = ["daemon-reload"], ["enable", file.name], ["restart", file.name]
        steps = [("systemctl", "--user", *verb) for verb in verbs]
    for step in steps:
        if not _succeeds(*step):
            raise _cannot_start(home, f"{' '.join(map(shell_quote, step))} failed")
    return file


def _cannot_start(home: AgentHome, cause: str) -> UserFacingError:
    reason, command = f"Cannot start your agent at login because {cause}", home.command("agent run")
    return UserFacingError("agent.login", reason, "To start your agent manually:", command=command)


def write_unit(program: Sequence[str]) -> bytes:
    """Return a systemd unit file that runs the given command line."""
    return f"""\
[Unit]
Description=Quorumseal agent: reads and cosigns the log

[Service]
ExecStart={" ".join(map(_quote_for_systemd, program))}
Restart=on-failure
RestartSec={_RESTART_SECONDS}
NoNewPrivileges=yes

[Install]
WantedBy=default.target
""".encode()


def write_plist(label: str, program: Sequence[str], log_file: Path) -> bytes:
    """Return a launchd property list that runs the given command line."""
    return plistlib.dumps(
        {
            "Label": label,
            "ProgramArguments": list(program),
            "RunAtLoad": True,
            "KeepAlive": {"SuccessfulExit": False},
            "ThrottleInterval": _RESTART_SECONDS,
            "StandardOutPath": str(log_file),
            "StandardErrorPath": str(log_file),
        }
    )


def _quote_for_systemd(argument: str) -> str:
    """Quote a command-line argument for a systemd unit file.

    systemd expands ``%`` and ``$`` even inside quotes, so both are doubled (see systemd.syntax(7) and
    systemd.service(5)).
    """
    data = os.fsencode(argument).replace(b"%", b"%%").replace(b"$", b"$$")
    escaped = (chr(byte) if 0x20 <= byte < 0x7F and byte not in b'"\\' else f"\\x{byte:02x}" for byte in data)
    return f'"{"".join(escaped)}"'


def _write(file: Path, data: bytes) -> None:
    problem = f"Cannot create the directory {shell_quote(str(file.parent))}"
    with on_os_error(problem, "Check the parent directory's permissions.", code="agent.login"):
        file.parent.mkdir(parents=True, exist_ok=True)
    replace_file(str(file), data)


def _is_macos() -> bool:
    return sys.platform == "darwin"


def _succeeds(*arguments: str) -> bool:
    try:
        done = subprocess.run(  # noqa: S603 - this module builds the arguments, and no shell is used
            arguments, stdin=subprocess.DEVNULL, capture_output=True, timeout=_MAX_PROGRAM_SECONDS
        )
    except (OSError, subprocess.TimeoutExpired):
        return False
    return done.returncode == 0
