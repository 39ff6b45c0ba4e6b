# SPDX-License-Identifier: Apache-2.0
"""A simulated phone that runs Firefox, for the stories that also run on Chromium's ``PhoneBrowser``.

The approval page calls Firefox's own WebAuthn implementation, and no script in the page is replaced. Only the
device is simulated: Marionette adds a virtual CTAP 2.1 authenticator, which is part of Firefox. It stores
discoverable credentials, and always reports that the user consented and was verified. This is desktop Firefox
at the width of a phone, so taps are mouse clicks, and the page is served from ``http://localhost``.
"""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from quorumseal.pages.approval_page import write_page
from tests.coordinator.dashboard.browsers import FirefoxTab
from tests.coordinator.dashboard.phone.harness import PhoneBrowser


class FirefoxPhone(ThreadingHTTPServer):
    """Hosts the approval page, and drives it as a user would. See ``PhoneBrowser`` for the methods."""

    def __init__(self, tab: FirefoxTab, coordinator: str) -> None:
        super().__init__(("127.0.0.1", 0), _PageHandler)
        self.tab = tab
        self.hosted = write_page(coordinator)
        self.origin = f"http://localhost:{self.server_port}"
        tab.set_appearance(390)
        self._device = tab.call(
            "WebAuthn:AddVirtualAuthenticator",
            protocol="ctap2_1",
            transport="internal",
            hasResidentKey=True,
            hasUserVerification=True,
            isUserVerified=True,
            isUserConsenting=True,
        )
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()

    @property
    def signatures(self) -> int:
        found = self.tab.call("WebAuthn:GetCredentials", authenticatorId=self._device)
        return sum(int(credential["signCount"]) for credential in found)

    def open(self, link: str) -> str:
        self.tab.goto(link)
        self.tab.find("//h1[not(contains(., 'Loading'))]")
        self._check_fits()
        return str(self.tab.evaluate("document.querySelector('h1').innerText"))

    def tap(self, button: str, then: str) -> None:
        self.tab.evaluate("document.getAnimations().forEach(animation => animation.finish())")
        self.tab.click(f"//button[normalize-space() = '{button}']")
        self.tab.wait_for_text(then)
        self._check_fits()

    def write(self, text: str) -> None:
        self.tab.call("WebDriver:ElementSendKeys", id=self.tab.find("//textarea"), text=text)

    @property
    def words(self) -> str:
        return " ".join(self.tab.evaluate("document.querySelector('main').innerText").split())

    def _check_fits(self) -> None:
        assert self.tab.evaluate("document.documentElement.scrollWidth <= innerWidth"), self.words


class _PageHandler(BaseHTTPRequestHandler):
    server: FirefoxPhone

    def do_GET(self) -> None:
        self.send_response_only(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(self.server.hosted)


type Phone = PhoneBrowser | FirefoxPhone
