# SPDX-License-Identifier: Apache-2.0
"""Tests that a port which the harness gives to one test cannot go to another."""

import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness import ports
from tests.harness.ports import BLOCK_SIZE, free_port

FIRST_EPHEMERAL_PORT = 32768


def test_a_free_port_is_below_the_default_ephemeral_range() -> None:
    assert free_port() < FIRST_EPHEMERAL_PORT


def test_two_processes_never_get_the_same_port() -> None:
    count = BLOCK_SIZE + 1
    script = f"from tests.harness.ports import free_port\nfor _ in range({count}): print(free_port())"

    own_ports = {free_port() for _ in range(count)}
    output = subprocess.check_output([sys.executable, "-c", script], cwd=Path(__file__).parents[1], text=True)
    other_ports = {int(line) for line in output.splitlines()}

    assert len(own_ports | other_ports) == 2 * count


def test_a_port_that_another_program_uses_is_skipped(monkeypatch: pytest.MonkeyPatch) -> None:
    used = free_port()
    unused = free_port()
    monkeypatch.setattr(ports, "_own_ports", iter([used, unused]))

    with socket.create_server(("127.0.0.1", used)):
        assert free_port() == unused
