# SPDX-License-Identifier: Apache-2.0
"""A small interface to a browser tab, so that the same story can run in Chromium and in Firefox.

Playwright drives Chromium. It cannot drive Firefox ESR, so ``FirefoxTab`` speaks Marionette, which is the
WebDriver protocol that is built into Firefox. Firefox is tested only by ``.ci/run --deep firefox``.
"""

import json
import os
import shutil
import socket
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO, Final, Literal, cast

import pytest
from playwright.sync_api import Page

from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

BROWSERS: Final = ("chromium", pytest.param("firefox", marks=pytest.mark.deep("firefox")))
type ColorScheme = Literal["light", "dark"]
_PREFERENCES: Final = {
    "marionette.port": 0,  # Firefox chooses a free port, and writes it to a file in the profile.
    "security.webauth.webauthn_enable_softtoken": True,
    "security.webauth.webauthn_enable_usbtoken": False,
    "dom.events.testing.asyncClipboard": True,  # Tests can read the clipboard without a prompt.
    # Firefox never uses a proxy for the loopback interface, so this closed port blocks everything else.
    "network.proxy.type": 1,
    "network.proxy.http": "127.0.0.1",
    "network.proxy.http_port": 9,
    "network.proxy.ssl": "127.0.0.1",
    "network.proxy.ssl_port": 9,
}
# A Firefox window cannot be as narrow as a phone, so this script resizes the page inside the window.
_SET_APPEARANCE: Final = """
const [width, scheme] = arguments, page = gBrowser.selectedBrowser;
page.style.minWidth = page.style.maxWidth = `${width}px`;
page.browsingContext.prefersColorSchemeOverride = scheme;
"""


class Tab(ABC):
    """One browser tab. Elements are selected with XPath."""

    @abstractmethod
    def goto(self, url: str) -> None:
        """Load a page."""

    @abstractmethod
    def evaluate(self, expression: str) -> Any:
        """Return the value of a JavaScript expression, after waiting for it if it is a promise."""

    @abstractmethod
    def click(self, xpath: str) -> None:
        """Wait for an element and click it."""

    @abstractmethod
    def set_appearance(self, width: int, scheme: ColorScheme = "light") -> None:
        """Set the width of the viewport and the preferred color scheme."""

    def wait_for(self, expression: str) -> Any:
        """Wait until a JavaScript expression is truthy, and return its value."""
        return eventually(lambda: self.evaluate(expression), expression, pause=0.1)

    def wait_for_text(self, text: str) -> None:
        """Wait until the page shows a text."""
        self.wait_for(f"document.body.innerText.includes({json.dumps(text)})")


class ChromiumTab(Tab):
    """A tab in Chromium."""

    def __init__(self, page: Page) -> None:
        self._page = page

    def goto(self, url: str) -> None:
        self._page.goto(url)

    def evaluate(self, expression: str) -> Any:
        return self._page.evaluate(expression)

    def click(self, xpath: str) -> None:
        self._page.locator(f"xpath={xpath}").click()
        self._page.wait_for_load_state()

    def set_appearance(self, width: int, scheme: ColorScheme = "light") -> None:
        self._page.set_viewport_size({"width": width, "height": 700})
        self._page.emulate_media(color_scheme=scheme)


class FirefoxTab(Tab):
    """The only tab of a Firefox process. Use ``open_firefox`` to get one."""

    def __init__(self, connection: BinaryIO) -> None:
        self._connection = connection
        self._appearance: tuple[int, ColorScheme] = (1280, "light")
        self._read()  # Firefox starts with a greeting.
        self.call("WebDriver:NewSession")
        self.call("WebDriver:SetTimeouts", implicit=1000 * MAX_WAIT_SECONDS, script=1000 * MAX_WAIT_SECONDS)
        self.call("WebDriver:SetWindowRect", width=1366, height=900)

    def call(self, command: str, **parameters: object) -> Any:
        """Send a Marionette command, and return its result."""
        data = json.dumps([0, 1, command, parameters]).encode()
        self._connection.write(b"%d:%b" % (len(data), data))
        self._connection.flush()
        _, _, error, result = self._read()
        assert error is None, f"{command} failed: {error['message']}"
        return result.get("value", result) if isinstance(result, dict) else result

    def _read(self) -> Any:
        length = b""
        while (digit := self._connection.read(1)).isdigit():
            length += digit
        assert length, "Firefox closed the connection"
        return json.loads(self._connection.read(int(length)))

    def find(self, xpath: str) -> str:
        """Wait for an element, and return its WebDriver ID."""
        (element,) = self.call("WebDriver:FindElement", using="xpath", value=xpath).values()
        return str(element)

    def goto(self, url: str) -> None:
        self.call("WebDriver:Navigate", url="about:blank")  # Otherwise, a new fragment would load nothing.
        self.call("WebDriver:Navigate", url=url)
        self.set_appearance(*self._appearance)

    def evaluate(self, expression: str) -> Any:
        return self.call("WebDriver:ExecuteScript", script=f"return ({expression}\n)", args=[])

    def click(self, xpath: str) -> None:
        self.call("WebDriver:ElementClick", id=self.find(xpath))

    def set_appearance(self, width: int, scheme: ColorScheme = "light") -> None:
        self._appearance = width, scheme
        self.call("Marionette:SetContext", value="chrome")
        self.call("WebDriver:ExecuteScript", script=_SET_APPEARANCE, args=self._appearance)
        self.call("Marionette:SetContext", value="content")
        self.wait_for(f"innerWidth == {width} && matchMedia('(prefers-color-scheme: {scheme})').matches")


@contextmanager
def open_firefox(profile: Path) -> Iterator[FirefoxTab]:
    """Run a headless Firefox with a new profile in the given directory, or skip the test if there is none."""
    if (program := shutil.which("firefox-esr") or shutil.which("firefox")) is None:
        pytest.skip("the pages in a second browser, for lack of firefox-esr")
    lines = (f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in _PREFERENCES.items())
    (profile / "user.js").write_text("".join(lines))
    options = ["--headless", "--marionette", "--remote-allow-system-access", "--profile", str(profile)]
    environment = {**os.environ, "HOME": str(profile)}
    port_file = profile / "MarionetteActivePort"
    with subprocess.Popen([program, *options], env=environment) as process:
        try:
            port = eventually(lambda: port_file.read_text() if port_file.exists() else "", "Firefox to start")
            with (
                socket.create_connection(("127.0.0.1", int(port)), 2 * MAX_WAIT_SECONDS) as connection,
                connection.makefile("rwb") as stream,
            ):
                yield FirefoxTab(cast(BinaryIO, stream))
        finally:
            process.kill()
