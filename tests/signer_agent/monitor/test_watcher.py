# SPDX-License-Identifier: Apache-2.0
"""Tests what the watcher announces, and when, with a simulated clock and real webhooks."""

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from quorumseal.channels.notification import Message, SendError
from quorumseal.channels.webhooks import WebhookChannel
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.policy_settings import Target
from signer_agent.context import AgentContext
from signer_agent.monitor import check, watcher
from tests.harness.documents import subject
from tests.harness.in_memory_org import SETTINGS, InMemoryOrg
from tests.harness.web import page, serving
from tests.signer_agent.monitor.live_harness import (
    CRITICAL,
    HEARTBEAT,
    INCOMPLETE,
    NEWS,
    Receiver,
    receiving,
)

MINUTE = timedelta(minutes=1)


@dataclass
class Host:
    """An agent's host for a watcher, together with the Python index that the watcher reads."""

    directory: Path
    receiver: Receiver
    org: InMemoryOrg = field(default_factory=InMemoryOrg)
    files: dict[str, str] = field(default_factory=dict)
    """The SHA-256 of each file in the index, by name."""
    status: int = 200
    allowed_registries: tuple[str, ...] = ()
    errors: dict[str, str] = field(default_factory=dict)

    @property
    def settings_file(self) -> Path:
        return self.directory / "agent.toml"

    def stored_log(self) -> tuple[LogState, LogHistory]:
        return self.org.state, self.org.store

    def sync_if_possible(self, *, seconds: float) -> None:
        assert seconds > 0

    def report(self, _service: str, about: str, error: UserFacingError | None) -> bool:
        self.errors[about] = error.reason if error else ""
        return False

    def index_page(self, _request: str) -> list[bytes]:
        links = (f'<a href="{name}#sha256={sha256}"></a>' for name, sha256 in self.files.items())
        return page("".join(links).encode(), self.status)

    def release(self, version: str) -> str:
        """Approve a release, serve its file, and return the file's name."""
        artifact = subject(f"widget-{version}.tar.gz", version.encode())
        self.org.release(version, artifacts=(artifact,))
        self.files[artifact.name] = artifact.digest.sha256.hex()
        return artifact.name

    def publish_unapproved(self, *versions: object) -> None:
        for name in (f"widget-{version}.tar.gz" for version in versions):
            self.files[name] = hashlib.sha256(name.encode()).hexdigest()

    def restart(self, *channels: str) -> None:
        self.settings_file.write_text(self.receiver.settings(self.directory, channels or ("hook",)))
        self.watcher = watcher.Watcher(cast("AgentContext", self))

    def check(self, after: timedelta = timedelta()) -> list[str]:
        """Let time pass, run one check, and return the kinds of the requests that the receiver accepted."""
        self.org.wait(after)
        start = len(self.receiver.events)
        self.watcher.check_once()
        return [kind for kind, _ in self.receiver.events[start:]]

    def last(self, kind: str) -> str:
        return self.receiver.texts(kind)[-1]


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    """Yield a host whose watcher has checked one honest release."""
    with receiving() as receiver, serving((host := Host(tmp_path, receiver)).index_page) as address:
        for module in (check, watcher):
            monkeypatch.setattr(module, "datetime", SimpleNamespace(now=lambda _zone: host.org.now))
        host.allowed_registries = (f"http://{address}",)
        location = f"pypi:widget http://{address}/simple"
        target = Target(name="pypi", product="widget", files=("widget-{version}.tar.gz",), location=location)
        host.org.change(notes=replace(SETTINGS, targets=(target,)).to_json())
        host.release("1.0")
        host.restart()
        assert host.check() == [NEWS, HEARTBEAT]
        yield host


def test_a_flood_of_findings_is_one_message(host: Host) -> None:
    host.publish_unapproved(*range(25))
    assert host.check() == [CRITICAL, HEARTBEAT]
    assert "25 critical findings" in host.last(CRITICAL)
    assert host.last(CRITICAL).endswith("There are 15 more.")
    assert host.check() == [HEARTBEAT]


@pytest.mark.slow
def test_a_critical_finding_is_retried_until_it_is_sent_even_after_it_ends(host: Host) -> None:
    host.restart("hook", "pager")
    host.check()
    host.receiver.failing = {"hook"}
    host.publish_unapproved("6.6")
    assert host.check() == [CRITICAL]
    del host.files["widget-6.6.tar.gz"]
    assert host.check(MINUTE) == []
    host.receiver.failing = set()
    assert host.check(MINUTE) == [CRITICAL, HEARTBEAT]
    assert "1 critical finding. The file widget-6.6.tar.gz" in host.last(CRITICAL)

    host.publish_unapproved("6.6")
    assert host.check() == [CRITICAL, CRITICAL, HEARTBEAT]
    del host.files["widget-6.6.tar.gz"]
    assert host.check(120 * MINUTE) == [HEARTBEAT]


@pytest.mark.slow
def test_a_flood_does_not_displace_an_unsent_finding(host: Host) -> None:
    honest = dict(host.files)
    host.receiver.failing = {"hook"}
    for versions in ["6.6"], range(1100):
        host.publish_unapproved(*versions)
        host.check()
        host.files = dict(honest)
    host.receiver.failing = set()
    assert host.check() == [CRITICAL, HEARTBEAT]
    assert "1,000 critical findings. The file widget-6.6.tar.gz" in host.last(CRITICAL)


def test_a_critical_finding_is_repeated_every_hour_and_a_new_one_is_announced_at_once(host: Host) -> None:
    host.publish_unapproved("6.6")
    assert host.check() == [CRITICAL, HEARTBEAT]
    host.publish_unapproved("7.7")
    assert host.check(30 * MINUTE) == [CRITICAL, HEARTBEAT]
    assert "1 critical finding. The file widget-7.7.tar.gz" in host.last(CRITICAL)
    assert host.check(29 * MINUTE) == [HEARTBEAT]
    assert host.check(MINUTE) == [CRITICAL, HEARTBEAT]
    assert "1 critical finding. The file widget-6.6.tar.gz" in host.last(CRITICAL)


def test_an_incomplete_check_has_no_heartbeat_and_is_announced_after_ten_minutes(
    host: Host, capsys: pytest.CaptureFixture[str]
) -> None:
    host.status = 503
    assert host.check(9 * MINUTE) == []
    assert "HTTP status 503" in " ".join(capsys.readouterr().err.split())
    assert host.check(MINUTE) == [INCOMPLETE]
    assert "Cannot tell what pypi:widget serves" in host.last(INCOMPLETE)
    assert host.check(59 * MINUTE) == []
    assert host.check(MINUTE) == [INCOMPLETE]
    host.status = 200
    assert host.check() == [HEARTBEAT]
    host.status = 503
    assert host.check(9 * MINUTE) == []


def test_a_check_that_raises_an_error_counts_as_incomplete(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(check.Monitor, "check", lambda *_: 1 / 0)
    assert host.check(MINUTE) == []
    assert host.check(9 * MINUTE) == [INCOMPLETE]


@pytest.mark.slow
def test_policies_and_revocations_are_announced_once_after_each_start(host: Host) -> None:
    revoked = host.release("1.2")
    assert host.check() == [HEARTBEAT]
    host.org.release("1.2", "revoke", artifacts=(subject(revoked, b"1.2"),))
    del host.files[revoked]
    assert host.check() == [NEWS, HEARTBEAT]
    assert host.last(NEWS).endswith("1 log update. The monitor knows that widget@1.2 was revoked.")
    host.org.change()
    assert host.check() == [NEWS, HEARTBEAT]
    assert host.last(NEWS).endswith("1 log update. The monitor follows policy number 3.")
    assert host.check(120 * MINUTE) == [HEARTBEAT]
    host.restart()
    assert host.check() == [NEWS, HEARTBEAT]


@pytest.mark.slow
def test_a_failing_channel_is_retried_and_stops_the_heartbeat_but_not_the_other_channels(host: Host) -> None:
    host.restart("hook", "pager")
    host.check()
    host.receiver.failing = {"hook"}
    host.publish_unapproved("6.6")
    host.org.change()
    assert host.check() == [CRITICAL, NEWS]
    assert "HTTP status 503" in str(host.errors)
    assert host.check() == []
    host.receiver.failing = set()
    assert host.check() == [CRITICAL, NEWS, HEARTBEAT]
    assert not any(host.errors.values())


def test_one_rejected_recipient_is_reported_and_the_others_get_the_message_once(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    def send(_channel: object, message: Message, **_: object) -> None:
        if message.to == ("alice",):
            raise SendError("the address was rejected")
        reached.extend(message.to)

    reached = list[str]()
    monkeypatch.setattr(WebhookChannel, "reaches", lambda _, name: name in ("alice", "bob"))
    monkeypatch.setattr(WebhookChannel, "send", send)
    host.publish_unapproved("6.6")
    assert host.check() == []
    assert "the address was rejected" in str(host.errors)
    host.check()
    assert reached == ["bob"]


def test_a_failed_heartbeat_is_an_error_that_does_not_reveal_its_url(host: Host) -> None:
    host.receiver.failing = {HEARTBEAT}
    with pytest.raises(UserFacingError, match="the heartbeat failed") as raised:
        host.check()
    assert f"/{HEARTBEAT}" not in raised.value.reason
