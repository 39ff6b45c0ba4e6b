# SPDX-License-Identifier: Apache-2.0
"""A simulated phone (Chromium with a virtual authenticator), and a local coordinator for it to call.

A release needs two engineers and pia, who has only her phone.  Two engineers can break the glass.
"""

import os
import re
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from datetime import timedelta
from typing import Any, Final

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from playwright.sync_api import Browser, Route

from coordinator.dashboard.app import make_app
from coordinator.dashboard.server import HttpServer
from coordinator.dashboard.settings import DashboardSettings
from coordinator.services.passkey_links import passkey_link
from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.policy import Action
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.pages.approval_page import write_page
from quorumseal.record.finding_types import Finding, write_findings
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, make_record
from quorumseal.record.severity import Severity
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.vetoes import vetoes_of
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes, RequestNotes, Veto
from tests.coordinator.dashboard.browsers import ChromiumTab
from tests.coordinator.notifications.harness import MailReceiver
from tests.harness.authenticators import PAGE
from tests.harness.documents import (
    DAY,
    approval,
    names,
    need,
    rejection,
    request,
    rule,
    sign,
    signer,
    subject,
)
from tests.harness.grpc_org import GrpcOrg, now
from tests.harness.in_memory_org import POLICY, SETTINGS
from tests.harness.keys import secret
from tests.harness.waiting import eventually

SCRIPT: Final = Finding(
    code="install-script",
    severity=Severity.CRITICAL,
    message="A new script runs at installation",
    details=('"postinstall": "node scripts/setup.js"',),
)
FAILED: Final = Finding(
    code="tests-failed",
    severity=Severity.WARNING,
    message="1 of 412 tests failed, rita reports",
    details=("tls: rejects an expired certificate",),
)
CHANGED: Final = Finding(code="changed", severity=Severity.FACT, message="4 files changed since 0.9")
_ASKERS: Final = "engineering managers"
_THREE: Final = (need("engineering", 2), need("product"))
_TWO: Final = (need("engineering"), need("product"))


def attach(content: bytes | str) -> Attachment:
    return Attachment.of(content.encode() if isinstance(content, str) else content, salt=os.urandom(16))


def emailed_link(receiver: MailReceiver, name: str, subject: str) -> str:
    """Wait for an email to a person whose subject contains the given text, and return its approval link."""

    def links() -> list[str]:
        mails = (mail for mail in receiver.mails if name in mail["To"] and subject in mail["Subject"])
        return [link for mail in mails for link in re.findall(r"\S+/#\S+", mail.get_content())]

    return eventually(links, f"an email to {name} about {subject!r}", pause=0.1)[-1]


class PhoneRelay:
    """The dashboard that relays a phone's decisions to a ``GrpcOrg``, and the requests that it shows.

    By default, each request is for a new version.
    """

    def __init__(self, org: GrpcOrg) -> None:
        self.org = org
        self.host = org.service_context()
        app = make_app(self.host, DashboardSettings(approval_page=PAGE))
        pages = org.enter_context(closing(HttpServer("127.0.0.1:0", app)))
        pages.start()
        self.port = pages.port
        self.url = f"http://127.0.0.1:{pages.port}"
        self._versions = 0

    def submit_request(
        self,
        action: str = "release",
        version: str = "",
        why: str = "Faster.",
        ticket: str | None = None,
        escalates: str | None = None,
        **changes: Any,
    ) -> Request:
        self._versions += 1
        version = version or f"{self._versions}.0"
        reason = attach(why)
        with self.host.log() as (_, history):
            vetoes = vetoes_of(history, Action(action), "widget", version) or None
        notes = RequestNotes(
            deadline=now() + DAY, reason=reason.digest, ticket=ticket, vetoes=vetoes, escalates=escalates
        ).to_json()
        artifacts = (subject(content=version.encode()),)
        asked = request(
            "rita",
            self.org.state.policy,
            now(),
            action,
            version=version,
            notes=notes,
            artifacts=artifacts,
            **changes,
        )
        self.host.submit(sign(asked, "rita"), [reason])
        return asked

    def approve(
        self, asked: Request, by: str, *findings: Finding, why: str = "", content: bytes = b""
    ) -> Request:
        """Have the named engineers approve with their agents, signing the given findings."""
        for label in by.split():
            attached = [attach(content or write_findings(findings))]
            if why:
                attached.append(attach(why))
            notes = DecisionNotes(findings=attached[0].digest, reason=attached[1].digest if why else None)
            self.host.submit(approval(label, asked, now(), "engineering", notes=notes.to_json()), attached)
        return asked

    def reject(self, asked: Request, by: str, why: str = "No.", role: str = "engineering") -> None:
        notes = DecisionNotes(reason=(reason := attach(why)).digest).to_json()
        rejected = read_payload(rejection(by, asked, now(), role).payload, Rejection)
        self.host.submit(sign(replace(rejected, notes=notes), by), [reason])

    def veto(self, version: str) -> None:
        """Have carol veto a version with her agent."""
        reason = attach("Malware.")
        veto = Veto(
            signer="carol",
            signed_at=now(),
            first_policy=self.org.state.policy.lineage[0],
            product="widget",
            version=version,
            action=Action.RELEASE,
            reason=reason.digest,
        )
        self.host.submit(sign(veto, "carol"), [reason])

    def link_to(self, digest: str, name: str = "pia") -> str:
        """Return the link that a person's notification about a request would contain."""
        return passkey_link(self.host, PAGE, digest, name)

    def clean_request(self) -> Request:
        """Return a new request that both engineers approved without any warnings."""
        return self.approve(self.submit_request(), "alice bob", CHANGED)

    def released(self) -> str:
        """Return the version of a new release."""
        asked = self.clean_request()
        self.host.submit(approval("quinn/phone", asked, now(), "product"), [])
        return asked.version

    def record(self, asked: Request) -> ReleaseRecord:
        with self.host.log() as (state, history):
            cases = ceremonies_of(history, asked.product, asked.version)
            return make_record(
                cases, state, history, self.host.attachments(digests_to_read(cases, history)), at=now()
            )

    def accepted_warnings(self, asked: Request) -> set[str]:
        """Return the codes of the warnings that pia accepted, according to the record."""
        seats = self.record(asked).request(asked.digest).roles
        return next(
            set(counted_approval.accepted_warnings)
            for role in seats
            for counted_approval in role.approvals
            if counted_approval.signer == "pia"
        )


@contextmanager
def open_phone_relay(
    database: str, veto_window: timedelta = DAY, *, has_rebuilder: bool = False, pias_role: str = "product"
) -> Iterator[PhoneRelay]:
    """Yield the relay of a new organization in which pia and quinn approve with their phones."""
    signers = (
        *(member for member in POLICY.signers if member.name != "alice"),
        signer("alice alice/stick alice/p256 alice/p256-stick alice/stolen", "engineering"),
        signer("erin", "engineering"),
        signer("pia/phone", pias_role),
        signer("quinn/phone", "product"),
    )
    quorum: tuple[RoleRequirement, ...] = _THREE
    if has_rebuilder:
        signers += (signer("rebuilder", "builders", machine=True),)
        quorum += (need("builders"),)
    rules = (
        rule("release", quorum, _ASKERS, veto=names("product security"), waivable=names("scan")),
        rule("revoke", _TWO, _ASKERS),
        rule("hold", _TWO, _ASKERS),
        rule("break-glass", (need("engineering", 2),), _ASKERS, veto=names("product")),
    )
    settings = replace(SETTINGS, veto_window=veto_window).to_json()
    with GrpcOrg(database, founded=False) as org:
        org.adopt_first_policy(signers=signers, rules=rules, notes=settings)
        yield PhoneRelay(org)


class PhoneBrowser:
    """Drives the approval page as a user would."""

    relay: PhoneRelay
    """The organization that issues the link when ``open`` is given a request."""

    def __init__(self, browser: Browser, coordinator: str) -> None:
        self.context = browser.new_context(viewport={"width": 390, "height": 844}, has_touch=True)
        self.context.set_default_timeout(20_000)
        self.page = self.context.new_page()
        self._honest = write_page(coordinator)
        self.tab = ChromiumTab(self.page)
        self.origin = PAGE
        self.hosted = self._honest
        self.page.route(f"{PAGE}/**", lambda route: route.fulfill(body=self.hosted, content_type="text/html"))
        self._devtools = self.context.new_cdp_session(self.page)
        self._devtools.send("WebAuthn.enable")
        options = {"protocol": "ctap2", "transport": "internal", "hasResidentKey": True}
        options |= {"hasUserVerification": True, "isUserVerified": True}
        self._device = self._devtools.send("WebAuthn.addVirtualAuthenticator", {"options": options})

    def keep(self, label: str) -> None:
        """Replace the phone's passkeys with the passkey that has this label."""
        key: Any = secret(label)
        private = ec.derive_private_key(int.from_bytes(key.bare.scalar), ec.SECP256R1())
        der = private.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
        credential = {
            "credentialId": "AAAA",
            "userHandle": "AAAA",
            "isResidentCredential": True,
            "signCount": 0,
        }
        credential |= {"rpId": PAGE.removeprefix("https://"), "privateKey": b64encode(der).decode()}
        self._devtools.send("WebAuthn.clearCredentials", self._device)
        self._devtools.send("WebAuthn.addCredential", {**self._device, "credential": credential})

    @property
    def signatures(self) -> int:
        found = self._devtools.send("WebAuthn.getCredentials", self._device)["credentials"]
        return sum(int(credential["signCount"]) for credential in found)

    def lie(self, change: Callable[[Any], object]) -> None:
        """Simulate a malicious coordinator by modifying its responses about requests."""

        def answer(route: Route) -> None:
            honest = route.fetch(headers={"origin": PAGE})
            change(said := honest.json())
            route.fulfill(json=said, headers={"access-control-allow-origin": PAGE})

        self.page.route("**/phone/requests/**", answer)

    def reset(self) -> None:
        for path in ("requests/**", "decisions"):
            self.page.unroute(f"**/phone/{path}")
        self.hosted = self._honest
        self.keep("pia/phone")

    def open(self, link: Request | str) -> str:
        """Open a link, or pia's link for a request, and return the page's heading."""
        link = link if isinstance(link, str) else self.relay.link_to(link.digest)
        self.page.goto(link.replace("/#", f"/?{os.urandom(4).hex()}#", 1))  # so that it loads anew
        return self.page.locator("h1:not(:text('Loading'))").inner_text()

    def tap(self, button: str, then: str = "") -> str:
        """Tap a button and wait for the text ``then``, or for an error message if ``then`` is empty."""
        self.page.evaluate("document.getAnimations().forEach(animation => animation.finish())")
        self.page.get_by_role("button", name=button, exact=True).tap()
        return (self.page.get_by_text(then).first if then else self.page.locator("#news.bad")).inner_text()

    def write(self, text: str) -> None:
        self.page.get_by_role("textbox").fill(text)

    @property
    def words(self) -> str:
        """The page's visible text, excluding collapsed sections."""
        return " ".join(self.page.locator("main").inner_text().split())

    @property
    def buttons(self) -> list[str]:
        return self.page.get_by_role("button").all_inner_texts()


COORDINATOR_SETTINGS = """
[dashboard]
listen = "{pages}"
url = "http://{pages}"
behind_sign_in = true
approval_page = "{page}"
[notifications.mail]
kind = "mail"
server = "127.0.0.1:{port}"
security = "plain"
sender = "quorumseal@acme.example"
to.alice = "alice@acme.example"
to.bob = "bob@acme.example"
to.pia = "pia@acme.example"
"""
