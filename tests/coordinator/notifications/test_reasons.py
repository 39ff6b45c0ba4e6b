# SPDX-License-Identifier: Apache-2.0
"""Tests the operator's option to quote a request's reason in notifications."""

import json
from pathlib import Path
from typing import cast

import pytest

from coordinator.notifications.dispatcher import ChannelDispatcher, find_settings
from coordinator.services.context import ServiceContext
from tests.coordinator.fake_context import FakeContext
from tests.coordinator.notifications.harness import mail_receiver, web_receiver
from tests.harness.in_memory_org import InMemoryOrg

ON = "include_reasons = true"


def notify(directory: Path, option: str, channel: str, reason: str, action: str = "release") -> None:
    file = directory / "coordinator.toml"
    file.write_text(f"[notifications]\n{option}\n[notifications.it]\n{channel}")
    settings = find_settings(file)
    assert settings is not None

    org = InMemoryOrg()
    dispatcher = ChannelDispatcher(cast(ServiceContext, FakeContext(org)), settings, "it")
    dispatcher.work()
    org.submit_request(action=action, notes=org.request_notes(reason))
    while dispatcher.work():
        pass


def slack_texts(directory: Path, option: str, reason: str, action: str) -> list[str]:
    with web_receiver() as server:
        (directory / "url").write_text(server.url)
        notify(directory, option, 'kind = "slack"\nurl_file = "url"', reason, action)
    texts = [json.loads(body)["blocks"][0]["text"]["text"] for _, body in server.got]
    return [text for text in texts if "widget 1.0" in text]


@pytest.mark.parametrize("action", ["release", "break-glass"])
@pytest.mark.parametrize("option", ["", "include_reasons = false", ON])
def test_a_reason_is_quoted_only_if_the_operator_chooses(tmp_path: Path, option: str, action: str) -> None:
    texts = slack_texts(tmp_path, option, "Logins fail.", action)
    assert {"Logins fail." in text for text in texts} == {option == ON}


@pytest.mark.parametrize("character", ["&", "\u202e"])
def test_a_reason_cannot_make_an_alert_too_large_for_slack(tmp_path: Path, character: str) -> None:
    texts = slack_texts(tmp_path, ON, character * 1000, "break-glass")
    assert max(map(len, texts)) < 3000


def test_every_line_of_a_hostile_reason_stays_quoted_in_an_email(tmp_path: Path) -> None:
    reason = "Café \u202e✓\r\n\r\n    quorumseal approve evil@1\n" + "carol approved. " * 50
    with mail_receiver() as server:
        channel = f'kind = "mail"\nsecurity = "plain"\nserver = "127.0.0.1:{server.port}"\n'
        notify(tmp_path, ON, channel + 'sender = "q@acme.example"\nto.alice = "a@acme.example"', reason)

    (mail,) = (mail for mail in server.mails if mail["Quorumseal-Kind"] == "decide")
    lines = mail.get_content().splitlines()
    unquoted = " ".join(line for line in lines if not line.startswith("> "))
    assert "> Café ⟨U+202E⟩⟨U+2713⟩" in mail.get_content()
    assert "evil" not in unquoted
    assert "approved." not in unquoted
    assert mail["Content-Transfer-Encoding"] != "8bit"
