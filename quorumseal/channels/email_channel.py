# SPDX-License-Identifier: Apache-2.0
"""Sends notifications as email through an SMTP server."""

import smtplib
import socket
import textwrap
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing, suppress
from datetime import datetime
from email.message import EmailMessage
from email.policy import SMTP
from email.utils import format_datetime
from enum import StrEnum
from hashlib import sha256
from typing import Final

from quorumseal.channels.notification import COMMAND_INDENT, AddressError, Message, SendError
from quorumseal.frozen import Frozen, Hidden
from quorumseal.system.http_client import HttpClient, HttpRequestError, describe_network_error, tls_context

_COLUMNS: Final = 76
_UNFOLDED: Final = SMTP.clone(max_line_length=998, cte_type="7bit")
"""Allows long lines, because the default limit would cause long links and message IDs to be encoded."""


class SmtpSecurity(StrEnum):
    """How the connection to the server is protected."""

    STARTTLS = "starttls"
    TLS = "tls"
    PLAIN = "plain"
    """No encryption.

    This mode is meant for a server on the same computer, and cannot be used with a password.
    """


class EmailChannel(Frozen):
    """A ``Channel`` that sends a separate email to each person. ``mailboxes`` maps names to addresses."""

    host: str
    port: int
    security: SmtpSecurity
    sender: str
    login: Hidden[tuple[str, str] | None]
    mailboxes: Mapping[str, str]
    client: HttpClient

    @property
    def is_personal(self) -> bool:
        return True

    @property
    def combines_messages(self) -> bool:
        return True

    def reaches(self, name: str) -> bool:
        return name in self.mailboxes

    def group(self, names: Sequence[str]) -> Iterable[tuple[str, ...]]:
        return [(name,) for name in names]

    def send(self, message: Message, *, at: datetime) -> None:
        (name,) = message.to
        try:
            mail = _write_email(message, self.sender, self.mailboxes[name], at)
        except AttributeError, LookupError, ValueError:  # One odd address must not stop the others' email.
            raise AddressError(f"cannot write an email to {name}'s address") from None

        try:
            with self.client.open_socket(self.host, self.port) as connected:
                self._submit(connected, mail, self.mailboxes[name])
        except smtplib.SMTPRecipientsRefused as error:
            code = max(code for code, _ in error.recipients.values())
            raise AddressError(f"the SMTP server rejected {name}'s address with code {code}") from None
        except smtplib.SMTPDataError as error:
            raise SendError(f"the SMTP server rejected {name}'s email with code {error.smtp_code}") from None
        except smtplib.SMTPResponseException as error:
            raise SendError(f"the SMTP server returned code {error.smtp_code}", is_down=True) from None
        except smtplib.SMTPException as error:  # Omit the error's message, which can quote the server.
            raise SendError(f"cannot send email ({type(error).__name__})", is_down=True) from None
        except (OSError, HttpRequestError, ValueError) as error:  # Invalid base64 causes the ValueError.
            raise SendError(f"cannot send email ({describe_network_error(error)})", is_down=True) from None

    def _submit(self, connected: socket.socket, mail: EmailMessage, mailbox: str) -> None:
        if self.security is SmtpSecurity.TLS:
            tls = self.client.tls or tls_context(None)
            connected = tls.wrap_socket(connected, server_hostname=self.host)

        with closing(_Smtp(connected, self.host, self.port)) as client:
            if self.security is SmtpSecurity.STARTTLS:
                client.starttls(context=self.client.tls or tls_context(None))
            if self.login is not None:
                client.login(*self.login)

            client.send_message(mail, self.sender, [mailbox])
            with suppress(OSError):  # The server has already accepted the email.
                client.quit()


class _Smtp(smtplib.SMTP):
    """An SMTP client that uses a socket that is already connected."""

    def __init__(self, connected: socket.socket, host: str, port: int) -> None:
        self._connected = connected
        name = socket.gethostname()  # By default, smtplib does a DNS lookup, which can take seconds.
        address_literal = f"[{connected.getsockname()[0]}]"
        local_hostname = name if "." in name else address_literal
        super().__init__(host, port, local_hostname=local_hostname)

    def _get_socket(self, *_: object) -> socket.socket:
        return self._connected


def _write_email(message: Message, sender: str, mailbox: str, at: datetime) -> EmailMessage:
    mail = EmailMessage(policy=_UNFOLDED)
    domain = sender.rpartition("@")[2]
    mail["From"] = sender
    mail["To"] = mailbox
    mail["Subject"] = message.subject  # There is no prefix, because a lock screen shows about 60 characters.
    mail["Date"] = format_datetime(at)

    mail["Message-ID"] = f"<{message.id}@{domain}>"
    if message.release:  # Mail programs show the messages about one release as one thread.
        thread = sha256(f"{message.organization} {message.release}".encode()).hexdigest()
        mail["References"] = f"<{thread}@{domain}>"

    mail["List-Id"] = f"<quorumseal.{domain}>"
    mail["Auto-Submitted"] = "auto-generated"
    mail["Quorumseal-Kind"] = message.notification.kind

    mail.set_content(_write_body(message))
    return mail


def _write_body(message: Message) -> str:
    lines = "\n\n".join(message.notification.paragraphs).split("\n")
    text = "\n".join(_wrap(line) for line in lines)

    parts = [text] if text else []
    if message.command:
        parts.append(COMMAND_INDENT + message.command)
    if message.link:
        parts.append(message.link)
    return "\n\n".join(parts) + "\n"


def _wrap(line: str) -> str:
    if line.startswith(COMMAND_INDENT):
        return line
    return textwrap.fill(line, _COLUMNS, break_on_hyphens=False)
