# SPDX-License-Identifier: Apache-2.0
"""Tests that the temporary page never outlives its command, and that the browser inherits nothing."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from signer_agent.review.browser import open_in_browser
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow

PROMPT = """
import pathlib, select, signal, sys
from signer_agent.review.browser import temporary_page_path
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)
with temporary_page_path() as path:
    pathlib.Path(path).touch()
    print(path, flush=True)
    # A blocking read would miss a signal that arrives just before the read begins.
    while not select.select([sys.stdin], [], [], 0.05)[0]:
        pass
"""
BROWSER = """
import json, os, pathlib, sys
is_silent = all(os.path.samestat(os.fstat(number), os.stat(os.devnull)) for number in range(3))
seen = {"url": sys.argv[1], "variables": list(os.environ), "session": os.getsid(0), "is_silent": is_silent}
pathlib.Path(__file__).with_suffix(".json").write_text(json.dumps(seen))
"""


@pytest.mark.parametrize("name", ["SIGINT", "SIGHUP", "SIGTERM", "SIGKILL"])
def test_the_page_is_deleted_after_a_signal(tmp_path: Path, name: str) -> None:
    with subprocess.Popen(
        [sys.executable, "-c", PROMPT],
        env={**os.environ, "HOME": str(tmp_path)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        assert process.stdout
        page = Path(process.stdout.readline().strip())
        assert page.is_file()

        os.killpg(process.pid, signal.Signals[name])
        eventually(lambda: not page.parent.exists(), "the page to be deleted")


def test_the_browser_gets_neither_secrets_nor_the_terminal(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    program = tmp_path / "browser.py"
    program.write_text(BROWSER)
    report = tmp_path / "browser.json"
    report.touch()
    monkeypatch.setenv("BROWSER", f"{sys.executable} {program} %s")
    monkeypatch.delenv("SSH_CONNECTION", raising=False)
    withheld = {"NPM_TOKEN", "SSH_AUTH_SOCK", "TERM"}
    for name in withheld:
        monkeypatch.setenv(name, "secret")

    open_in_browser("/my home/review.html")

    seen = json.loads(eventually(report.read_text, "the browser to start"))
    assert seen["url"] == "file:///my%20home/review.html"
    assert withheld.isdisjoint(seen["variables"])
    assert seen["session"] != os.getsid(0)
    assert seen["is_silent"]
