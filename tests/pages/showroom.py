# SPDX-License-Identifier: Apache-2.0
"""The pages of an ``Office``, on loopback; and a month in which much happens."""

import http.client
from collections.abc import Collection, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from html import unescape
from re import sub
from typing import Any, cast

from quorumseal.record.findings import Finding
from quorumseal.record.marks import Mark
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.cases import load_case
from quorumseal.rules.history import History
from quorumseal.rules.notes import Evidence, Report
from quorumseal.rules.state import LogState
from quorumseal.seams.outlets import OutletHost
from quorumseal.value import replace
from quorumseal.wire.link import Published
from quorumseal_addons.pages.settings import PagesSettings
from quorumseal_addons.pages.web.app import make_app
from quorumseal_addons.pages.web.server import PagesServer
from tests.stage.documents import DAY, HOUR, MINUTE, subject
from tests.stage.office import POLICY
from tests.stage.records import BUILT, CarefulOffice

FOUNDED = datetime(2024, 1, 29, 9, tzinfo=UTC)
SCRIPT = Finding(
    code="install-script",
    mark=Mark.ALARM,
    says="A new script runs at installation",
    quotes=('package.json "postinstall": "node scripts/setup.js"',),
)
FAILED = Finding(
    code="tests-failed",
    mark=Mark.WARNING,
    says="1 of 412 tests failed",
    quotes=("tls: rejects an old certificate",),
)
CHANGED = Finding(code="changed", mark=Mark.FACT, says="7 files changed")
PATHS = (
    "/releases",
    "/releases/widget/2.4",
    "/releases/widget/2.3",
    "/releases/widget/2.1",
    "/people",
    "/audit",
    "/search?find=dan",
    "/nothing",
)


class OfficeHost:
    """As much of a coordinator as pages use."""

    def __init__(self, office: CarefulOffice) -> None:
        self.office = office

    def now(self) -> datetime:
        return self.office.now

    @contextmanager
    def log(self) -> Iterator[tuple[LogState, History]]:
        yield self.office.state, self.office.store

    def attachments(self, digests: Collection[str]) -> Mapping[str, Attachment]:
        return {each: self.office.attachments[each] for each in self.office.attachments.keys() & digests}

    def published(self, request: str) -> Published:
        bundle = self.office.bundle(load_case(self.office.store, request).request)
        return Published(bundle_name="widget.quorumseal.json", bundle=bundle, status=b"", places=())


@dataclass(frozen=True)
class Fetched:
    status: int
    headers: http.client.HTTPMessage
    html: str

    @property
    def text(self) -> str:
        return " ".join(unescape(sub(r"<[^>]*>", " ", self.html)).split())


@dataclass(frozen=True)
class Showroom:
    port: int

    def url(self, path: str) -> str:
        return f"http://127.0.0.1:{self.port}{path}"

    def get(self, path: str, method: str = "GET", **headers: str) -> Fetched:
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
            connection.request(
                method, path, headers={name.replace("_", "-"): each for name, each in headers.items()}
            )
            answer = connection.getresponse()
            return Fetched(answer.status, answer.headers, answer.read().decode())


@contextmanager
def showing(office: CarefulOffice, **settings: Any) -> Iterator[Showroom]:
    app = make_app(cast("OutletHost", OfficeHost(office)), PagesSettings(**settings))
    with closing(PagesServer("127.0.0.1:0", app)) as server:
        server.start()
        yield Showroom(server.port)


def busy_month() -> CarefulOffice:
    """1.0 is asked for in January, and approved in February like all others."""
    office = CarefulOffice(at=FOUNDED)
    office.now = FOUNDED + 2 * DAY + 12 * HOUR
    for version, hours, found in (("1.0", 4, ()), ("1.1", 1, ()), ("2.0", 7, (FAILED,)), ("2.1", 2, ())):
        asked = office.ask(version=version)
        office.wait(hours * HOUR + 5 * MINUTE)
        office.approve(asked, notes=office.found(CHANGED, *found))
        office.look()
        office.wait(2 * DAY)
    office.release("2.1", "revoke", notes=office.because("It loses data."))
    office.reject(office.ask(version="2.2"), "carol")
    office.change(rules=(replace(POLICY.rules[0], veto=frozenset()), *POLICY.rules[1:]))
    office.wait(DAY)
    urgent = office.release("2.3", "break-glass", notes=office.because("Logins fail for all EU customers."))
    office.wait(20 * HOUR)
    office.declare(Report, "alice", request=urgent.digest, text=office.attach("A certificate was missing."))
    office.approve(office.ask(version="2.3"), "bob", notes=office.found(CHANGED))
    evidence = (Evidence(name="tests.xml", attachment=office.attach("<tests/>")),)
    why = office.because("Faster start-up. All green, please be quick.", evidence=evidence)
    asked = office.ask(version="2.4", notes=why, artifacts=(subject("widget-2.4.tgz", b"2.4"),))
    office.wait(53 * MINUTE)
    office.approve(
        asked, "alice", notes=office.found(SCRIPT, FAILED, BUILT, CHANGED, why="Fetches our helper.")
    )
    office.ask(version="2.5")
    return office
