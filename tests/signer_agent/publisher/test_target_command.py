# SPDX-License-Identifier: Apache-2.0
"""Tests of how a publisher runs commands that hang, flood their output, or outlive it."""

import os
import stat
import subprocess
import sys
from pathlib import Path

import pytest

from signer_agent.publisher.target_command import MAX_OUTPUT_BYTES, run_command


def run(directory: Path, script: str, seconds: float = 300, **variables: str) -> int | None:
    return run_command(
        ["sh", "-c", script], variables, directory, directory / "output", seconds=seconds
    ).exit_code


def open_lifeline(directory: Path) -> int:
    """Open a named pipe whose end of file shows that every process that opened it for writing has died."""
    os.mkfifo(directory / "lifeline")
    descriptor = os.open(directory / "lifeline", os.O_RDONLY | os.O_NONBLOCK)
    os.set_blocking(descriptor, True)
    return descriptor


@pytest.mark.slow
@pytest.mark.parametrize(("ending", "seconds", "expected"), [("exit 3", 300, 3), ("sleep 9999", 2, None)])
def test_the_whole_process_group_is_killed_at_the_end(
    tmp_path: Path, ending: str, seconds: float, expected: int | None
) -> None:
    with open(open_lifeline(tmp_path), "rb") as lifeline:
        script = f"exec 4>lifeline; echo up >&4; trap '' TERM; sleep 9999 & {ending}"
        assert run(tmp_path, script, seconds) == expected
        assert lifeline.read() == b"up\n"


@pytest.mark.slow
def test_a_command_dies_with_a_publisher_that_is_killed(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "lifeline")
    program = (
        "import pathlib, sys; from signer_agent.publisher.target_command import run_command; "
        "run_command(sys.argv[2:], {}, (path := pathlib.Path(sys.argv[1])), path / 'output', seconds=9999)"
    )
    script = "exec >lifeline; sleep 9999 & echo up; sleep 9999"
    with (
        subprocess.Popen([sys.executable, "-c", program, tmp_path, "sh", "-c", script]) as publisher,
        (tmp_path / "lifeline").open("rb") as lifeline,
    ):
        assert lifeline.readline() == b"up\n"
        publisher.kill()
        assert lifeline.read() == b""


def test_output_goes_to_a_private_file_of_limited_size(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    assert run(tmp_path, "head -c 5000000 /dev/zero; echo token >&2; echo token >/dev/tty; echo last") == 0
    files = sorted(tmp_path.iterdir())
    assert [file.name for file in files] == ["output", "output.old"]
    assert all(file.stat().st_size < 1.1 * MAX_OUTPUT_BYTES for file in files)
    assert {stat.S_IMODE(file.stat().st_mode) for file in files} == {0o600}
    assert files[0].read_bytes().endswith(b"last\n")
    assert capfd.readouterr() == ("", "")


@pytest.mark.slow
def test_a_command_that_never_stops_printing_or_closes_its_output_still_times_out(tmp_path: Path) -> None:
    assert run(tmp_path, "yes", 0.3) is None
    assert run(tmp_path, "exec >&- 2>&-; sleep 9999", 0.3) is None


def test_a_full_disk_does_not_interrupt_a_command(tmp_path: Path) -> None:
    if not Path("/dev/full").exists():
        pytest.skip("a full disk, for lack of /dev/full")
    (tmp_path / "output").symlink_to("/dev/full")
    assert run(tmp_path, "head -c 500000 /dev/zero") == 0


def test_an_empty_variable_is_not_inherited(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("QUORUMSEAL_LATEST", "1")
    assert run(tmp_path, 'echo "${QUORUMSEAL_LATEST-unset} $A"; cat', QUORUMSEAL_LATEST="", A="a") == 0
    assert (tmp_path / "output").read_text() == "unset a\n"


def test_control_characters_are_escaped_in_the_output_file(tmp_path: Path) -> None:
    assert run(tmp_path, r"printf '\033[2J\r\302\233\377\tcaf\303\251\n'") == 0
    assert (tmp_path / "output").read_bytes() == "\\x1b[2J\\r\\x9b\\xff\tcafé\n".encode()
