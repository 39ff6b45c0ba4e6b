# SPDX-License-Identifier: Apache-2.0
"""``quorumseal try`` at a terminal, and for images; ``test_optional_parts`` releases files with it."""

import re
import shlex
import signal
import socket
import subprocess
import sys
from argparse import Namespace
from pathlib import Path

import pytest

from coordinator.operator.try_command import _Exercise, _product, _version, run_try
from quorumseal.refusal import FileError
from tests.stage.examined_product import npm_package
from tests.stage.small_image import small_image
from tests.stage.small_registry import small_registry
from tests.stage.table import for_each_row
from tests.stage.terminal import Terminal, shows

TRY = (str(Path(sys.executable).with_name("quorumseal")), "try")


def run(*words: str, folder: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, check=False)


@pytest.mark.slow
@pytest.mark.deep
def test_an_image_is_released_like_a_file(tmp_path: Path) -> None:
    with small_registry() as registry:
        small_image("2.1").push(registry.repository(), "2.1")
        tried = run(*TRY, "--image", f"{registry.host}/widget:2.1", "--yes", folder=tmp_path)
        assert tried.returncode == 0, tried.stderr
        assert tried.stdout.startswith("✓ widget 2.1 is released, as an exercise: three roles approved it")
        verified = run(*shlex.split(tried.stdout.splitlines()[-1]), folder=tmp_path)
    assert verified.stdout.startswith("! do not use this:"), verified.stderr


@pytest.mark.slow
@pytest.mark.deep
def test_yes_asks_no_question_at_a_terminal(tmp_path: Path) -> None:
    tried = Terminal(["try", "--yes", "--keep", str(tmp_path / "kept")])
    tried.until(shows("With Quorumseal, which checks the whole quorum"))
    assert tried.end() == 0


@pytest.mark.slow
def test_yes_releases_a_file_with_an_install_script_and_shows_the_alarm(tmp_path: Path) -> None:
    (tmp_path / "axios-1.0.tgz").write_bytes(npm_package("1.0", "node setup.js"))
    tried = run(*TRY, "axios-1.0.tgz", "--yes", "--keep", "kept", folder=tmp_path)
    assert tried.stdout.startswith("✓ axios 1.0 is released, as an exercise"), tried.stderr
    assert tried.stderr.count("✗ Do not sign yet") == tried.stderr.count("types yes all the same") == 3


def _playing(folder: Path) -> Terminal:
    """Play up to the first question to alice. Her passphrase is in a file."""
    there = {"SSH_AUTH_SOCK": "", "SHELL": "/bin/sh", "TMPDIR": str(folder)}
    playing = Terminal(["try"], rows=60, environment=there)
    playing.until(shows("Type yes to sign:"))
    assert not shows("Where do the others get them?")(playing), "the files are here"
    return playing


@pytest.mark.slow
def test_y_is_yes_where_one_only_plays_and_the_printed_show_works_afterwards(tmp_path: Path) -> None:
    playing = _playing(tmp_path)
    playing.type("no\n")
    playing.until(shows("Press Enter to play alice once more"))
    playing.type("\n")
    for person in ("alice", "carol", "dan"):
        playing.until(shows(f"{person}: approval of"))
        playing.until(lambda terminal: terminal.lines[terminal.screen.cursor.y].endswith("to sign:"))
        playing.type("y\n")
    playing.until(shows("`exit` ends the exercise."))
    playing.type("clear; quorumseal show hello@1.0 | head -1\n")
    playing.until(shows("✓ hello 1.0 is approved"))
    playing.type("exit\n")
    assert playing.end() == 0


@pytest.mark.slow
@pytest.mark.parametrize("how", [signal.SIGHUP, pytest.param(signal.SIGTERM, marks=pytest.mark.deep)])
def test_a_terminal_that_is_closed_in_the_middle_leaves_no_server_and_no_files(
    tmp_path: Path, how: signal.Signals
) -> None:
    playing = _playing(tmp_path)
    (settings,) = tmp_path.glob("*/acme/coordinator/coordinator.toml")
    host, port = re.findall(r'listen = "(.*):(.*)"', settings.read_text())[0]
    socket.create_connection((host, int(port))).close()
    playing.process.send_signal(how)
    playing.end()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((host, int(port)))
    assert not any(tmp_path.iterdir())


@pytest.mark.slow
def test_try_without_a_terminal_says_that_yes_plays_all_roles(tmp_path: Path) -> None:
    tried = run(*TRY, folder=tmp_path)
    assert tried.returncode != 0
    assert "--yes plays them for you" in tried.stderr


def test_a_file_that_is_not_there_is_refused_before_anything_is_made(tmp_path: Path) -> None:
    with pytest.raises(FileError, match="is not there"):
        run_try(Namespace(artifacts=[tmp_path / "widget.tar.gz"], yes=True, keep=tmp_path / "kept"))
    assert not any(tmp_path.iterdir())


@pytest.mark.slow
def test_a_server_that_does_not_start_says_why(tmp_path: Path) -> None:
    play = _Exercise(tmp_path, Namespace(artifacts=[], image=None))  # it has no settings
    with (
        pytest.raises(FileError, match=r"the server did not start: .*settings"),
        play._coordinator("127.0.0.1:1"),
    ):
        pytest.fail("it did")


@for_each_row(
    ("file", "product", "version"),
    [
        ("widget-2.1.tar.gz", "widget", "2.1"),
        ("7zip_v2.exe", "7zip", "2"),
        ("My Build.bin", "my-build", "1.0"),
        ("…", "widget", "1.0"),
        ("a", "a", "1.0"),
        ("widget:2.1", "widget", "2.1"),
    ],
)
def test_the_product_of_a_trial_is_named_after_its_file(file: str, product: str, version: str) -> None:
    assert (_product(file), _version(file)) == (product, version)
