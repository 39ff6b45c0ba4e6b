# SPDX-License-Identifier: Apache-2.0
"""Tests how screens word the next steps."""

from quorumseal.terminal.duty_text import next_commands
from quorumseal.terminal.summary_line import Viewer
from tests.harness.findings import org_with_findings


def test_an_emergency_names_the_people_to_call_by_role() -> None:
    org = org_with_findings()
    request = org.submit_request(action="break-glass")
    ((label, _),) = next_commands(org.record(), Viewer())
    assert label == "Call alice or bob (engineering), and carol or dan (security) and ask them to run:"

    org.approve(request, "carol")
    ((label, _),) = next_commands(org.record(), Viewer())
    assert label == "Call alice or bob and ask them to run:"
