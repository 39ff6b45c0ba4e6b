# SPDX-License-Identifier: Apache-2.0
"""Reads ``[notifications]`` in ``coordinator.toml``. Each subtable is a channel, and secrets are in files."""

import re
from collections.abc import Mapping
from enum import StrEnum
from pathlib import Path
from typing import Final
from urllib.parse import quote

from quorumseal.channels.email_channel import EmailChannel, SmtpSecurity
from quorumseal.channels.notification import MAX_SEND_SECONDS, Channel
from quorumseal.channels.webhooks import SlackChannel, WebhookChannel, find_secrets
from quorumseal.errors import FormatError
from quorumseal.frozen import Frozen, replace
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.rpc.recipients import ADDRESS
from quorumseal.system.files import read_bytes
from quorumseal.system.http_client import HttpClient, HttpUrl, parse_http_url, tls_context

SERVICE: Final = "notifications"
MAX_CHANNELS: Final = 16
_MAX_SECRET_BYTES: Final = 4096
_EMAIL_KEYS: Final = "server", "security", "sender", "user", "password_file"
MAIL_SERVER: Final = re.compile(r"([A-Za-z0-9.-]{1,253}|\[[0-9a-f:.]+\]):([0-9]{1,5})")


class ChannelKind(StrEnum):
    """The values of a channel's ``kind`` setting."""

    MAIL = "mail"
    SLACK = "slack"
    WEBHOOK = "webhook"


class NotificationSettings(Frozen):
    """The configured channels by name, and the URL of the dashboard for use in links."""

    channels: Mapping[str, Channel]
    dashboard: str | None = None
    include_reasons: bool = False
    """Whether the notifications about an open request quote the requester's reason."""

    def with_addresses(self, addresses: Mapping[str, str]) -> NotificationSettings:
        """Add the coordinator's stored addresses to each mail channel. Its own ``to`` takes precedence."""
        channels = dict(self.channels)
        for name, channel in self.channels.items():
            if isinstance(channel, EmailChannel):
                channels[name] = replace(channel, mailboxes={**addresses, **channel.mailboxes})
        return replace(self, channels=channels)

    def reaches(self, name: str) -> bool:
        """Return whether any channel can send messages to the named recipient."""
        return any(channel.reaches(name) for channel in self.channels.values())

    def find_page(self, release: str | None) -> str | None:
        """Return the dashboard URL for ``PRODUCT@VERSION``, or None without a release or a dashboard."""
        if release is None or self.dashboard is None:
            return None
        product, _, version = release.partition("@")
        return f"{self.dashboard}/releases/{product}/{quote(version, safe='')}"


def read_settings(
    fields: FieldReader, directory: Path, *, has_addresses: bool = False
) -> NotificationSettings:
    """Parse the ``[notifications]`` table. File names in the table are relative to ``directory``.

    A mail channel must list its recipients, unless the caller ``has_addresses`` of its own.
    """
    names = [name for name in fields.names() if name != "dashboard" and isinstance(fields.value(name), dict)]
    fields.require_known("dashboard", "include_reasons", *names)
    if not 1 <= len(names) <= MAX_CHANNELS:
        raise FormatError(f"[notifications] needs 1 to {MAX_CHANNELS} channels, such as [notifications.mail]")

    dashboard = None
    if "dashboard" in fields:
        dashboard = fields.text("dashboard").rstrip("/")
        _read_address(dashboard, fields.path("dashboard"))

    channels = {name: _read_channel(fields.object(name), directory) for name in names}
    for name, channel in channels.items():
        lacks_recipients = isinstance(channel, EmailChannel) and not channel.mailboxes
        if lacks_recipients and not has_addresses:
            raise fields.object(name).invalid_field("to", "a table of email addresses")

    include_reasons = "include_reasons" in fields and fields.flag("include_reasons")
    return NotificationSettings(channels=channels, dashboard=dashboard, include_reasons=include_reasons)


def _read_channel(fields: FieldReader, directory: Path) -> Channel:
    fields.require_known("kind", "authorities", "to", "url", "url_file", "secret_file", *_EMAIL_KEYS)
    kind = fields.choice("kind", ChannelKind)

    tls = None
    if "authorities" in fields:
        try:
            tls = tls_context(directory / fields.text("authorities"))
        except OSError:  # Omit the error's message, which can quote the file's contents.
            raise fields.invalid_field("authorities", "a file that contains CA certificates") from None
    client = HttpClient(seconds=MAX_SEND_SECONDS, tls=tls)

    if kind is ChannelKind.MAIL:
        return _read_mail(fields, directory, client)

    only = frozenset(fields.texts("to")) if "to" in fields else None
    if kind is ChannelKind.SLACK:
        secret_url = _read_secret(fields, "url_file", directory)
        url = _read_address(secret_url, fields.path("url_file"))
        return SlackChannel(address=url, only=only, client=client)

    secrets = find_secrets(_read_secret(fields, "secret_file", directory))
    if secrets is None:
        raise fields.invalid_field(
            "secret_file", "a file with one or two lines, each whsec_ followed by 24 to 64 bytes in base64"
        )
    url = _read_address(fields.text("url"), fields.path("url"))
    return WebhookChannel(address=url, secrets=secrets, only=only, client=client)


def _read_mail(fields: FieldReader, directory: Path, client: HttpClient) -> EmailChannel:
    server = MAIL_SERVER.fullmatch(fields.text("server"))
    security = fields.choice("security", SmtpSecurity)
    if server is None or not 1 <= int(server[2]) <= 65535:
        raise fields.invalid_field("server", "HOST:PORT")
    host, port = server.groups()

    login = None
    if "user" in fields:
        user = fields.text("user")
        password = _read_secret(fields, "password_file", directory)
        if security is SmtpSecurity.PLAIN:
            raise fields.invalid_field("security", "starttls or tls, because a password is configured")
        if not user.isascii() or not password.isascii():
            raise FormatError(f"{fields.path('user')} and its password must be ASCII")
        login = (user, password)

    mailboxes = {}
    if "to" in fields:
        people = fields.object("to")
        mailboxes = {name: _read_mailbox(people, name) for name in people.names()}

    return EmailChannel(
        host=host.strip("[]"),
        port=int(port),
        security=security,
        sender=_read_mailbox(fields, "sender"),
        login=login,
        mailboxes=mailboxes,
        client=client,
    )


def _read_mailbox(fields: FieldReader, name: str) -> str:
    text = fields.text(name)
    if not ADDRESS.fullmatch(text):
        raise fields.invalid_field(name, "one email address, without a display name")
    return text


def _read_address(text: str, where: str) -> HttpUrl:
    """Parse a URL. The error never quotes the URL, because a Slack webhook URL is a secret."""
    try:
        return parse_http_url(text)
    except ValueError:
        raise FormatError(f"{where} must be an http or https URL without a user name") from None


def _read_secret(fields: FieldReader, name: str, directory: Path) -> str:
    path = directory / fields.text(name)
    content = read_bytes(str(path), _MAX_SECRET_BYTES)
    return content.decode(errors="replace").strip()
