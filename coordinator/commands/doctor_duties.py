# SPDX-License-Identifier: Apache-2.0
"""The coordinator's checks for ``quorumseal doctor`` that people hear of their work, and can finish it."""

from collections.abc import Iterator, Mapping
from datetime import datetime
from functools import partial

from coordinator.notifications.dispatcher import find_settings
from coordinator.notifications.duty_events import list_unfinished_releases
from coordinator.publishing.service_store import read_value
from coordinator.publishing.signing_facts import read_signing_facts
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Transaction
from quorumseal.channels.email_channel import EmailChannel
from quorumseal.channels.notification import members
from quorumseal.cli.doctor_results import DiagnosticResult, passed_check, warning
from quorumseal.messages.duties import explain_duty
from quorumseal.messages.pending_blocks import describe_key_duty
from quorumseal.record.duties import find_key_duty
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.release_record import make_record
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.log_state import LogState
from quorumseal.system.http_client import HttpRequestError, describe_network_error
from quorumseal.terminal.duty_text import find_command
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.summary_line import Viewer


def examine_duties(transaction: Transaction, state: LogState, at: datetime) -> Iterator[DiagnosticResult]:
    """Warn of blocked keys, and of each piece of work that the rules let nobody finish."""
    if duty := find_key_duty(state, proposals=()):
        next_step = "To revoke or unblock them, ask a policy administrator to run"
        yield warning(describe_key_duty(duty), next_step, "quorumseal list")

    get_value = partial(read_value, transaction)
    for release in list_unfinished_releases(get_value, state, transaction, at=at):
        product, _, version = release.partition("@")
        ceremonies = ceremonies_of(transaction, product, version)
        facts = read_signing_facts(get_value, transaction, release)
        record = make_record(ceremonies, state, transaction, {}, at=at, facts=facts)

        for step in record.next_steps:
            if step.action is not PendingAction.CANNOT_FINISH or step.is_optional:
                continue
            if suggestion := find_command(step, record, Viewer()):
                message = explain_duty(step, record, Viewer()).removesuffix(".")
                yield warning(message, *suggestion)


def examine_notifications(
    settings: CoordinatorSettings, addresses: Mapping[str, str], state: LogState
) -> Iterator[DiagnosticResult]:
    """Check that everyone has a channel. The running coordinator reports the messages that were refused."""
    notifications = find_settings(settings.directory.settings_file)
    if notifications is None:
        next_step = "Add a channel under [notifications] in coordinator.toml, and restart the coordinator."
        yield warning("Nobody is notified of requests or emergencies", next_step)
        return

    mail_channels = [
        channel for channel in notifications.channels.values() if isinstance(channel, EmailChannel)
    ]
    yield from map(_try_mail_server, mail_channels)

    notifications = notifications.with_addresses(addresses)
    missed = sorted(name for name in members(state) if not notifications.reaches(name))
    if not missed:
        yield passed_check("Everyone has a channel for notifications")
        return

    message = f"{names_text(missed)} would not be notified of requests or emergencies"
    if mail_channels:
        command = settings.directory.command("coordinator email NAME=ADDRESS")
        yield warning(message, "To add an address", command)
    else:
        yield warning(message, "Add them to a channel in coordinator.toml, and restart the coordinator.")


def _try_mail_server(channel: EmailChannel) -> DiagnosticResult:
    server = f"The mail server {channel.host}:{channel.port}"
    try:
        with channel.client.open_socket(channel.host, channel.port):
            return passed_check(f"{server} accepts connections")
    except (OSError, HttpRequestError) as error:
        next_step = "Check that server, and its address under [notifications] in coordinator.toml."
        return warning(f"{server} is not reachable ({describe_network_error(error)})", next_step)
