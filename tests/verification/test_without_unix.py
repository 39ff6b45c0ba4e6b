# SPDX-License-Identifier: Apache-2.0
"""Runs the consumer's commands without the modules and names that Windows lacks, to approximate Windows."""

import json
import subprocess
import sys
from typing import Final

import pytest

from tests.harness.consumer_dir import ConsumerDir
from tests.harness.web import page, serving

ONLY_ON_UNIX: Final = {
    "modules": "_curses crypt curses fcntl grp pty pwd readline resource syslog termios tty",
    "os": """O_CLOEXEC O_DIRECTORY O_NOCTTY O_NOFOLLOW O_NONBLOCK O_PATH O_SYNC O_TMPFILE chown environb
        fchdir fchmod fchown fdatasync fork fwalk get_blocking getegid geteuid getgid getgroups getpgid
        getuid killpg lchown lockf mkfifo nice pathconf pipe2 posix_fadvise pread pwrite readv
        register_at_fork sched_getaffinity sendfile set_blocking setsid statvfs sync sysconf ttyname uname
        wait wait4 writev""",
    "select": "epoll poll",
    "signal": """SIGALRM SIGCHLD SIGHUP SIGKILL SIGPIPE SIGQUIT SIGUSR1 SIGWINCH alarm pthread_sigmask
        setitimer""",
    "socket": "AF_UNIX MSG_DONTWAIT MSG_NOSIGNAL SOCK_CLOEXEC SOCK_NONBLOCK",
    "time": "clock_gettime tzset",
}
PROGRAM: Final = """
import importlib, json, sys

hidden, at, *lines = sys.argv[1:]
hidden = json.loads(hidden)
sys.modules.update(dict.fromkeys(hidden.pop("modules").split()))
for module, names in hidden.items():
    for name in names.split():
        vars(importlib.import_module(module)).pop(name, None)
sys.stdout.reconfigure(encoding="cp1252", errors="backslashreplace")  # as in a pipe there

import quorumseal
from datetime import datetime
from quorumseal.cli import main

for module in ("verification.images", "verification.platform_signed"):
    importlib.import_module(f"quorumseal.{module}")
verified = quorumseal.verify("widget.tar.gz", trust="trust.json", at=datetime.fromisoformat(at))
codes = [main.main([*line.split(), "--trust", "trust.json", "--at", at]) for line in lines]
print(verified.version, *map(int, codes))
"""
EXIT_CODES: Final = {
    "verify widget.tar.gz": 0,
    "verify release --json": 0,
    "verify --manifest list.json": 0,
    "verify other/widget.tar.gz --bundle widget@1.0.quorumseal.json": 3,
    "verify missing": 2,
    "trust update": 0,
}


@pytest.mark.slow
def test_consumer_commands_work_without_unix_only_modules(downloads: ConsumerDir) -> None:
    downloads.put("release/widget.tar.gz", (downloads.directory / "widget.tar.gz").read_bytes())
    downloads.put("other/widget.tar.gz", b"other")
    downloads.put("list.json", b'{"artifacts": [{"type": "file", "path": "widget.tar.gz"}]}')
    status = downloads.acme.status()
    words = [json.dumps(ONLY_ON_UNIX), downloads.acme.now.isoformat(), *EXIT_CODES]
    with serving(lambda _: page(status)) as host:
        downloads.trust(status_url=f"http://{host}/")
        ran = subprocess.run(
            [sys.executable, "-c", PROGRAM, *words], cwd=downloads.directory, capture_output=True, check=False
        )
    assert ran.returncode == 0, ran.stderr.decode()
    assert ran.stdout.splitlines()[-1].decode().split() == ["1.0", *map(str, EXIT_CODES.values())]
    assert (downloads.directory / "trust.status.json").read_bytes() == status
