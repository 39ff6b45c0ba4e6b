# SPDX-License-Identifier: Apache-2.0
"""The status line appears while a command is blocked, and never overwrites output or a prompt."""

import io
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stderr
from unittest.mock import Mock

import pytest

from quorumseal.cli import prompts
from quorumseal.cli.main import main
from quorumseal.keys.kms import KmsKey
from quorumseal.oci.credentials import _run_helper
from quorumseal.terminal.screen import Screen, progress_meter
from quorumseal.terminal.status_line import STATUS_LINE
from signer_agent.inspection.diff_display import show_in_pager
from signer_agent.inspection.images.lookup import ImageQuery, describe
from tests.harness.waiting import eventually

ERASE = "\r\x1b[K"
MANY_REDRAWS_SECONDS = 0.05


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True

    def wait_for(self, text: str) -> None:
        eventually(lambda: text in self.getvalue())


@pytest.fixture(autouse=True)
def quick_redraws(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("COLUMNS", "60")
    monkeypatch.setattr("quorumseal.terminal.status_line._QUIET_SECONDS", 0)
    monkeypatch.setattr("quorumseal.terminal.status_line._SECONDS_BETWEEN_REDRAWS", 0.002)


@contextmanager
def busy_terminal() -> Iterator[Terminal]:
    with redirect_stderr(Terminal()) as terminal, STATUS_LINE.keep_alive():
        terminal.wait_for("Working")
        yield terminal


@pytest.mark.parametrize(
    "command", ["request", "review", "approve", "fetch", "verify", "audit check", "audit export"]
)
def test_a_blocked_command_shows_the_line_and_then_erases_it(
    command: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with redirect_stderr(Terminal()) as terminal:
        monkeypatch.setattr("quorumseal.cli.main._run", lambda *_: terminal.wait_for("Working"))
        main(command.split())

    assert terminal.getvalue().endswith(ERASE)


def test_output_replaces_the_line() -> None:
    with busy_terminal() as terminal:
        Screen(terminal).line("Result")

    assert f"{ERASE}Result\n" in terminal.getvalue()


def test_a_long_line_does_not_wrap() -> None:
    with busy_terminal() as terminal:
        progress_meter("x" * 200)(1, 2)
        terminal.wait_for("xxx")

    assert max(map(len, terminal.getvalue().split(ERASE))) < 60


@pytest.mark.parametrize(
    ("blocking_call", "interact"),
    [
        ("sys.stdin.readline", lambda: prompts.ask("Sign? ")),
        ("getpass.getpass", lambda: prompts.read_passphrase(None, "Passphrase: ")),
        ("subprocess.run", lambda: show_in_pager("The diff", sys.stderr)),
    ],
)
def test_nothing_is_drawn_over_a_prompt_or_a_pager(
    blocking_call: str, interact: Callable[[], object], monkeypatch: pytest.MonkeyPatch
) -> None:
    screens = []

    def think(*_: object, **__: object) -> str:
        screens.append(terminal.getvalue())
        time.sleep(MANY_REDRAWS_SECONDS)
        screens.append(terminal.getvalue())
        return ""

    monkeypatch.setattr("sys.stdin", Mock())
    monkeypatch.setattr(prompts, "discard_pending_input", Mock())
    monkeypatch.setattr(blocking_call, think)
    with busy_terminal() as terminal:
        interact()

    before, after = screens
    assert before == after
    assert "Working" not in after.rpartition(ERASE)[2]


@pytest.mark.parametrize(
    ("blocking_call", "log_in"),
    [
        ("subprocess.run", lambda: _run_helper("pass", "acme.example")),
        ("subprocess.run", lambda: describe([ImageQuery(address="acme.example/widget:1")])),
        ("quorumseal.keys.kms.Popen", lambda: KmsKey("hv:release/1#release.pem")),
    ],
)
def test_nothing_is_drawn_over_a_credential_helper(
    blocking_call: str, log_in: Callable[[], object], monkeypatch: pytest.MonkeyPatch
) -> None:
    def prompt(*_: object, **__: object) -> None:
        terminal.write("Passphrase: ")
        time.sleep(MANY_REDRAWS_SECONDS)
        terminal.write("^C")
        raise KeyboardInterrupt

    monkeypatch.setattr("quorumseal.keys.kms.read_kms_public_key", Mock())
    monkeypatch.setenv("VAULT_ADDR", "https://vault.acme.example")
    monkeypatch.setattr(blocking_call, prompt)
    with busy_terminal() as terminal, pytest.raises(KeyboardInterrupt):
        log_in()

    assert f"{ERASE}Passphrase: ^C" in terminal.getvalue()


def test_a_log_file_gets_no_status_line() -> None:
    with redirect_stderr(io.StringIO()) as log, STATUS_LINE.keep_alive():
        STATUS_LINE.show(lambda: "Inspecting")
        STATUS_LINE.finish()

    assert log.getvalue() == ""
