# SPDX-License-Identifier: Apache-2.0
"""Tests the dashboard in Chromium and, in a deep run, also in Firefox."""

from collections.abc import Callable, Iterator

import pytest
from playwright.sync_api import Browser, sync_playwright

from tests.coordinator.dashboard.accessibility import AXE, CHROMIUM, OVERFLOWS, VIOLATIONS
from tests.coordinator.dashboard.browsers import BROWSERS, ChromiumTab, ColorScheme, Tab, open_firefox
from tests.coordinator.dashboard.harness import FOUNDED, PATHS, DashboardHarness, showing
from tests.coordinator.dashboard.injection_strings import HOSTILE, HOSTILE_PATHS, org_that_says
from tests.harness.findings import org_with_findings

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not CHROMIUM, reason="the pages were not seen in a browser, for lack of chromium"),
]


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with sync_playwright() as playwright:
        arguments = ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        started = playwright.chromium.launch(executable_path=CHROMIUM, args=arguments)
        yield started
        started.close()


@pytest.fixture(scope="module", params=BROWSERS)
def tab(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tab]:
    if request.param == "firefox":
        with open_firefox(tmp_path_factory.mktemp("firefox")) as firefox:
            yield firefox
    else:
        browser: Browser = request.getfixturevalue("browser")
        with browser.new_context(permissions=["clipboard-read", "clipboard-write"]) as context:
            yield ChromiumTab(context.new_page())


def test_every_page_fits_the_viewport_and_passes_automated_wcag_checks(
    month: DashboardHarness, tab: Tab, count: Callable[..., int]
) -> None:
    looks: list[tuple[int, ColorScheme]] = [(320, "dark"), (1280, "light")]
    if count(0, deep=1):
        looks += [(320, "light"), (390, "light"), (390, "dark"), (1280, "dark")]
    main_paths = ("/releases", "/releases/widget/2.4", "/search?q=widget", "/people", "/audit")
    for path in PATHS if len(looks) > 2 else main_paths:
        tab.goto(month.url(path))
        tab.evaluate(f"(function () {{ {AXE}\n}}).call(window)")
        for width, scheme in looks:
            tab.set_appearance(width, scheme)
            assert tab.evaluate(VIOLATIONS) == [], (path, width, scheme)
            assert tab.evaluate(OVERFLOWS) is False, (path, width, scheme)


def test_hostile_text_runs_no_script_even_without_the_content_security_policy(browser: Browser) -> None:
    """This runs only in Chromium, because Firefox has no switch that disables the policy."""
    with (
        showing(org_that_says(HOSTILE), behind_sign_in=True) as pages,
        browser.new_context(bypass_csp=True, viewport={"width": 320, "height": 700}) as context,
    ):
        page = context.new_page()
        for path in HOSTILE_PATHS:
            page.goto(pages.url(path))
            assert page.evaluate("window.ran") is None, path
            assert page.evaluate(OVERFLOWS) is False, path
            assert "window.ran" in page.inner_text("main")


def test_a_page_updates_live_copies_its_command_and_blocks_html_injection(tab: Tab) -> None:
    org = org_with_findings(at=FOUNDED)
    asked = org.submit_request()
    with showing(org) as pages:
        tab.goto(pages.url("/releases/widget/1.0"))
        tab.click("//*[@aria-label = 'Copy the command']")
        tab.wait_for("document.querySelector('.copied') != null")
        assert tab.evaluate("navigator.clipboard.readText()") == "quorumseal approve widget@1.0"
        org.approve(asked, "alice")
        tab.wait_for("document.querySelector('main').textContent.includes('alice approved')")
        assert tab.evaluate("document.activeElement.ariaLabel") == "Copy the command"
        refusal = tab.evaluate(
            "(() => { try { document.body.innerHTML = 'x' } catch (e) { return e.message } })()"
        )
        assert "TrustedHTML" in refusal or "Sink type mismatch" in refusal  # The second text is Firefox's.
