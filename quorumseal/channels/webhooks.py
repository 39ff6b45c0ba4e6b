# SPDX-License-Identifier: Apache-2.0
"""Sends notifications to Slack, and to webhooks as CloudEvents 1.0 with Standard Webhooks signatures.

Standard signatures let receivers use a library instead of writing their own check. A webhook can be sent more
than once, but always has the same ID.
"""

import hmac
import json
from base64 import b64decode
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from html import escape
from typing import Final

from quorumseal.channels.notification import Message, SendError
from quorumseal.frozen import Frozen, Hidden
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.strict_json.values import format_timestamp, truncate_to_milliseconds
from quorumseal.system.http_client import HttpClient, HttpRequestError, HttpUrl
from quorumseal.terminal.formatting import names_text

MAX_SECRETS: Final = 2
"""Two secrets are allowed during a rotation, and each message is then signed with both."""
_SECRET_PREFIX: Final = "whsec_"  # noqa: S105 - this is only a prefix, not a secret
_SECRET_BYTES: Final = range(24, 65)
_TOO_MANY_REQUESTS: Final = 429


class _Hook(Frozen):
    """A URL that receives POST requests for the people named in ``only``, or for everyone if that is None."""

    address: HttpUrl
    only: frozenset[str] | None
    client: HttpClient

    @property
    def is_personal(self) -> bool:
        return self.only is not None and len(self.only) == 1

    @property
    def combines_messages(self) -> bool:
        return False

    def reaches(self, name: str) -> bool:
        return self.only is None or name in self.only


class SlackChannel(_Hook):
    """A Slack incoming webhook. Messages have no approval buttons, because approving requires a key."""

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        return [tuple(names)] if names else []

    def send(self, message: Message, *, at: datetime) -> None:  # noqa: ARG002 - Slack adds the timestamp
        summary = f"{message.subject}\nFor {names_text(message.to)}: {message.notification.paragraphs[0]}"
        texts = [{"type": "plain_text", "text": _escape(summary), "emoji": False}]
        if message.link:
            texts.append({"type": "mrkdwn", "text": f"<{_escape(message.link)}>", "verbatim": True})
        if message.command:
            texts.append({"type": "mrkdwn", "text": f"`{_escape(message.command)}`", "verbatim": True})

        blocks = [{"type": "section", "text": text} for text in texts]
        card = {"text": _escape(message.subject), "mrkdwn": False, "unfurl_links": False, "blocks": blocks}
        _post(self.client, self.address, json.dumps(card).encode(), {"Content-Type": "application/json"})


class WebhookChannel(_Hook):
    """A webhook that receives one signed event for each recipient."""

    secrets: Hidden[tuple[bytes, ...]]

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        return [(name,) for name in names]

    def send(self, message: Message, *, at: datetime) -> None:
        body = _write_event(message)
        timestamp = str(int(at.timestamp()))
        signed = f"{message.id}.{timestamp}.".encode() + body
        macs = [hmac.digest(secret, signed, "sha256") for secret in self.secrets]

        headers = {
            "Content-Type": "application/cloudevents+json; charset=utf-8",
            "webhook-id": message.id,
            "webhook-timestamp": timestamp,
            "webhook-signature": " ".join(f"v1,{encode_base64(mac)}" for mac in macs),
        }
        _post(self.client, self.address, body, headers)


def find_secrets(text: str) -> tuple[bytes, ...] | None:
    """Parse the contents of a secret file. Return None unless it has only one or two valid secrets."""
    lines = text.split()
    try:
        keys = tuple(b64decode(line.removeprefix(_SECRET_PREFIX), validate=True) for line in lines)
    except ValueError:
        return None

    if not all(line.startswith(_SECRET_PREFIX) for line in lines):
        return None
    if not all(len(key) in _SECRET_BYTES for key in keys):
        return None
    if not 1 <= len(keys) <= MAX_SECRETS:
        return None
    return keys


def _write_event(message: Message) -> bytes:
    notification = message.notification
    data = {
        "recipient": message.to[0],
        "release": message.release,
        "headline": message.subject,
        "text": "\n\n".join(notification.paragraphs),
        "command": message.command,
        "link": message.link,
    }

    event = {
        "specversion": "1.0",
        "id": message.id,
        "source": f"urn:quorumseal:{message.organization}",
        "type": f"dev.quorumseal.{notification.kind}.v1",
        "subject": message.release or "policy",
        "time": format_timestamp(truncate_to_milliseconds(notification.at)),
        "datacontenttype": "application/json",
        "data": {name: value for name, value in data.items() if value},
    }
    return json.dumps(event).encode()


def _escape(text: str) -> str:
    """Escape text so that Slack does not interpret it as a link or a mention."""
    return escape(text, quote=False)


def _post(client: HttpClient, url: HttpUrl, body: bytes, headers: Mapping[str, str]) -> None:
    """Send a POST request and check its status. The response body is ignored, and so are redirects."""
    try:
        response = client.call("POST", url, {"User-Agent": "quorumseal", **headers}, body)
    except HttpRequestError as error:
        raise SendError(f"{url.host} did not respond ({error})", is_down=True) from None

    status = response.status
    if not 200 <= status < 300:
        raise SendError(f"{url.host} returned HTTP status {status}", is_down=status == _TOO_MANY_REQUESTS)
