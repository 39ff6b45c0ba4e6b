# SPDX-License-Identifier: Apache-2.0
"""The options with which ``quorumseal coordinator init`` sets up email, without any prompt."""

import json
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Collection
from pathlib import Path
from typing import Final

from coordinator.membership.addresses import store_address
from coordinator.notifications.dispatcher import find_settings
from coordinator.storage.storage import Transaction
from quorumseal.channels.email_channel import SmtpSecurity
from quorumseal.channels.notification import AUDIT
from quorumseal.channels.settings import MAIL_SERVER
from quorumseal.cli.options import read_name
from quorumseal.errors import UserFacingError
from quorumseal.rpc.addresses import is_loopback
from quorumseal.rpc.recipients import ADDRESS
from quorumseal.terminal.formatting import names_text

_IMPLICIT_TLS_PORT: Final = 465


class MailOptions:
    """The options that ``add_mail_options`` adds."""

    email: list[tuple[str, str]]
    smtp: tuple[str, str] | None
    smtp_password_file: str | None
    smtp_sender: str | None


def add_mail_options(parser: ArgumentParser) -> None:
    add = parser.add_argument
    about = "where to notify a signer, or a machine's operator (repeatable)"
    add("--email", metavar="NAME=ADDRESS", type=read_named_address, action="append", default=[], help=about)
    add("--smtp", metavar="SERVER", type=_read_server, help="the mail server, as [USER@]HOST:PORT")
    add("--smtp-password-file", metavar="FILE", help="the file with that user's password")
    about = "the sender (by default, at the domain of the first --email)"
    add("--smtp-sender", metavar="ADDRESS", type=_read_address, help=about)


def read_named_address(text: str) -> tuple[str, str]:
    """Parse an argument of the form ``NAME=ADDRESS``."""
    name, separator, address = text.partition("=")
    if not separator:
        raise ArgumentTypeError("expected NAME=ADDRESS, such as alice=alice@acme.example")
    return read_name(name), _read_address(address)


def _read_address(text: str) -> str:
    if not ADDRESS.fullmatch(text):
        raise ArgumentTypeError("expected one email address, such as alice@acme.example")
    return text


def _read_server(text: str) -> tuple[str, str]:
    user, _, server = text.rpartition("@")
    if not MAIL_SERVER.fullmatch(server) or ":" in user:
        raise ArgumentTypeError("expected [USER@]HOST:PORT, such as smtp.acme.example:587")
    return user, server


def set_up_mail(
    options: MailOptions, signers: Collection[str], transaction: Transaction, settings_file: Path
) -> None:
    """Store the addresses, and add a mail channel to the settings file. The mail server is not contacted."""
    mail_options = (options.email, options.smtp, options.smtp_password_file, options.smtp_sender)
    if not any(mail_options):
        return
    if not (options.email and options.smtp):
        reason = "Sending email needs both --email and --smtp"
        next_step = "Add options such as --email alice=alice@acme.example --smtp smtp.acme.example:587."
        raise UserFacingError("usage.arguments", reason, next_step)

    for name, address in options.email:
        if name not in signers and name != AUDIT:
            reason = f"--email names {name}, who is not an initial signer"
            raise UserFacingError("usage.arguments", reason, "Correct the name.")
        store_address(transaction, name, address)

    channel = _channel_settings(options, *options.smtp)
    with settings_file.open("a") as file:
        file.write("\n[notifications.mail]\n")
        for key, value in channel.items():
            file.write(f"{key} = {json.dumps(value, ensure_ascii=False)}\n")

    # A mistake, such as a missing password file, must fail now and not when the coordinator starts.
    find_settings(settings_file)


def _channel_settings(options: MailOptions, user: str, server: str) -> dict[str, str]:
    if bool(user) != bool(options.smtp_password_file):
        reason = "A login at the mail server needs both a user and a password"
        next_step = "Use --smtp USER@HOST:PORT together with --smtp-password-file."
        raise UserFacingError("usage.arguments", reason, next_step)

    if server.endswith(f":{_IMPLICIT_TLS_PORT}"):
        security = SmtpSecurity.TLS
    elif is_loopback(server) and not user:
        security = SmtpSecurity.PLAIN
    else:
        security = SmtpSecurity.STARTTLS

    _, first_address = options.email[0]
    _, _, domain = first_address.rpartition("@")
    sender = options.smtp_sender or f"quorumseal@{domain}"

    channel = {"kind": "mail", "server": server, "security": str(security), "sender": sender}
    if options.smtp_password_file:
        channel["user"] = user
        channel["password_file"] = str(Path(options.smtp_password_file).absolute())
    return channel


def describe_mail(options: MailOptions) -> str:
    """Return the sentence that says who will get email."""
    if not options.email:
        return "Nobody will be notified of requests until you set up a mail server (see --email)."

    names = sorted({name for name, _ in options.email})
    return f"The coordinator will send email to {names_text(names)}."
