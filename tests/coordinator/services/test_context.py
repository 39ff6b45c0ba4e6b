# SPDX-License-Identifier: Apache-2.0
"""A service can read the log and store its own data, and a failing service stops no other service."""

import threading
from pathlib import Path
from unittest.mock import Mock

import pytest

from coordinator.services.context import ServiceContext
from quorumseal.errors import UserFacingError
from quorumseal.system.services import reporting, start_services
from quorumseal.system.settings import reading_settings, require_known_tables
from tests.harness.grpc_org import GrpcOrg
from tests.harness.waiting import join_thread


def context_of(grpc_org: GrpcOrg) -> ServiceContext:
    return grpc_org.service_context()


@pytest.mark.slow
def test_a_subscriber_reads_the_log_from_a_position_and_has_its_own_stored_values(database_url: str) -> None:
    with GrpcOrg(database_url) as grpc_org:
        grpc_org.submit_request()
        assert [stored.position for stored in context_of(grpc_org).entries(1, wait_seconds=0)] == [1, 2]
        for note in (b"first", b"second"):
            context_of(grpc_org).put_value("mail", "bookmark", note)
        assert context_of(grpc_org).get_value("mail", "bookmark") == b"second"
        assert context_of(grpc_org).get_value("registry", "bookmark") is None


def test_a_missing_or_crashing_service_does_not_stop_other_services(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    stop = threading.Event()
    services = {
        "missing": Mock(side_effect=ModuleNotFoundError(name="library")),
        "crashing": Mock(side_effect=ZeroDivisionError),
        "honest": Mock(side_effect=lambda _, stop: stop.set()),
    }
    with GrpcOrg(str(tmp_path / "log.sqlite")) as grpc_org:
        for thread in start_services(services, context_of(grpc_org), stop):
            join_thread(thread)
    assert stop.is_set()
    assert {record.name for record in caplog.records if record.exc_info} == {
        "the missing service",
        "the crashing service",
    }


def test_a_logged_service_error_includes_the_command_that_fixes_it(caplog: pytest.LogCaptureFixture) -> None:
    with reporting(Mock(), "signatures"):
        raise UserFacingError("service.failed", "bob sleeps", "Holders run:", command="quorumseal agent run")
    assert caplog.messages == ["signatures: bob sleeps. Holders run: quorumseal agent run"]


def test_an_invalid_setting_disables_the_service_and_is_logged_with_its_table(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    def serve(*_: object) -> None:
        with reading_settings(file, "clock") as fields:
            fields.text("url")

    (file := tmp_path / "coordinator.toml").write_text("[clock]\nurl = 1")
    join_thread(start_services({"clock": serve}, Mock(), threading.Event())[0])
    assert caplog.messages[0].startswith("the clock service: disabled until the next restart: ")
    assert "clock.url" in caplog.messages[0]


def test_a_misspelled_settings_table_is_refused(tmp_path: Path) -> None:
    (file := tmp_path / "coordinator.toml").write_text('listen = ""\n[dashboard]\n[notification]')
    require_known_tables(file, ["dashboard", "notification"])
    with pytest.raises(UserFacingError, match=r"\[notification\] is not a known table"):
        require_known_tables(file, ["dashboard", "notifications"])
