# SPDX-License-Identifier: Apache-2.0
"""Start ``agent run`` at each login: by a user unit of systemd, or by launchd."""

import hashlib
import os
import plistlib
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.system.files import replace_file
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.home.home import AgentHome

_MAX_PROGRAM_SECONDS: Final = 20
_RESTART_SECONDS: Final = 30


def can_start_at_login() -> bool:
    """Whether this user has a manager of services; in a container or by ``su``, there is often none."""
    if _is_macos():
        return _succeeds("launchctl", "print", f"gui/{os.getuid()}")
    return _succeeds("systemctl", "--user", "show-environment")


def start_at_login(home: AgentHome) -> Path:
    """Start the agent of this home now and at each login; return the file that says so."""
    name = f"quorumseal-agent-{hashlib.sha256(os.fsencode(home.directory)).hexdigest()[:8]}"
    # -P: no module of the directory in which it starts may pass for one of ours.
    program = [sys.executable, "-P", "-m", "quorumseal", "agent", "run", "--home", str(home.directory)]
    if _is_macos():
        file, domain = Path.home() / "Library" / "LaunchAgents" / f"{name}.plist", f"gui/{os.getuid()}"
        _write(file, write_plist(name, program, home.directory / "agent.log"))
        _succeeds("launchctl", "bootout", f"{domain}/{name}")  # it fails if none was running
        steps: list[tuple[str, ...]] = [("launchctl", "bootstrap", domain, str(file))]
    else:
        settings = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config")
        file = settings / "systemd" / "user" / f"{name}.service"
        _write(file, write_unit(program))
        verbs = ["daemon-reload"], ["enable", file.name], ["restart", file.name]
        steps = [("systemctl", "--user", *verb) for verb in verbs]
    for step in steps:
        if not _succeeds(*step):
            reason = f"Your agent does not start at login: {' '.join(map(shell_quote, step))} failed"
            raise UserFacingError(
                "agent.login", reason, "Start it yourself:", command=home.command("agent run")
            )
    return file


def write_unit(program: Sequence[str]) -> bytes:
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


def _quote_for_systemd(word: str) -> str:
    """Within quotes, systemd still expands ``%`` and ``$`` (systemd.syntax, systemd.service)."""
    data = os.fsencode(word).replace(b"%", b"%%").replace(b"$", b"$$")
    spelt = (chr(byte) if 0x20 <= byte < 0x7F and byte not in b'"\\' else f"\\x{byte:02x}" for byte in data)
    return f'"{"".join(spelt)}"'


def _write(file: Path, data: bytes) -> None:
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        reason = f"{shell_quote(str(file.parent))} cannot be made: {error.strerror}"
        raise UserFacingError("agent.login", reason, "Check that you may write there.") from None
    replace_file(str(file), data)


def _is_macos() -> bool:
    return sys.platform == "darwin"


def _succeeds(*words: str) -> bool:
    try:
        done = subprocess.run(  # noqa: S603 - the words are ours
            words, stdin=subprocess.DEVNULL, capture_output=True, timeout=_MAX_PROGRAM_SECONDS
        )
    except (OSError, subprocess.TimeoutExpired):
        return False
    return done.returncode == 0
