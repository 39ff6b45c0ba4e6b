# SPDX-License-Identifier: Apache-2.0
from collections.abc import Iterator

import pytest

from tests.coordinator.dashboard.harness import DashboardHarness, busy_month, showing


@pytest.fixture(scope="session")
def month() -> Iterator[DashboardHarness]:
    with showing(busy_month(), url="https://audit.acme.example", behind_sign_in=True) as showroom:
        yield showroom
