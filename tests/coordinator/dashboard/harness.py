# SPDX-License-Identifier: Apache-2.0
"""Serves the dashboard of a test organization on a loopback address, and builds a month of sample data."""

import http.client
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from html import unescape
from re import findall, sub
from typing import Any, cast

from coordinator.dashboard.app import make_app
from coordinator.dashboard.server import HttpServer
from coordinator.dashboard.settings import DashboardSettings
from coordinator.services.context import ServiceContext
from quorumseal.frozen import replace
from quorumseal.record.finding_types import Finding
from quorumseal.record.severity import Severity
from quorumseal.statements.notes import Evidence, Report
from tests.coordinator.fake_context import FakeContext
from tests.harness.documents import DAY, HOUR, MINUTE, subject
from tests.harness.findings import BUILT, org_with_findings
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.suggested_commands import check_suggested_commands
from tests.harness.waiting import MAX_WAIT_SECONDS

FOUNDED = datetime(2024, 1, 29, 9, tzinfo=UTC)
SCRIPT = Finding(
    code="install-script",
    severity=Severity.CRITICAL,
    message="A new script runs at installation",
    details=('package.json "postinstall": "node scripts/setup.js"',),
)
FAILED = Finding(
    code="tests-failed",
    severity=Severity.WARNING,
    message="1 of 412 tests failed",
    details=("tls: rejects an old certificate",),
)
CHANGED = Finding(code="changed", severity=Severity.FACT, message="7 files changed")
PATHS = (
    "/releases",
    "/releases/widget/2.4",
    "/releases/widget/2.3",
    "/releases/widget/2.1",
    "/search?q=widget",
    "/people",
    "/audit",
    "/nothing",
)


@dataclass(frozen=True)
class PageResponse:
    status: int
    headers: http.client.HTTPMessage
    html: str

    def __post_init__(self) -> None:
        for code in findall("<code>(.*?)</code>", sub("<blockquote.*?</blockquote>", "", self.html)):
            check_suggested_commands(unescape(sub("<[^>]*>", "", code)))

    @property
    def text(self) -> str:
        return " ".join(unescape(sub(r"<[^>]*>", " ", self.html)).split())


@dataclass(frozen=True)
class DashboardHarness:
    port: int

    def url(self, path: str) -> str:
        return f"http://127.0.0.1:{self.port}{path}"

    def get(self, path: str, method: str = "GET", **headers: str) -> PageResponse:
        with closing(
            http.client.HTTPConnection("127.0.0.1", self.port, timeout=MAX_WAIT_SECONDS)
        ) as connection:
            connection.request(
                method, path, headers={name.replace("_", "-"): value for name, value in headers.items()}
            )
            answer = connection.getresponse()
            return PageResponse(answer.status, answer.headers, answer.read().decode())


@contextmanager
def showing(org: InMemoryOrg, **settings: Any) -> Iterator[DashboardHarness]:
    app = make_app(cast(ServiceContext, FakeContext(org)), DashboardSettings(**settings))
    with closing(HttpServer("127.0.0.1:0", app)) as server:
        server.start()
        yield DashboardHarness(server.port)


def busy_month() -> InMemoryOrg:
    """Return an organization with many releases. Only 1.0 is requested in January, not February."""
    org = org_with_findings(at=FOUNDED)
    org.now = FOUNDED + 2 * DAY + 12 * HOUR
    for version, hours, found in (("1.0", 4, ()), ("1.1", 1, ()), ("2.0", 7, (FAILED,)), ("2.1", 2, ())):
        asked = org.submit_request(version=version)
        org.wait(hours * HOUR + 5 * MINUTE)
        org.approve(asked, notes=org.decision_notes(CHANGED, *found))
        org.cosign_checkpoint()
        org.wait(2 * DAY)
    org.release("2.1", "revoke", notes=org.request_notes("It loses data."))
    org.reject(org.submit_request(version="2.2"), "carol")
    org.change(rules=(replace(POLICY.rules[0], veto=frozenset()), *POLICY.rules[1:]))
    org.wait(DAY)
    urgent = org.release("2.3", "break-glass", notes=org.request_notes("Logins fail for all EU customers."))
    org.wait(20 * HOUR)
    org.declare(Report, "alice", request=urgent.digest, text=org.attach("A certificate was missing."))
    org.approve(org.submit_request(version="2.3"), "bob", notes=org.decision_notes(CHANGED))
    evidence = (Evidence(name="tests.xml", attachment=org.attach("<tests/>")),)
    why = org.request_notes("Faster start-up. All green, please be quick.", evidence=evidence)
    asked = org.submit_request(version="2.4", notes=why, artifacts=(subject("widget-2.4.tgz", b"2.4"),))
    org.wait(53 * MINUTE)
    org.approve(
        asked, "alice", notes=org.decision_notes(SCRIPT, FAILED, BUILT, CHANGED, why="Fetches our helper.")
    )
    org.submit_request(version="2.5")
    return org
