# SPDX-License-Identifier: Apache-2.0
import json
import socket
import ssl
from pathlib import Path

import pytest

from coordinator.commands.run_command import notify_systemd
from coordinator.process.server_certificate import make_self_signed
from coordinator.server.coordinator import running
from coordinator.server.monitoring_server import fetch_health
from coordinator.server.settings import port_of
from coordinator.services.context import ServiceContext
from quorumseal.errors import UserFacingError
from tests.harness.documents import sign
from tests.harness.operator_cli import DIRECTORY, add_setting, set_up, set_up_with_log, settings
from tests.harness.waiting import eventually
from tests.harness.web import http_get

pytestmark = pytest.mark.slow


def test_metrics_are_served_only_if_enabled_in_the_settings() -> None:
    size = set_up_with_log().state.size
    with running(settings()) as coordinator:
        assert http_get(coordinator.monitored, "/health")[0] == 200
        assert http_get(coordinator.monitored, "/metrics")[0] == 404
    add_setting('metrics = "127.0.0.1:0"')
    with running(settings()) as coordinator:
        scraped = http_get(coordinator.monitored, "/metrics")[1].splitlines()
    assert {"quorumseal_serving 1.0", f"quorumseal_log_entries {size}.0"} <= set(scraped)
    assert not any(line.startswith("quorumseal_fault") for line in scraped)


def test_an_unwritable_publish_directory_is_reported_in_health_and_metrics() -> None:
    set_up_with_log()
    add_setting('metrics = "127.0.0.1:0"')
    (DIRECTORY / "published").write_text("no directory")
    with running(settings()) as coordinator:
        (fault,) = eventually(lambda: coordinator.health().faults)
        status, health = http_get(coordinator.monitored, "/health")
        assert status == 503
        assert json.loads(health)["faults"][0]["code"] == fault.code
        assert (
            f'quorumseal_fault{{code="{fault.code}"}} 1.0' in http_get(coordinator.monitored, "/metrics")[1]
        )


def test_the_health_check_ignores_another_coordinator_on_the_recorded_port() -> None:
    set_up()
    DIRECTORY.rename("first")
    with running(set_up()):
        (DIRECTORY / "coordinator.toml").write_text(Path("first/coordinator.toml").read_text())
        assert fetch_health(settings()) is None


@pytest.mark.parametrize("setting", ["listen", "metrics"])
def test_startup_fails_cleanly_if_a_port_is_in_use(setting: str) -> None:
    port = port_of(set_up().listen)
    with socket.create_server(("127.0.0.1", port if setting == "listen" else 0)) as taken:
        if setting == "metrics":
            add_setting(f'metrics = "127.0.0.1:{taken.getsockname()[1]}"')
        with pytest.raises(UserFacingError) as refused, running(settings()):
            pass
    assert setting in refused.value.next_step
    with running(settings()) as coordinator:
        assert coordinator.is_alive


def test_a_renewed_certificate_is_served_only_once_its_key_is_also_in_place() -> None:
    before = set_up().tls_certificate.read_text()
    renewed = make_self_signed(["a.example"])
    with running(settings()) as coordinator:
        place = ("127.0.0.1", port_of(coordinator.listening))
        settings().tls_certificate.write_bytes(renewed.certificate)
        assert ssl.get_server_certificate(place) == before
        settings().tls_key.write_bytes(renewed.key)
        assert ssl.get_server_certificate(place) == renewed.certificate.decode()


def test_a_service_can_submit_a_statement_and_read_it_from_the_log() -> None:
    org = set_up_with_log()
    with running(settings()) as coordinator:
        host: ServiceContext = coordinator.context
        coordinator.writer.clock.record_agreement()
        org.now = coordinator.writer.clock.now()
        asked = org.draft(version="2.0")
        host.submit(sign(asked, "rita"), [])
        with host.log() as (state, _):
            assert list(state.open_ceremonies) == [org.submit(sign(asked, "rita")).digest]


def test_readiness_is_sent_to_the_systemd_notify_socket(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind("notify")
        monkeypatch.setenv("NOTIFY_SOCKET", "/proc/self/cwd/notify")
        notify_systemd("READY=1")
        assert systemd.recv(100) == b"READY=1"
