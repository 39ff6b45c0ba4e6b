# SPDX-License-Identifier: Apache-2.0
"""Words, help, and how a process ends."""

import os
import pty
import signal
import subprocess
import sys
from pathlib import Path
from typing import IO

import pytest

from quorumseal.addon_registry import Command
from quorumseal.cli.command_table import COMMANDS
from quorumseal.cli.main import main
from tests.harness.consumer_dir import ConsumerDir, run


def start(
    downloads: ConsumerDir, out: int | IO[bytes], err: int = subprocess.PIPE, **environment: str
) -> subprocess.Popen[bytes]:
    words = ["verify", "widget.tar.gz", "--trust", "trust.json", "--at", downloads.acme.now.isoformat()]
    command = [sys.executable, "-m", "quorumseal", *words]
    return subprocess.Popen(
        command, cwd=downloads.directory, stdout=out, stderr=err, env=os.environ | environment
    )


@pytest.mark.parametrize(
    ("line", "exit_code", "says"),
    [
        ("", 2, "keep a trust file up to date"),
        ("--help", 0, "keep a trust file up to date"),
        ("--version", 0, "quorumseal 1."),
        ("verfy", 2, "Did you mean quorumseal verify?"),
        ("trust", 2, "usage: quorumseal trust COMMAND"),
        ("trust updte", 2, "Did you mean quorumseal trust update?"),
        ("\x1b[2J", 2, r"no command $'\x1b[2J'"),
        ("verify --help", 0, "7 cannot tell now"),
        ("verify x", 2, "add --trust"),
        ("verify x --trust t --allow", 2, "unrecognized arguments: --allow"),
        ("verify x --trust t --trust=u", 2, "--trust is given twice"),
        ("release-key create --product a --product b", 2, "No trust file was specified"),
        ("verify x --trust t --help", 2, "unrecognized arguments: --help"),
    ],
)
def test_words_that_do_no_work_say_what_would(tmp_path: Path, line: str, exit_code: int, says: str) -> None:
    ran = run(tmp_path, *line.split())
    assert (ran.exit, says in ran.text) == (exit_code, True)


@pytest.mark.parametrize("name", COMMANDS)
def test_each_command_has_help_that_fits_a_terminal_and_refuses_in_json(tmp_path: Path, name: str) -> None:
    ran = run(tmp_path, *name.split(), "--help")
    assert (ran.exit, max(map(len, ran.out.splitlines())) < 80) == (0, True)
    error = run(tmp_path, *name.split(), "--json", "--nonsense").json
    assert (error[COMMANDS[name].success_field], error["code"]) == (False, "usage.arguments")


def test_options_may_stand_anywhere_and_two_dashes_end_them(tmp_path: Path) -> None:
    downloads = ConsumerDir(tmp_path)
    downloads.put("-w", b"evil")
    assert downloads.answer("widget.tar.gz --version 1.0 ./-w") == (3, "artifact.other")
    assert "Do not use -w" in run(tmp_path, "verify", "--trust", "trust.json", "--", "-w").err


@pytest.mark.parametrize("name", ["--renamed", "--trust=x", "--help", "--"])
def test_the_name_of_a_file_never_passes_for_an_option(tmp_path: Path, name: str) -> None:
    (tmp_path / name).touch()
    ran = run(tmp_path, "verify", name)
    assert (ran.exit, "also the name of a file here" in ran.text) == (2, True)


def test_a_reader_who_leaves_ends_it_quietly_and_never_with_success(tmp_path: Path) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as out, start(ConsumerDir(tmp_path), out) as process:
        assert (process.communicate()[1], process.returncode) == (b"", 2)


def test_a_command_names_the_add_on_that_it_lacks(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(COMMANDS, "sketch", Command("quorumseal_addons.drawings.sketch_command", "draw"))
    assert main(["sketch"]) == 2
    assert "needs the add-on drawings" in capsys.readouterr().err


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a full disk, for want of /dev/full")
def test_a_full_disk_is_a_sentence(tmp_path: Path) -> None:
    with Path("/dev/full").open("wb") as out, start(ConsumerDir(tmp_path), out) as process:
        said = process.communicate()[1].decode()
    assert (said, process.returncode) == ("✗ The command could not finish: No space left on device.\n", 2)


def test_an_output_without_our_signs_spells_them_out(tmp_path: Path) -> None:
    with start(ConsumerDir(tmp_path), subprocess.PIPE, PYTHONIOENCODING="ascii") as process:
        assert process.communicate()[0].startswith(rb"\u2713 widget.tar.gz is widget 1.0")


@pytest.mark.slow
def test_long_hashing_shows_progress_and_an_interrupt_wipes_it_away(tmp_path: Path) -> None:
    downloads, (terminal, its_end), shown = ConsumerDir(tmp_path), pty.openpty(), b""
    os.truncate(tmp_path / "widget.tar.gz", 50 * 10**9)
    with start(downloads, its_end, its_end, TERM="xterm", NO_COLOR="1") as process:
        os.close(its_end)
        while b"of 50.0 GB" not in shown:
            shown += os.read(terminal, 999)
        process.send_signal(signal.SIGINT)
        while b"\n" not in shown:
            shown += os.read(terminal, 999)
    os.close(terminal)
    assert (process.returncode, shown.decode().rpartition("GB")[2]) == (130, "\r\x1b[K✗ Interrupted.\r\n")
