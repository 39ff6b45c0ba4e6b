# SPDX-License-Identifier: Apache-2.0
"""Slack, and webhooks: CloudEvents 1.0, signed as Standard Webhooks says."""

import hmac
import json
from base64 import b64decode
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from html import escape
from typing import Final

from quorumseal.frozen import Frozen, Hidden
from quorumseal.proofs.signatures.encodings import encode_base64
from quorumseal.proofs.strict_json.values import instant_text, truncate_to_milliseconds
from quorumseal.system.http_client import HttpClient, HttpRequestError, HttpUrl
from quorumseal.terminal.formatting import names_text
from quorumseal_addons.notifications.notification import DeliveryError, Message

MAX_SECRETS: Final = 2
"""While one replaces the other, each signs."""
_SECRET_PREFIX: Final = "whsec_"  # noqa: S105 - a prefix, no secret
_SECRET_BYTES: Final = range(24, 65)
_TOO_MANY_REQUESTS: Final = 429


class _Hook(Frozen):
    """An address that is posted to, for everybody or only for some."""

    address: HttpUrl
    only: frozenset[str] | None
    client: HttpClient

    @property
    def is_personal(self) -> bool:
        return self.only is not None and len(self.only) == 1

    def reaches(self, name: str) -> bool:
        return self.only is None or name in self.only


class SlackChannel(_Hook):
    """A chat, whose address is its secret.  It gets no button: people decide where their key is."""

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        return [tuple(names)] if names else []

    def deliver(self, message: Message, *, at: datetime) -> None:  # noqa: ARG002 - a chat has its own clock
        text = f"{message.subject}\nFor {names_text(message.to)}: {message.notification.paragraphs[0]}"
        marked = [f"<{_escape(message.link)}>"] if message.link else []
        marked += [f"`{_escape(message.command)}`"] if message.command else []
        texts = [
            {"type": "plain_text", "text": _escape(text), "emoji": False},
            *({"type": "mrkdwn", "text": each, "verbatim": True} for each in marked),
        ]
        card = {
            "text": _escape(message.subject),
            "mrkdwn": False,
            "unfurl_links": False,
            "blocks": [{"type": "section", "text": text} for text in texts],
        }
        _post(self.client, self.address, json.dumps(card).encode(), {"Content-Type": "application/json"})


class WebhookChannel(_Hook):
    """A program, which gets one event for each recipient."""

    secrets: Hidden[tuple[bytes, ...]]

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        return [(name,) for name in names]

    def deliver(self, message: Message, *, at: datetime) -> None:
        body, timestamp = _write_event(message), str(int(at.timestamp()))
        macs = (
            hmac.digest(secret, f"{message.id}.{timestamp}.".encode() + body, "sha256")
            for secret in self.secrets
        )
        headers = {
            "Content-Type": "application/cloudevents+json; charset=utf-8",
            "webhook-id": message.id,
            "webhook-timestamp": timestamp,
            "webhook-signature": " ".join(f"v1,{encode_base64(mac)}" for mac in macs),
        }
        _post(self.client, self.address, body, headers)


def find_secrets(text: str) -> tuple[bytes, ...] | None:
    """Return those of a file, if it has nothing else."""
    lines = text.split()
    try:
        keys = tuple(b64decode(line.removeprefix(_SECRET_PREFIX), validate=True) for line in lines)
    except ValueError:
        return None
    are_named = all(line.startswith(_SECRET_PREFIX) for line in lines)
    are_long = all(len(key) in _SECRET_BYTES for key in keys)
    return keys if are_named and are_long and 1 <= len(keys) <= MAX_SECRETS else None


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
        "source": f"urn:quorumseal:{message.organisation}",
        "type": f"dev.quorumseal.{notification.kind}.v1",
        "subject": message.release or "policy",
        "time": instant_text(truncate_to_milliseconds(notification.at)),
        "datacontenttype": "application/json",
        "data": {name: value for name, value in data.items() if value},
    }
    return json.dumps(event).encode()


def _escape(text: str) -> str:
    """So that no text becomes a link or a mention."""
    return escape(text, quote=False)


def _post(client: HttpClient, url: HttpUrl, body: bytes, headers: Mapping[str, str]) -> None:
    """Only the status is read, and no redirect is followed."""
    try:
        status = client.call("POST", url, {"User-Agent": "quorumseal", **headers}, body).status
    except HttpRequestError as error:
        raise DeliveryError(f"{url.host} gives no answer ({error})", is_down=True) from None
    if status // 100 != 2:
        raise DeliveryError(f"{url.host} answers with status {status}", is_down=status == _TOO_MANY_REQUESTS)
