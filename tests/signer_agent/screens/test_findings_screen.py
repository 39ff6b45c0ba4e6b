# SPDX-License-Identifier: Apache-2.0
"""The first screen of a review: what an approver decides by, on a terminal of 80 columns and 24 lines."""

import re
from datetime import timedelta
from io import StringIO
from pathlib import Path

import pytest

from quorumseal.terminal import Look, Screen
from signer_agent.decision.decision_commands import draw_review_and_next
from signer_agent.review.review import Review
from tests.stage.archives import entry, tar
from tests.stage.examined_product import Product, approve_arguments, npm_package, report_tests
from tests.stage.organisation import Organisation

LOCK_FILE = b"""{"name": "axios", "lockfileVersion": 3, "packages": {
    "": {"name": "axios"}, "node_modules/plain-crypto-js": {"version": "4.2.1", "hasInstallScript": true}
}}"""


CALM = """\
○ axios 1.14.1 waits for your decision: 1 day left
? Only known signs of attack were looked for; the rest was not looked into

What is new since 1.14.0, which you approved on 20 Nov
  · 2 files: 2 changed, 0 new, 0 gone; 118 bytes (was 118 bytes)
  · Quorumseal did not judge what the changed code does

What must be checked
  · tests  mallory reports: 40 tests ran, 0 failed, 0 skipped
  · Others answer for documentation (release)

  · 1 file, the same as your own copy: axios-1.14.1.tgz

To approve:
quorumseal approve axios@1.14.1
To see all, with digests, and to read the evidence:
quorumseal review axios@1.14.1 --details
quorumseal evidence axios@1.14.1

To say no:
quorumseal reject axios@1.14.1 --reason '…'"""
REPLAY = """\
○ axios 1.14.1 waits for your decision: 1 day left
✗ Do not sign yet: 2 things must be explained

What is new since 1.14.0, which you approved on 20 Nov
  ✗ It now needs a package that runs a command on every computer that installs
    it:
  │ plain-crypto-js ^4.2.1
  · 2 files: 2 changed, 0 new, 0 gone; 147 bytes (was 118 bytes)
  · Quorumseal did not judge what the changed code does

What must be checked
  ✗ tests  40 tests ran, 1 failed, 0 skipped
  │ failed: retries
  · Others answer for documentation (release)

  · 1 file, the same as your own copy: axios-1.14.1.tgz

Ask a person other than mallory to explain each ✗.
To see all, with digests, and to read the evidence:
quorumseal review axios@1.14.1 --details
quorumseal evidence axios@1.14.1

To say no:
quorumseal reject axios@1.14.1 --reason '…'"""


@pytest.fixture
def product(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Product:
    """Return a product whose version 1.14.0 was approved a week ago."""
    monkeypatch.chdir(tmp_path)
    made = Product(Path())
    made.release("1.14.0", npm_package("1.14.0"), tests=report_tests())
    made.coordinator.pass_time(timedelta(days=7))
    return made


def first_screen(review: Review, *, colour: bool = False) -> str:
    """Return what a terminal of 80 columns and 24 lines shows first."""
    out, look = StringIO(), Look(width=79, colour=colour)
    screen = Screen(out, StringIO(), look=look, err_look=look)
    draw_review_and_next(screen, review, approve_arguments())
    return "\n".join(out.getvalue().splitlines()[:24])


@pytest.mark.slow
def test_a_calm_release_shows_so_on_one_screen(product: Product) -> None:
    ceremony = product.open("1.14.1", npm_package("1.14.1"), tests=report_tests())
    assert first_screen(product.review("alice", ceremony)) == CALM


def test_the_replay_of_an_attack_shows_the_dangerous_package_first(product: Product) -> None:
    poisoned = npm_package("1.14.1", **{"plain-crypto-js": "^4.2.1"})
    ceremony = product.open("1.14.1", poisoned, tests=report_tests("retries"), lock=LOCK_FILE)
    review = product.review("alice", ceremony)
    assert first_screen(review) == REPLAY
    assert re.sub(r"\x1b\[[\d;]*m", "", first_screen(review, colour=True)) == REPLAY


@pytest.mark.slow
def test_the_worst_change_stands_beside_the_question_too(
    product: Product, capsys: pytest.CaptureFixture[str]
) -> None:
    poisoned = npm_package("1.14.1", **{"plain-crypto-js": "^4.2.1"})
    ceremony = product.open("1.14.1", poisoned, tests=report_tests())
    capsys.readouterr()
    product.approve("alice", ceremony)
    _, _, last_lines = capsys.readouterr().out.partition("You sign:")
    assert "  │ plain-crypto-js ^4.2.1\n" in last_lines


def test_failed_tests_are_shown_under_a_policy_that_asks_for_no_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    product = Product(Path(), Organisation(products=("axios",)))
    calm = product.review("alice", product.open("1.0", tar(entry("notes", b"1")), tests=report_tests()))
    assert "\n? Only known signs" in first_screen(calm)
    failing = product.review(
        "alice", product.open("1.1", tar(entry("notes", b"2")), tests=report_tests("retries"))
    )
    shown = first_screen(failing)
    assert "! Ask before you sign: 1 thing to explain" in shown
    assert "  ! tests  40 tests ran, 1 failed, 0 skipped\n  │ failed: retries" in shown
