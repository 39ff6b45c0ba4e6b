# SPDX-License-Identifier: Apache-2.0
"""Fixtures for the browser, the coordinator, and the phone, which the tests in this package share."""

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from playwright.sync_api import Browser, sync_playwright

from tests.coordinator.dashboard.browsers import BROWSERS, open_firefox
from tests.coordinator.dashboard.phone.firefox_phone import FirefoxPhone, Phone
from tests.coordinator.dashboard.phone.harness import PhoneBrowser, PhoneRelay, open_phone_relay
from tests.harness.ports import free_address


@pytest.fixture(scope="package")
def chromium() -> Iterator[Browser]:
    if (program := shutil.which("chromium")) is None:
        pytest.skip("the approval page in a browser, for lack of chromium")
    # The page seems to come from the internet, and its coordinator is on this machine.
    options = ["--no-sandbox", "--disable-gpu", "--disable-features=LocalNetworkAccessChecks"]
    with (
        sync_playwright() as playwright,
        closing(playwright.chromium.launch(executable_path=program, args=options)) as browser,
    ):
        yield browser


@pytest.fixture(scope="package")
def acme(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PhoneRelay]:
    with open_phone_relay(f"sqlite:///{tmp_path_factory.mktemp('phone')}/log.db") as relayed:
        yield relayed


@pytest.fixture
def new_acme(tmp_path: Path) -> Iterator[PhoneRelay]:
    """An organization that is not shared with other tests."""
    with open_phone_relay(f"sqlite:///{tmp_path}/log.db") as org:
        yield org


@pytest.fixture
def pages() -> str:
    """The address at which a story's coordinator serves the dashboard."""
    return free_address()


@pytest.fixture(params=BROWSERS)
def new_phone(
    request: pytest.FixtureRequest, pages: str, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Phone]:
    """A phone without a passkey, in each browser, whose approval page calls the coordinator at ``pages``."""
    if request.param == "firefox":
        with (
            open_firefox(tmp_path_factory.mktemp("firefox")) as tab,
            closing(FirefoxPhone(tab, f"http://{pages}")) as firefox,
        ):
            yield firefox
    else:
        phone = PhoneBrowser(request.getfixturevalue("chromium"), f"http://{pages}")
        with closing(phone.context):
            yield phone


@pytest.fixture(scope="package")
def _device(chromium: Browser, acme: PhoneRelay) -> PhoneBrowser:
    return PhoneBrowser(chromium, acme.url)


@pytest.fixture
def phone(_device: PhoneBrowser, acme: PhoneRelay) -> PhoneBrowser:
    """The simulated phone, reset so that it has only pia's passkey."""
    _device.reset()
    _device.relay = acme
    return _device
