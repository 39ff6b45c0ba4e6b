# SPDX-License-Identifier: Apache-2.0
"""Tests the operator's side of email: ``coordinator init``, ``coordinator email``, and ``doctor``."""

from collections.abc import Callable
from pathlib import Path

import pytest

from coordinator.notifications.dispatcher import find_settings
from coordinator.server.coordinator import running
from coordinator.server.monitoring_server import fetch_health
from quorumseal.channels.email_channel import EmailChannel
from tests.coordinator.notifications.harness import mail_receiver
from tests.harness.documents import sign
from tests.harness.operator_cli import (
    DIRECTORY,
    THREE,
    add_setting,
    copy_log,
    run_operator_command,
    set_up,
    set_up_with_log,
    settings,
)
from tests.harness.process_org import OPERATOR_DOCTOR
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
ALICE = "--email alice=alice@acme.example"


@pytest.mark.parametrize(
    ("server", "security"),
    [
        ("localhost:25", "plain"),
        ("smtp.acme.example:25", "starttls"),
        ("smtp.acme.example:465", "tls"),
        ("me@acme.example@localhost:25 --smtp-password-file password", "starttls"),
    ],
)
def test_init_encrypts_email_except_to_a_local_server_without_a_login(server: str, security: str) -> None:
    Path("password").write_text("hunter2")
    set_up(f"{ALICE} --smtp {server}")

    notifications = find_settings(DIRECTORY / "coordinator.toml")
    assert notifications is not None
    channel = notifications.channels["mail"]
    assert isinstance(channel, EmailChannel)
    assert channel.security == security
    assert channel.sender == "quorumseal@acme.example"


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (ALICE, "needs both --email and --smtp"),
        ("--email zoe=zoe@acme.example --smtp localhost:25", "not an initial signer"),
        (f"{ALICE} --smtp me@localhost:25", "both a user and a password"),
        (f"{ALICE} --smtp me@localhost:25 --smtp-password-file absent", "cannot be read"),
    ],
)
def test_init_creates_nothing_if_email_could_not_work(options: str, reason: str) -> None:
    assert reason in run_operator_command(f"coordinator init acme {THREE} {options}", exit_code=2).text
    assert not DIRECTORY.exists()


def test_a_new_address_gets_email_without_a_restart() -> None:
    with mail_receiver() as server:
        org = set_up_with_log(f"{ALICE} --smtp 127.0.0.1:{server.port}")
        with running(settings()) as coordinator:
            eventually(lambda: coordinator.context.get_notification_status().reachable == {"alice"})
            run_operator_command("coordinator email bob=bob@acme.example")

            coordinator.writer.clock.record_agreement()
            org.now = coordinator.writer.clock.now()
            coordinator.context.submit(sign(org.draft(version="2.0"), "rita"), [])
            eventually(lambda: len(server.mails) == 2)

    assert {mail["To"] for mail in server.mails} == {"alice@acme.example", "bob@acme.example"}


def test_a_trial_restore_has_the_addresses_but_no_channel_to_send_email_with() -> None:
    with mail_receiver() as server:
        org = set_up_with_log(f"{ALICE} --smtp 127.0.0.1:{server.port}")
        org.submit_request(version="2.0")
        run_operator_command(f"coordinator restore {copy_log(org, 'second.transfer')}")
        run_operator_command("coordinator backup monday")

        trial = "--data-dir restore-test --new-log --no-status --address 127.0.0.1:17443"
        restored = run_operator_command(f"coordinator restore monday {trial} --json").json

    assert restored["addresses"] == {"alice": "alice@acme.example"}
    assert find_settings(Path("restore-test/coordinator.toml")) is None
    assert server.mails == []


def test_the_operator_can_remove_an_address_but_not_change_one_from_the_settings_file() -> None:
    set_up(f"{ALICE} --smtp localhost:25")
    add_setting('to.bob = "bob@acme.example"')

    assert "to.bob" in run_operator_command("coordinator email bob=new@acme.example", exit_code=2).text
    assert run_operator_command("coordinator email --remove alice --json").json["addresses"] == {}


def test_doctor_names_a_dead_mail_server_missing_addresses_and_work_that_cannot_finish() -> None:
    org = set_up_with_log(f"{ALICE} --smtp 127.0.0.1:1")
    org.submit_request(version="2.0")
    org.change()
    org.block("dan", "alice bob")
    org.block("carol", "alice bob")
    run_operator_command(f"coordinator restore {copy_log(org, 'second.transfer')}")

    text = run_operator_command(OPERATOR_DOCTOR, exit_code=3).text
    assert "The mail server 127.0.0.1:1 is not reachable" in text
    assert "bob, carol, dan, and rita would not be notified" in text
    assert "widget 2.0 cannot be finished" in text


def count_faults() -> int:
    health = fetch_health(settings())
    return len(health.faults) if health else 0


def test_doctor_reports_a_refused_address_once_with_the_command_that_corrects_it() -> None:
    with mail_receiver() as server:
        server.refused.add("alice@acme.example")
        org = set_up_with_log(f"{ALICE} --smtp 127.0.0.1:{server.port}")
        with running(settings()) as coordinator:
            eventually(lambda: coordinator.context.get_notification_status().reachable == {"alice"})
            coordinator.writer.clock.record_agreement()
            org.now = coordinator.writer.clock.now()
            for version in ("2.0", "3.0"):
                coordinator.context.submit(sign(org.draft(action="break-glass", version=version), "rita"), [])
            eventually(lambda: count_faults() == 2)

            text = run_operator_command(OPERATOR_DOCTOR, exit_code=3).text

    assert text.count("rejected alice's address") == 1
    assert "To correct alice's address: quorumseal coordinator email NAME=ADDRESS" in text


@pytest.mark.parametrize("create", [set_up, set_up_with_log])
def test_the_operator_is_told_if_a_name_is_not_a_member(create: Callable[[], object]) -> None:
    create()

    text = run_operator_command("coordinator email bob=b@x.example bbo=b@x.example audit=a@x.example").text

    assert "bbo is not a member" in text
    assert text.count("is not a member") == 1


def test_an_address_with_an_encoded_word_is_refused() -> None:
    set_up()

    refused = run_operator_command("coordinator email bob==?utf-8?q??=@x.example", exit_code=2)

    assert "expected one email address" in refused.text
    assert run_operator_command("coordinator email --json").json["addresses"] == {}
