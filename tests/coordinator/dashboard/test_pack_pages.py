# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard pages in an audit pack, and that only packs need Jinja."""

import sys
from pathlib import Path

import pytest

from tests.auditor.harness import auditable_org, export_for_audit, run
from tests.coordinator.dashboard.harness import SCRIPT

pytestmark = pytest.mark.slow
CHECK = "audit check pack --trust trust.json"


@pytest.fixture
def export(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    monkeypatch.chdir(tmp_path)
    org = auditable_org()
    org.approve(org.submit_request(), notes=org.decision_notes(SCRIPT))
    org.cosign_checkpoint()
    return f"audit export pack --log {export_for_audit(org)}"


def test_audit_pack_pages_have_no_scripts_and_a_modified_page_is_detected(export: str) -> None:
    assert "pack/pages/index.html" in run(export).out
    pages = {path.name: path.read_text() for path in Path("pack/pages").glob("*.html")}
    assert "Approved despite critical findings <span>1" in pages["index.html"]
    assert "audit check DIRECTORY --trust" in pages["index.html"]
    assert sum("postinstall" in html for name, html in pages.items() if name.startswith("release-")) == 1
    assert sum(f'href="{name}"' in pages["index.html"] for name in pages if name.startswith("release-")) == 1
    assert not any("<script" in page or 'href="/' in page for page in pages.values())
    assert "does not match" not in run(CHECK).text
    Path("pack/pages/index.html").write_text("All is well")
    assert "pages/index.html does not match the log" in run(CHECK).text


def test_without_jinja_a_pack_is_refused_but_a_log_export_is_audited(
    export: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    run(export)
    for module in ("auditor.pack_pages", "quorumseal.pages.rendering"):
        monkeypatch.delitem(sys.modules, module)
    monkeypatch.setitem(sys.modules, "jinja2", None)
    assert run(CHECK).code == "usage.install"
    assert "1 exception" in run("audit check log --trust trust.json").text
