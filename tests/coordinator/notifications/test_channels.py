# SPDX-License-Identifier: Apache-2.0
"""Tests the settings and the channels against real receivers and the libraries that receivers use."""

import json
import socket
import ssl
import threading
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest
import standardwebhooks
from cloudevents.core.bindings.http import HTTPMessage, from_http_event

from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.server.services import SERVICES
from quorumseal.channels.email_channel import EmailChannel
from quorumseal.channels.notification import Channel, SendError
from quorumseal.channels.settings import read_settings
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.system.services import start_services
from quorumseal.system.settings import reading_settings
from tests.coordinator.notifications.harness import MESSAGE, mail_receiver, web_receiver
from tests.harness.company_authority import CompanyAuthority
from tests.harness.grpc_org import GrpcOrg
from tests.harness.waiting import eventually, join_thread

SECRETS = [f"whsec_{b64encode(bytes([byte]) * 24).decode()}" for byte in range(3)]
MAIL = 'kind = "mail"\nsender = "quorumseal@acme.example"\nto.alice = "alice@acme.example"\n'
LOGIN = 'user = "quorumseal"\npassword_file = "secret"\n'
WEBHOOK = 'kind = "webhook"\nsecret_file = "secret"\n'
SLACK = 'kind = "slack"\nurl_file = "secret"\n'


def channel_of(directory: Path, table: str, secret: str = SECRETS[0]) -> Channel:
    (directory / "secret").write_text(secret + "\n")
    (directory / "coordinator.toml").write_text(f"[notifications.it]\n{table}")
    with reading_settings(directory / "coordinator.toml", "notifications") as fields:
        return read_settings(fields, directory).channels["it"]


def failure_of(channel: Channel) -> str:
    with pytest.raises(SendError) as raised:
        channel.send(MESSAGE, at=datetime.now(UTC))
    return raised.value.reason


@pytest.fixture
def tls(tmp_path: Path) -> ssl.SSLContext:
    return CompanyAuthority(tmp_path).certify()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Session.login_data")
@pytest.mark.parametrize("security", ["starttls", "tls"])
def test_email_over_tls_needs_a_trusted_certificate_and_a_valid_login(
    security: str, tmp_path: Path, tls: ssl.SSLContext
) -> None:
    with mail_receiver(security, tls) as server:
        table = f'{MAIL}{LOGIN}server = "127.0.0.1:{server.port}"\nsecurity = "{security}"\n'
        assert "cannot be trusted" in failure_of(channel_of(tmp_path, table, "hunter2"))
        table += 'authorities = "ca.pem"'
        assert failure_of(channel_of(tmp_path, table, "wrong")) == "the SMTP server returned code 535"
        channel_of(tmp_path, table, "hunter2").send(MESSAGE, at=datetime.now(UTC))
    (mail,) = server.mails
    assert mail["To"] == "alice@acme.example"
    assert mail["Subject"] == "Please review widget 1.0"
    assert mail["Message-ID"] == f"<{MESSAGE.id}@acme.example>"
    assert mail["References"] == f"<{sha256(b'acme widget@1.0').hexdigest()}@acme.example>"
    paragraphs = mail.get_content().strip().split("\r\n\r\n")
    assert paragraphs == [*MESSAGE.notification.paragraphs, f"    {MESSAGE.command}", MESSAGE.link]


@pytest.mark.slow
def test_email_fails_without_starttls_support_and_errors_omit_the_smtp_response_text(tmp_path: Path) -> None:
    with mail_receiver() as server:
        table = f'{MAIL}server = "127.0.0.1:{server.port}"\n'
        assert "cannot send email" in failure_of(channel_of(tmp_path, table + 'security = "starttls"'))
        assert not server.mails
        server.answer = "452 hunter2"
        reason = failure_of(channel_of(tmp_path, table + 'security = "plain"'))
    assert reason == "the SMTP server rejected alice's email with code 452"


def test_an_unreachable_smtp_server_is_reported_as_connection_refused(tmp_path: Path) -> None:
    channel = channel_of(tmp_path, f'{MAIL}server = "127.0.0.1:1"\nsecurity = "plain"')
    assert failure_of(channel) == "cannot send email (Connection refused)"


def test_an_smtp_challenge_with_invalid_base64_is_reported_as_an_invalid_response(tmp_path: Path) -> None:
    def answer(listener: socket.socket) -> None:
        with listener.accept()[0] as peer:
            peer.sendall(b"220 a\r\n250-a\r\n250 AUTH CRAM-MD5\r\n334 Y\r\n")
            while peer.recv(1000):
                pass

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as threads:
        threads.submit(answer, listener)
        channel = channel_of(
            tmp_path, f'{MAIL}server = "127.0.0.1:{listener.getsockname()[1]}"\nsecurity = "plain"'
        )
        assert isinstance(channel, EmailChannel)
        assert (
            failure_of(replace(channel, login=("a", "b")))
            == "cannot send email (the server sent an invalid response)"
        )


@pytest.mark.slow
def test_a_webhook_is_a_cloudevent_that_verifies_with_either_configured_secret(tmp_path: Path) -> None:
    with web_receiver() as receiver:
        channel = channel_of(tmp_path, f'{WEBHOOK}url = "{receiver.url}"', "\n".join(SECRETS[:2]))
        channel.send(MESSAGE, at=datetime.now(UTC))
    ((headers, body),) = receiver.got
    for secret in SECRETS[:2]:
        standardwebhooks.Webhook(secret).verify(body, headers)
    later = str(int(headers["webhook-timestamp"]) + 1)
    for secret, changed, more in (
        (SECRETS[2], body, {}),
        (SECRETS[0], body + b" ", {}),
        (SECRETS[0], body, {"webhook-id": "other"}),
        (SECRETS[0], body, {"webhook-timestamp": later}),
    ):
        with pytest.raises(standardwebhooks.WebhookVerificationError):
            standardwebhooks.Webhook(secret).verify(changed, headers | more)
    event: Any = from_http_event(HTTPMessage(headers=headers, body=body))
    assert event.get_id() == MESSAGE.id
    assert event.get_type() == "dev.quorumseal.decide.v1"
    assert event.get_subject() == "widget@1.0"
    assert event.get_data()["recipient"] == "alice"


def test_slack_gets_one_message_for_all_recipients_with_escaped_mentions_and_no_buttons(
    tmp_path: Path,
) -> None:
    with web_receiver() as receiver:
        channel = channel_of(tmp_path, SLACK, receiver.url)
        channel.send(MESSAGE, at=datetime.now(UTC))
    assert [block["text"]["text"] for block in json.loads(receiver.got[0][1])["blocks"]] == [
        "Please review widget 1.0\nFor alice: rita asks &lt;!channel&gt;.",
        f"<{MESSAGE.link}>",
        f"`{MESSAGE.command}`",
    ]
    assert [*channel.group(["alice", "bob"])] == [("alice", "bob")]
    assert not channel.is_personal
    own = channel_of(tmp_path, SLACK + 'to = ["bob"]', receiver.url)
    assert own.is_personal
    assert own.reaches("bob")
    assert not own.reaches("alice")


@pytest.mark.parametrize("status", [307, 404, 429, 500, None])
def test_delivery_fails_on_a_redirect_an_http_error_or_a_timeout_without_revealing_the_url(
    status: int | None, tmp_path: Path
) -> None:
    with web_receiver(status) as receiver:
        channel: Any = channel_of(tmp_path, SLACK, receiver.url)
        hasty = replace(channel, client=replace(channel.client, seconds=0.3))
        assert "secret-path" not in failure_of(channel if status else hasty)
    assert len(receiver.got) <= 1


@pytest.mark.parametrize(
    ("table", "secret", "said"),
    [
        ('kind = "pigeon"', "", "kind"),
        (f'{MAIL}server = "mail"\nsecurity = "tls"', "", "HOST:PORT"),
        (f'{MAIL}{LOGIN}server = "mail:25"\nsecurity = "plain"', "hunter2", "a password is configured"),
        (f'{MAIL}{LOGIN}server = "mail:25"\nsecurity = "tls"', "hunter2ä", "ASCII"),
        (f'{MAIL}server = "mail:25"\nsecurity = "tls"\nto.bob = "b@x\\nBcc: c@x"', "", "one email address"),
        (f'{WEBHOOK}url = "https://x"', "hunter2", "whsec_"),
        (f'{WEBHOOK}url = "https://x"', "\n".join(SECRETS), "whsec_"),
        (f'{WEBHOOK}url = "https://x"\ncolor = 1', SECRETS[0], "color"),
        (SLACK, "ftp://hunter2", "http or https"),
        (f'{SLACK}authorities = "secret"', "hunter2", "certificates"),
    ],
)
def test_invalid_channel_settings_are_reported_without_revealing_the_secret(
    table: str, secret: str, said: str, tmp_path: Path
) -> None:
    with pytest.raises(UserFacingError) as raised:
        channel_of(tmp_path, table, secret)
    assert said in raised.value.reason
    assert "hunter2" not in raised.value.reason


@pytest.mark.slow
def test_a_channel_that_hangs_does_not_delay_other_channels(tmp_path: Path, database_url: str) -> None:
    stop = threading.Event()
    settings = tmp_path / "coordinator.toml"
    with GrpcOrg(database_url) as grpc_org, mail_receiver() as mail:
        host = grpc_org.service_context(settings)
        with web_receiver(None) as hanging:
            (tmp_path / "secret").write_text(hanging.url)
            server = f'server = "127.0.0.1:{mail.port}"\nsecurity = "plain"'
            settings.write_text(f"[notifications.chat]\n{SLACK}\n[notifications.mail]\n{MAIL}{server}")
            grpc_org.submit_request()
            (service,) = start_services({"notifications": SERVICES["notifications"]}, host, stop)
            eventually(lambda: hanging.got and mail.mails)
            grpc_org.submit_request("2.0")
            eventually(lambda: len(mail.mails) == 2)
            grpc_org.link("bob").put_proposal(grpc_org.propose("bob"))
            grpc_org.submit_request("3.0")
            eventually(lambda: any("bob proposed" in message.get_content() for message in mail.mails))
            stop.set()
        join_thread(service)
    subjects = [message["Subject"] for message in mail.mails]
    assert subjects[:2] == ["Please review widget 1.0", "Please review widget 2.0"]


@pytest.mark.slow
def test_a_bundle_is_published_only_once_it_is_witnessed_and_written_to_every_directory(
    tmp_path: Path,
) -> None:
    (tmp_path / "blocked").touch()
    with GrpcOrg(str(tmp_path / "log.sqlite")) as grpc_org:
        asked = grpc_org.approve(grpc_org.submit_request())
        assert not BundleWriter(grpc_org.writer, ()).has_published(asked.digest)
        grpc_org.witness()
        for places, expected in ((["web"], True), (["web", "blocked"], False)):
            with closing(
                BundleWriter(grpc_org.writer, [tmp_path / place for place in places])
            ) as bundle_writer:
                bundle_writer.start()
                assert bundle_writer.has_published(asked.digest) == expected
