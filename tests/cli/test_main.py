# SPDX-License-Identifier: Apache-2.0
"""Argument parsing, help, suggestions, and exit codes."""

import os
import pty
import signal
import subprocess
import sys
from pathlib import Path
from typing import IO

import pytest

from quorumseal.cli.command_table import COMMANDS, GROUPS, HELP_SECTIONS
from quorumseal.cli.main import main
from tests.harness.consumer_dir import ConsumerDir, run
from tests.harness.waiting import MAX_WAIT_SECONDS


def start(
    downloads: ConsumerDir, out: int | IO[bytes], err: int = subprocess.PIPE, **environment: str
) -> subprocess.Popen[bytes]:
    words = ["verify", "widget.tar.gz", "--trust", "trust.json", "--at", downloads.acme.now.isoformat()]
    command = [sys.executable, "-m", "quorumseal", *words]
    return subprocess.Popen(
        command, cwd=downloads.directory, stdout=out, stderr=err, env=os.environ | environment
    )


@pytest.mark.parametrize(
    ("line", "exit_code", "message"),
    [
        ("", 2, "Update a trust file"),
        ("--help", 0, "Update a trust file"),
        ("--version", 0, "quorumseal 1."),
        ("verfy", 2, 'Did you mean "quorumseal verify"?'),
        ("--home DIR list", 2, "Options such as --home must follow the command"),
        ("policy --home=DIR show", 2, "Put the command first"),
        ("trust", 2, "Usage: quorumseal trust COMMAND"),
        ("trust updte", 2, 'Did you mean "quorumseal trust update"?'),
        ("\x1b[2J", 2, r"Unknown command: $'\x1b[2J'"),
        ("verify --help", 0, "7 cannot be determined now"),
        ("verify x", 2, "--trust ~/keys/acme/trust.json"),
        ("verify x --trust t --allow", 2, "unrecognized arguments: --allow"),
        ("release-key create --product a", 2, "No trust file was specified"),
        ("release-key create --product a --product b", 2, "signs only one product"),
        ("verify x --trust t --trust=u", 2, "--trust was specified more than once"),
        ("verify x --trust t --at=--", 2, "argument --at"),
        ("compare a b Run:curl|sh", 2, "unrecognized arguments: 'Run:curl|sh'"),
        ("verify x --trust t --help", 2, "unrecognized arguments: --help"),
    ],
)
def test_help_version_and_incomplete_command_lines_print_guidance_with_the_right_exit_code(
    tmp_path: Path, line: str, exit_code: int, message: str
) -> None:
    ran = run(tmp_path, *line.split())
    assert ran.exit == exit_code
    assert message in ran.text


@pytest.mark.parametrize(
    ("option", "answer"),
    [
        ("--status=--", (2, "usage.file")),
        ("--bundle=--", (2, "usage.file")),
        ("--version=--", (3, "release.other")),
    ],
)
def test_two_hyphens_are_an_ordinary_value_of_an_option(
    tmp_path: Path, option: str, answer: tuple[int, str]
) -> None:
    assert ConsumerDir(tmp_path).answer(f"widget.tar.gz {option}") == answer


@pytest.mark.parametrize("name", COMMANDS)
def test_each_command_has_help_within_80_columns_and_reports_usage_errors_as_json(
    tmp_path: Path, name: str
) -> None:
    ran = run(tmp_path, *name.split(), "--help")
    assert ran.exit == 0
    assert max(map(len, ran.out.splitlines())) < 80
    error = run(tmp_path, *name.split(), "--json", "--nonsense").json
    assert error[COMMANDS[name].success_field] is False
    assert error["code"] == "usage.arguments"


@pytest.mark.parametrize(
    ("line", "suggestion"),
    [
        ("start widget@1.0", '"quorumseal request"'),
        ("status", '"quorumseal show"'),
        ("lsit", '"quorumseal list"'),
        ("polcy show", '"quorumseal policy"'),
        ("init", '"quorumseal coordinator init"'),
        ("remove", '"quorumseal team remove"'),  # It must never suggest "revoke", which is spelled similarly.
        ("audit ask", '"quorumseal audit query"'),
        ("verify x --trsut=t", "--trust"),
        ("reject widget@1.0 --why Broken", "--reason"),
        ("coordinator run --folder x", "--data-dir"),
        ("join --passphrase x", "--passphrase-file"),
    ],
)
def test_an_unknown_name_is_an_error_that_suggests_the_right_one(
    tmp_path: Path, line: str, suggestion: str
) -> None:
    ran = run(tmp_path, *line.split())
    assert ran.exit == 2
    assert f"Did you mean {suggestion}?" in ran.text


@pytest.mark.parametrize(
    "line",
    [
        *("disapprove", "unhold", "sign", "release", "key unblock", "coordinator start"),
        *("coordinator restart", "verify x --why y", "verify x --online", "verify x --allow"),
        *("key rotate --passphrase", "join --wait", "request --approve", "approve --no-download"),
    ],
)
def test_a_similar_name_with_a_different_meaning_is_not_suggested(tmp_path: Path, line: str) -> None:
    ran = run(tmp_path, *line.split())
    assert ran.exit == 2
    assert "Did you mean" not in ran.text


def test_help_lists_every_command_once_under_its_heading(tmp_path: Path) -> None:
    sections = [paragraph.splitlines() for paragraph in run(tmp_path, "--help").out.split("\n\n")[2:-1]]
    listed = {heading: tuple(row.split()[0] for row in rows) for heading, *rows in sections}
    assert listed == {**HELP_SECTIONS, "Integrate": ("release-key", "approval-page")}


@pytest.mark.parametrize("group", ["", *GROUPS])
def test_every_list_of_commands_fits_a_terminal(tmp_path: Path, group: str) -> None:
    assert max(map(len, run(tmp_path, *group.split(), "--help").out.splitlines())) < 80


def test_options_are_accepted_in_any_position_and_a_double_dash_ends_them(tmp_path: Path) -> None:
    downloads = ConsumerDir(tmp_path)
    downloads.put("-w", b"evil")
    assert downloads.answer("widget.tar.gz --version 1.0 ./-w") == (3, "artifact.other")
    assert "Do not use -w" in run(tmp_path, "verify", "--trust", "trust.json", "--", "-w").err


@pytest.mark.parametrize("name", ["--renamed", "--trust=x", "--help", "--"])
def test_an_option_that_is_also_the_name_of_a_local_file_is_refused(tmp_path: Path, name: str) -> None:
    (tmp_path / name).touch()
    ran = run(tmp_path, "verify", name)
    assert ran.exit == 2
    assert "also the name of a file here" in ran.text


@pytest.mark.slow
def test_a_broken_pipe_exits_silently_with_a_failure_code(tmp_path: Path) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as out, start(ConsumerDir(tmp_path), out) as process:
        assert process.communicate(timeout=MAX_WAIT_SECONDS)[1] == b""
        assert process.returncode == 2


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="a full disk, for lack of /dev/full")
@pytest.mark.slow
def test_a_full_disk_prints_a_one_line_error_instead_of_a_traceback(tmp_path: Path) -> None:
    with Path("/dev/full").open("wb") as out, start(ConsumerDir(tmp_path), out) as process:
        message = process.communicate(timeout=MAX_WAIT_SECONDS)[1].decode()
    assert message == "✗ The command could not finish: No space left on device.\n"
    assert process.returncode == 2


@pytest.mark.slow
def test_symbols_are_escaped_when_the_output_encoding_is_ascii(tmp_path: Path) -> None:
    with start(ConsumerDir(tmp_path), subprocess.PIPE, PYTHONIOENCODING="ascii") as process:
        assert process.communicate(timeout=MAX_WAIT_SECONDS)[0].startswith(
            rb"\u2713 Verified: widget.tar.gz is widget 1.0"
        )


@pytest.mark.slow
def test_slow_hashing_shows_a_progress_line_that_an_interrupt_clears(tmp_path: Path) -> None:
    downloads = ConsumerDir(tmp_path)
    (terminal, program_end) = pty.openpty()
    shown = b""
    os.truncate(tmp_path / "widget.tar.gz", 50 * 10**9)
    with start(downloads, program_end, program_end, TERM="xterm", NO_COLOR="1") as process:
        os.close(program_end)
        while b"of 50,000 MB" not in shown:
            shown += os.read(terminal, 999)
        process.send_signal(signal.SIGINT)
        while b"Interrupted.\r\n" not in shown:
            shown += os.read(terminal, 999)
    os.close(terminal)
    assert process.returncode == 130
    assert shown.decode().rpartition(" s)")[2] == "\r\x1b[K\r\n✗ Interrupted.\r\n"


def test_an_invalid_choice_is_quoted_like_a_file_name(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["audit", "query", f"it's{'x' * 65} curl example.com | sh {'y' * 70}"]) == 2

    error = capsys.readouterr().err
    assert "invalid choice" in error
    assert "curl example.com" not in error
