# SPDX-License-Identifier: Apache-2.0
"""Fuzzes responses from email servers, webhooks, key management services, and the release key's server."""

import socket
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

from quorumseal.channels.email_channel import EmailChannel, SmtpSecurity
from quorumseal.channels.notification import SendError
from quorumseal.channels.webhooks import WebhookChannel
from quorumseal.errors import UserFacingError
from quorumseal.kernel.documents import write_file
from quorumseal.keys.kms import _PROBE, KmsKey
from quorumseal.release_key import signing_protocol
from quorumseal.system.http_client import HttpClient, parse_http_url
from tests.coordinator.notifications.harness import MESSAGE
from tests.fuzz.target import Target, check_honest, check_shown
from tests.fuzz.targets.servers import answering
from tests.harness.documents import START
from tests.harness.keys import secret

_SIGNATURE: Final = secret("log").sign(_PROBE)


def _send_mail(answers: bytes) -> None:
    mail = EmailChannel(
        host="mail.acme.example",
        port=25,
        security=SmtpSecurity.PLAIN,
        sender="quorumseal@acme.example",
        login=("quorumseal", "hunter2"),
        mailboxes={"alice": "alice@acme.example"},
        client=HttpClient(seconds=60),
    )
    with answering(answers), patch.object(socket.socket, "getsockname", lambda _: ("127.0.0.1", 1)):
        mail.send(MESSAGE, at=START)


def _post(answer: bytes) -> None:
    url = parse_http_url("https://hooks.acme.example/a")
    with answering(answer):
        WebhookChannel(address=url, only=None, client=HttpClient(seconds=60), secrets=()).send(
            MESSAGE, at=START
        )


def _sign(line: bytes) -> None:
    """Sign with a KMS key, where this line is the output of the subprocess that talks to the service."""
    with (
        TemporaryDirectory() as directory,
        patch.dict("os.environ", VAULT_ADDR="https://vault.acme.example"),
        patch.object(KmsKey, "_request_signature", lambda *_: line),
    ):
        Path(directory, "key").write_bytes(secret("log").public.to_pem())
        check_honest(KmsKey(f"hv:log/1#{directory}/key").sign(_PROBE) == _SIGNATURE, line)


def _ask_machine(said: bytes) -> None:
    with patch.object(signing_protocol, "_run", lambda *_: (not said.startswith(b"{"), said, said)):
        signing_protocol.request_signatures([], signing_protocol.SignRequest(bundle=b"", status=b""))


def read_answer(data: bytes) -> bool:
    """Parse one response. The first byte selects the service that sent it."""
    try:
        (_send_mail, _post, _sign, _ask_machine)[sum(data[:1]) % 4](data[1:])
    except (SendError, UserFacingError) as error:
        check_shown(error.reason)
        return False
    return True


def answers() -> Iterator[bytes]:
    for login in b"PLAIN", b"LOGIN\r\n334 YQ==", b"CRAM-MD5\r\n334 YQ==":
        greeting = b"220 a\r\n250-a\r\n250-SIZE 9999\r\n250 AUTH %b\r\n" % login
        yield b"0" + greeting + b"235 a\r\n250 a\r\n250 a\r\n354 a\r\n250 a\r\n221 a\r\n"
    yield b"1HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
    yield b"2signature %b\n" % _SIGNATURE.hex().encode()
    yield b"3" + write_file(signing_protocol.SignResponse(signatures=(_SIGNATURE,)))


TARGETS: Final = {"services": Target(read_answer, answers)}
