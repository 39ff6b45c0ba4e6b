# SPDX-License-Identifier: Apache-2.0
"""Runs the real OpenSSH programs, with software emulations of a security key and a PKCS#11 token."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.harness.host import socket_directory
from tests.harness.waiting import eventually

SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"
_SECURITY_KEY = "lib/openssh/regress/misc/sk-dummy/sk-dummy.so"


def run(*words: str | Path, **environment: str) -> str:
    if shutil.which(words[0]) is None:
        pytest.skip(f"keys, for lack of {words[0]}")
    done = subprocess.run(words, env=os.environ | environment, capture_output=True, text=True, check=True)
    return done.stdout


def make_key(path: Path, kind: str = "ed25519", passphrase: str = "", *more: str) -> str:
    run("ssh-keygen", "-q", "-a", "1", "-t", kind, "-N", passphrase, "-f", path, *more)
    return str(path)


def add_to_agent(directory: Path, answer: str, *words: str) -> None:
    asker = directory / "ask"
    asker.write_text(f"#!/bin/sh\necho {answer}\n")
    asker.chmod(0o700)
    run("ssh-add", "-q", *words, SSH_ASKPASS=str(asker), SSH_ASKPASS_REQUIRE="force")


def find_authenticator() -> str:
    """Find the software security key library, which may be installed or unpacked next to a PATH entry."""
    places = (Path(directory).parent / _SECURITY_KEY for directory in os.get_exec_path())
    found = next((place for place in places if place.exists()), None)
    return str(found.resolve()) if found else pytest.skip("security keys, for lack of sk-dummy.so")


@contextmanager
def running_agent(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Start an ssh-agent, and yield the directory that contains its socket."""
    if shutil.which("ssh-agent") is None:
        pytest.skip("keys, for lack of ssh-agent")
    with socket_directory() as name:
        place = Path(name, "socket")
        monkeypatch.setenv("SSH_AUTH_SOCK", str(place))
        monkeypatch.setenv("SOFTHSM2_CONF", f"{name}/softhsm.conf")
        with subprocess.Popen(
            ["ssh-agent", "-D", "-a", place, "-P", "/*"], stdout=subprocess.DEVNULL
        ) as agent:
            try:
                eventually(lambda: place.exists() or agent.poll() is not None)
                yield Path(name)
            finally:
                agent.terminate()
