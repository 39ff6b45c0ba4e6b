# SPDX-License-Identifier: Apache-2.0
"""The demo prints what its tutorial and the README show."""

import re
import shutil

import pytest

from tests.docs.guide import DOCS, Example, RunningExample, check_output
from tests.harness.process_org import ProcessOrg


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("gpgv"), reason="the demo's transcript, for lack of gpgv")
def test_at_a_terminal_the_demo_prints_what_the_tutorial_and_the_readme_show(team: ProcessOrg) -> None:
    blocks = re.findall(r"(?s)```text\n(.*?)```", (DOCS / "tutorials/demo.md").read_text())
    team.environment["TMPDIR"] = str(team.computer("tmp"))
    printed = RunningExample(team, "you", Example("quorumseal try", "[...]\n".join(blocks))).finish()
    (transcript,) = re.findall(r"(?s)```text\n(.*?)```", (DOCS.parent / "README.md").read_text())
    check_output(transcript, printed)
    left = {path.name for path in team.computer("tmp").glob("*/*")}
    assert left == {"download", "keys", "review.html", "audit-report.html"}
    downloaded = {path.name for path in team.computer("tmp").glob("*/download/*")}
    assert downloaded == {
        "widget-1.0.0.tgz",
        "widget@1.0.0.quorumseal.json",
        "widget@1.0.0.signatures",
        "status.json",
    }
