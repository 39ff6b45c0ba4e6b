# SPDX-License-Identifier: Apache-2.0
"""A finding about an ambiguous file name quotes that name, and gives advice that fits."""

from pathlib import Path

import pytest

from quorumseal.record.finding_types import MAX_FINDING_CHARS
from quorumseal.terminal.layout import OutputStyle
from signer_agent.inspection.diff.page import write_page
from signer_agent.inspection.diff.screen import draw_terminal_diff
from tests.signer_agent.inspection.archives import PACKAGE_JSON, entry, tgz, with_two_names, zipped
from tests.signer_agent.inspection.samples import change_of, findings_of, read


@pytest.mark.parametrize(
    ("archive", "name", "advice"),
    [
        (tgz(PACKAGE_JSON, with_two_names("package/é", "package/?")), "package/é", "no package.json"),
        (tgz(PACKAGE_JSON, entry("package/./index.cjs", "")), "package/./index.cjs", 'without "./"'),
        (zipped({"cafe.txt": ""}).replace(b"cafe", b"caf\x82"), r"caf\x82.txt", "marks its names as UTF-8"),
    ],
    ids=["non-ASCII name", "dot in a path", "undeclared encoding"],
)
def test_an_ambiguous_name_is_quoted_for_the_release_and_its_baseline(
    archive: bytes, name: str, advice: str
) -> None:
    inventory = read(archive)
    findings = {finding.code: finding for finding in findings_of(inventory, inventory)}

    for finding in findings["unreadable"], findings["baseline-unreadable"]:
        assert finding.details == (name,)
        assert advice in finding.message
        assert len(finding.message) <= MAX_FINDING_CHARS


@pytest.mark.slow
def test_a_hostile_name_is_escaped_in_the_terminal_and_on_the_page(tmp_path: Path) -> None:
    change = change_of(tmp_path, tgz(PACKAGE_JSON), tgz(PACKAGE_JSON, entry("package/./<x>\x1b[2J", "")))
    write_page(str(tmp_path / "page.html"), change, change.findings)

    assert "│ package/./<x>⟨U+001B⟩[2J" in draw_terminal_diff(change, OutputStyle())
    assert "package/./&lt;x&gt;⟨U+001B⟩[2J" in (tmp_path / "page.html").read_text()
