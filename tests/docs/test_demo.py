# SPDX-License-Identifier: Apache-2.0
"""The demo prints what its tutorial shows."""

import re

import pytest

from tests.docs.guide import DOCS, Example, RunningExample
from tests.harness.process_org import ProcessOrg


@pytest.mark.slow
def test_the_demo_approves_one_version_rejects_the_next_and_verifies_both(team: ProcessOrg) -> None:
    page = (DOCS / "tutorials/demo.md").read_text()
    start, approval, diff, rejection, *ending = re.findall(r"(?s)```(?:console|text)\n(.*?)```", page)
    pause = "Press Enter to continue:\n"
    shown = (start.removeprefix("$ scripts/try\n"), approval, pause, diff, pause, rejection, pause, *ending)
    team.environment["TMPDIR"] = str(team.computer("tmp"))
    RunningExample(team, "you", Example("quorumseal try", "[...]\n".join(shown))).finish()
