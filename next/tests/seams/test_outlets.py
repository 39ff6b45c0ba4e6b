# SPDX-License-Identifier: Apache-2.0
"""An outlet gets each entry in turn, whatever goes wrong; and no add-on takes its host down."""

import sys
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from coordinator.publication.publisher import Publisher
from coordinator.server.host import CoordinatorHost
from quorumseal.rules.history import Logged
from quorumseal.seams.host import start_services
from quorumseal.seams.outlets import OutletHost, follow
from tests.stage.served import Served


def host_of(served: Served) -> OutletHost:
    return CoordinatorHost(served.writer, Publisher(served.writer, ()), Path("coordinator.toml"))


def tried_until_the_end(served: Served, add_on: str, *, failing_once: int | None = None) -> list[int]:
    tried, stop = list[int](), threading.Event()

    def deliver(logged: Logged) -> None:
        tried.append(logged.position)
        if logged.position == failing_once and tried.count(logged.position) == 1:
            raise ConnectionError
        if logged.position == served.state.size - 1:
            stop.set()

    follow(host_of(served), add_on, deliver, stop)
    return tried


@pytest.mark.slow
def test_what_failed_is_delivered_again_and_each_outlet_goes_on_where_it_was(database_url: str) -> None:
    with Served(database_url) as served:
        assert tried_until_the_end(served, "mail", failing_once=1) == [0, 1, 1]
        served.ask()
        assert tried_until_the_end(served, "mail") == [2]
        assert tried_until_the_end(served, "registry") == [0, 1, 2]


def test_a_service_that_is_missing_or_crashes_stops_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    stop = threading.Event()
    monkeypatch.setitem(sys.modules, "crashing", SimpleNamespace(serve=lambda *_: 1 / 0))
    monkeypatch.setitem(sys.modules, "honest", SimpleNamespace(serve=lambda _, stop: stop.set()))
    with Served(str(tmp_path / "log.sqlite")) as served:
        for thread in start_services(["missing", "crashing", "honest"], host_of(served), stop):
            thread.join()
    assert stop.is_set()
    assert {each.name for each in caplog.records if each.exc_info} == {"missing", "crashing"}
