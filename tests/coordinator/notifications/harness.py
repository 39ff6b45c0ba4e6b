# SPDX-License-Identifier: Apache-2.0
"""A test organization with a dispatcher and a simulated clock, and real receivers on a loopback address."""

import asyncio
import ssl
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from email import message_from_bytes, policy
from email.message import EmailMessage
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import cast

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import SMTP, AuthResult, Envelope

from coordinator.notifications.dispatcher import ChannelDispatcher
from coordinator.services.context import ServiceContext
from coordinator.services.passkey_links import passkey_link
from quorumseal.channels.notification import Message, Notification, SendError
from quorumseal.channels.settings import NotificationSettings
from tests.coordinator.fake_context import FakeContext
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.ports import free_port
from tests.harness.suggested_commands import check_suggested_commands

EVERYBODY = "alice audit bob carol dan rita"


class FakeChannel:
    """A fake channel that accepts every message unless it is configured to fail."""

    def __init__(self) -> None:
        self.messages = list[Message]()
        self.full = set[str]()
        self.unknown = {"ci"}
        self.is_down = False
        self.is_personal = True
        self.combines_messages = False

    def reaches(self, name: str) -> bool:
        return name not in self.unknown

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        return [(name,) for name in names]

    def send(self, message: Message, *, at: datetime) -> None:  # noqa: ARG002
        if self.is_down or message.to[0] in self.full:
            raise SendError("it refuses", is_down=self.is_down)
        check_suggested_commands("\n".join([message.command, *message.notification.paragraphs]))
        self.messages.append(message)


class Notifier:
    """Runs the real dispatcher on an organization's log, and collects the messages in a fake channel."""

    def __init__(self, org: InMemoryOrg, *, is_on: bool = True, is_email: bool = False) -> None:
        self.org = org
        self.host = FakeContext(org)
        self.inbox = FakeChannel()
        self.inbox.combines_messages = is_email
        self.restart()
        if is_on:
            self.dispatch()

    def restart(self) -> None:
        settings = NotificationSettings(
            channels={"inbox": self.inbox}, dashboard="https://releases.acme.example"
        )
        self.dispatcher = ChannelDispatcher(cast(ServiceContext, self.host), settings, "inbox")

    def dispatch(self, after: timedelta = timedelta(0)) -> dict[str, str]:
        """Let time pass, and return the new subjects with their recipients."""
        self.org.wait(after)
        self.inbox.messages.clear()
        while self.dispatcher.work():
            pass
        subjects = {message.subject for message in self.inbox.messages}
        return {
            subject: " ".join(
                sorted(message.to[0] for message in self.inbox.messages if message.subject == subject)
            )
            for subject in subjects
        }

    def phone_link(self, request: str, name: str) -> str:
        return passkey_link(cast(ServiceContext, self.host), "https://approve.acme.example", request, name)

    def message(self, name: str, kind: str | None = None) -> Message:
        own = (message for message in self.inbox.messages if name in message.to)
        (found,) = (message for message in own if kind in (None, message.notification.kind))
        return found


class WebReceiver(ThreadingHTTPServer):
    """An HTTP receiver that returns a fixed status, or responds endlessly slowly if that is None."""

    def __init__(self, status: int | None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.status = status
        self.is_over = threading.Event()
        self.got = list[tuple[dict[str, str], bytes]]()
        self.url = f"http://127.0.0.1:{self.server_address[1]}/secret-path"

    def handle_error(self, *_: object) -> None:
        """Ignore the error that occurs when the client disconnects."""


class _Handler(BaseHTTPRequestHandler):
    server: WebReceiver

    def do_POST(self) -> None:
        self.server.got.append((dict(self.headers), self.rfile.read(int(self.headers["Content-Length"]))))
        while self.server.status is None and not self.server.is_over.wait(0.05):
            self.wfile.write(b" ")
        self.wfile.write(b"HTTP/1.1 %d X\r\nLocation: /elsewhere\r\n\r\n" % (self.server.status or 200))


@contextmanager
def web_receiver(status: int | None = 204) -> Iterator[WebReceiver]:
    with WebReceiver(status) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.is_over.set()
            server.shutdown()


class MailReceiver:
    """Collects the emails that aiosmtpd has accepted."""

    def __init__(self) -> None:
        self.port = free_port()
        self.mails = list[EmailMessage]()
        self.answer = "250 OK"
        self.refused: set[str] = set()

    async def handle_RCPT(self, _: object, __: object, envelope: Envelope, address: str, ___: object) -> str:  # noqa: N802
        if address in self.refused:
            return "550 No such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _: object, __: object, envelope: Envelope) -> str:  # noqa: N802
        self.mails.append(message_from_bytes(envelope.original_content or b"", policy=policy.default))
        return self.answer


class _ClosingController(Controller):
    """Closes the connections that are open when it stops. aiosmtpd leaves them to the garbage collector."""

    _sessions: tuple[SMTP, ...] = ()

    def factory(self) -> SMTP:
        self._sessions += (SMTP(self.handler, **self.SMTP_kwargs),)
        return self._sessions[-1]

    def stop(self, no_assert: bool = False) -> None:
        asyncio.run_coroutine_threadsafe(self._close_connections(), self.loop).result()
        super().stop(no_assert)

    async def _close_connections(self) -> None:
        assert isinstance(self.server, asyncio.Server)
        for listener in self.server.sockets:
            self.loop.remove_reader(listener)
        for _ in range(3):  # A connection that was just accepted gets its session in these iterations.
            await asyncio.sleep(0)
        for session in self._sessions:
            if isinstance(session.transport, asyncio.Transport):
                session.transport.abort()


@contextmanager
def mail_receiver(security: str = "plain", tls: ssl.SSLContext | None = None) -> Iterator[MailReceiver]:
    """Run an SMTP server. With TLS, it requires the password ``hunter2``."""
    receiver = MailReceiver()
    controller = _ClosingController(
        receiver,
        hostname="127.0.0.1",
        port=receiver.port,
        server_hostname="mail.acme.example",
        ssl_context=tls if security == "tls" else None,
        tls_context=tls if security == "starttls" else None,
        authenticator=lambda *given: AuthResult(success=given[-1].password == b"hunter2", handled=False),
        auth_required=security == "starttls",
        auth_require_tls=security != "tls",
    )
    controller.start()
    try:
        yield receiver
    finally:
        controller.stop()


MESSAGE = Message(
    id="ab" * 32,
    organization="acme",
    release="widget@1.0",
    notification=Notification(
        kind="decide",
        about="",
        at=datetime(2026, 11, 20, 14, tzinfo=UTC),
        to=frozenset({"alice"}),
        subject="",
        paragraphs=("rita asks <!channel>.", "It waits for you."),
    ),
    to=("alice",),
    subject="Please review widget 1.0",
    command="quorumseal review widget@1.0",
    link=f"https://approve.acme.example/#{'0' * 64}/alice",
)
