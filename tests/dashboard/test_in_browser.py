# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard in Chromium."""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import axe_playwright_python  # type: ignore[import-untyped]
import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from tests.audit.harness import AuditHarness, hand_over, run
from tests.dashboard.harness import FOUNDED, PATHS, DashboardHarness, showing
from tests.dashboard.injection_strings import HOSTILE, HOSTILE_PATHS, org_that_says
from tests.harness.org_with_findings import OrgWithFindings

CHROMIUM = shutil.which("chromium")
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not CHROMIUM, reason="the pages were not seen in a browser, for lack of chromium"),
]
AXE = (Path(axe_playwright_python.__file__).parent / "axe.min.js").read_text()
VIOLATIONS = """async () => {
  const runOnly = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];
  const found = await axe.run(document, {runOnly, resultTypes: ["violations"]});
  return found.violations.map((violation) => `${violation.id}: ${violation.nodes[0].html}`);
}"""
OVERFLOWS = """() => [document.documentElement, ...document.querySelectorAll(".card")]
  .some((element) => element.scrollWidth > element.clientWidth)"""


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        arguments = ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        started = playwright.chromium.launch(executable_path=CHROMIUM, args=arguments)
        yield started
        started.close()


@pytest.fixture(scope="module")
def page(browser: Browser) -> Iterator[Page]:
    with browser.new_context(permissions=["clipboard-read", "clipboard-write"]) as context:
        yield context.new_page()


def test_every_page_fits_and_meets_wcag_as_far_as_a_program_can_tell(
    month: DashboardHarness, page: Page, count: Callable[..., int]
) -> None:
    looks = [(320, "dark"), (1280, "light")]
    if count(0, deep=1):
        looks += [(320, "light"), (390, "light"), (390, "dark"), (1280, "dark")]
    for path in PATHS if len(looks) > 2 else ("/releases", "/releases/widget/2.4", "/people", "/audit"):
        page.goto(month.url(path))
        page.evaluate(AXE)
        for width, scheme in looks:
            page.set_viewport_size({"width": width, "height": 700})
            page.emulate_media(color_scheme="dark" if scheme == "dark" else "light")
            assert (page.evaluate(VIOLATIONS), page.evaluate(OVERFLOWS)) == ([], False), (path, width, scheme)


def test_hostile_text_runs_no_script_even_without_the_content_security_policy(browser: Browser) -> None:
    with (
        showing(org_that_says(HOSTILE), behind_sign_in=True) as pages,
        browser.new_context(bypass_csp=True, viewport={"width": 320, "height": 700}) as context,
    ):
        page = context.new_page()
        for path in (*HOSTILE_PATHS, f"/search?find={HOSTILE[2]}"):
            page.goto(pages.url(path))
            assert (page.evaluate("window.ran"), page.evaluate(OVERFLOWS)) == (None, False), path
            assert "window.ran" in page.inner_text("main")


def test_a_page_follows_the_log_copies_its_command_and_allows_no_other_script(page: Page) -> None:
    org = OrgWithFindings(at=FOUNDED)
    asked = org.submit_request()
    with showing(org) as pages:
        page.goto(pages.url("/releases/widget/1.0"))
        page.get_by_label("Copy the command").click()
        expect(page.locator(".copied")).to_be_attached(timeout=60_000)
        assert page.evaluate("navigator.clipboard.readText()") == "quorumseal approve widget@1.0"
        org.approve(asked, "alice")
        expect(page.locator("main")).to_contain_text("alice approved", timeout=60_000)
        expect(page.get_by_label("Copy the command")).to_be_focused()
        assert "TrustedHTML" in page.evaluate(
            "() => { try { document.body.innerHTML = 'x' } catch (e) { return e.message } }"
        )


def test_a_packs_pages_open_as_files_with_their_style(
    page: Page, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    org = AuditHarness()
    org.release()
    assert run(f"audit export pack --log {hand_over(org)}").exit == 0
    page.goto((tmp_path / "pack/pages/index.html").as_uri())
    page.get_by_role("link", name="Releases").click()
    page.get_by_role("link", name="widget 1.0").click()
    expect(page.locator("h1")).to_have_text("widget 1.0")
    expect(page.locator("h1")).to_have_css("font-weight", "600")
