# SPDX-License-Identifier: Apache-2.0
"""Causes each problem that the coordinator warns about, and checks its gauge and its warning."""

import json
import re
import shutil
from collections.abc import Sequence
from contextlib import closing
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from unittest.mock import Mock

import pytest

from coordinator.log.backup import record_backup
from coordinator.server.coordinator import running
from coordinator.server.progress import ProgressMonitor
from quorumseal.frozen import replace
from quorumseal.replay.log_store import StoredEntry
from quorumseal.statements.notes import DeliveryOutcome, Receipt
from tests.harness.documents import DAY, MINUTE
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.operator_cli import (
    copy_log,
    mark_database_as_unmoved,
    run_operator_command,
    set_up,
    set_up_with_log,
    settings,
)
from tests.harness.process_org import OPERATOR_DOCTOR
from tests.harness.waiting import eventually
from tests.harness.web import http_get
from tests.rules.delivery_helpers import SIGNERS, SITE, notes_with

HOUR = timedelta(hours=1)


@pytest.fixture(autouse=True)
def disk(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Report 100 GiB of free space, so that the tests do not depend on this computer's disk."""
    usage = Mock(free=100 << 30)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    return usage


@pytest.fixture
def monitor() -> ProgressMonitor:
    return ProgressMonitor(Mock(), set_up())


def measure(monitor: ProgressMonitor, org: InMemoryOrg) -> tuple[dict[str, float], list[str]]:
    found = monitor.measure(org.state, org.store, org.now)
    return {name: value for name, _, value in found.gauges}, [warning.code for warning in found.warnings]


@pytest.mark.slow
def test_an_ordinary_day_has_no_warnings_and_old_releases_are_not_read_again(
    monitor: ProgressMonitor,
) -> None:
    org = InMemoryOrg()
    for number in range(30):
        org.release(f"1.{number}")
        org.wait(45 * MINUTE)
        assert measure(monitor, org)[1] == []
    read: list[StoredEntry] = []

    def find(
        index_key: str, *, newest: int | None = None, before: int | None = None
    ) -> Sequence[StoredEntry]:
        read.extend(found := org.store.find(index_key, newest=newest, before=before))
        return found

    monitor.measure(org.state, Mock(find=find), org.now)
    assert len(read) == 2  # The newest status entry, and the start of the log.


@pytest.mark.slow
def test_the_backup_age_counts_from_the_start_of_the_log_until_a_backup_succeeds() -> None:
    set_up_with_log("--metrics 127.0.0.1:0")

    def measure_age() -> float:
        with running(settings()) as coordinator:
            metric = r"(?m)^quorumseal_backup_age_seconds (.+)$"
            return float(
                eventually(lambda: re.findall(metric, http_get(coordinator.monitored, "/metrics")[1]))[0]
            )

    assert run_operator_command("coordinator backup missing/first", exit_code=None).code == "backup.unusable"
    assert measure_age() > 12 * HOUR.total_seconds()  # The example log began yesterday.
    run_operator_command("coordinator backup first")
    assert measure_age() < 12 * HOUR.total_seconds()
    record_backup(settings().database, "acme", datetime(2100, 1, 1, tzinfo=UTC))
    assert measure_age() > 12 * HOUR.total_seconds()


@pytest.mark.slow
def test_a_release_without_a_witness_warns_after_an_hour_until_it_is_cosigned(
    monitor: ProgressMonitor,
) -> None:
    org = InMemoryOrg()
    org.release(witness="")
    org.wait(HOUR)
    assert measure(monitor, org)[1] == []
    org.release("2.0", witness="")
    gauges, warnings = measure(monitor, org)
    assert gauges["oldest_unwitnessed_seconds"] > 3600
    assert warnings == ["health.no_bundle"]
    org.cosign_checkpoint()
    gauges, warnings = measure(monitor, org)
    assert gauges["oldest_unwitnessed_seconds"] == 0
    assert warnings == []


@pytest.mark.parametrize("witness", ["alice", ""])
@pytest.mark.slow
def test_a_week_without_a_cosignature_warns(monitor: ProgressMonitor, witness: str) -> None:
    org = InMemoryOrg()
    org.cosign_checkpoint(witness)
    org.wait(8 * DAY)
    assert measure(monitor, org)[1] == ["health.no_cosignature"]
    org.cosign_checkpoint()
    gauges, warnings = measure(monitor, org)
    assert gauges["cosigned_timestamp_seconds"] == org.now.timestamp()
    assert warnings == []


def test_an_undelivered_release_warns_until_its_receipt_arrives(monitor: ProgressMonitor) -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(SITE))
    request = org.release()
    gauges, warnings = measure(monitor, org)
    assert gauges["undelivered_releases"] == 1
    assert warnings == []
    org.wait(HOUR + MINUTE)
    assert measure(monitor, org)[1] == ["health.undelivered"]
    org.declare(Receipt, "deployer", request=request.digest, target="site", outcome=DeliveryOutcome.DELIVERED)
    gauges, warnings = measure(monitor, org)
    assert gauges["undelivered_releases"] == 0
    assert warnings == []


@pytest.mark.parametrize("outcome", [None, DeliveryOutcome.NOT_WITHDRAWN, DeliveryOutcome.WITHDRAWN])
@pytest.mark.slow
def test_a_revoked_release_warns_for_a_week_unless_it_is_withdrawn(
    monitor: ProgressMonitor, outcome: DeliveryOutcome | None
) -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(SITE))
    request = org.release()
    org.declare(Receipt, "deployer", request=request.digest, target="site", outcome=DeliveryOutcome.DELIVERED)
    org.release(action="revoke")
    if outcome:
        org.declare(Receipt, "deployer", request=request.digest, target="site", outcome=outcome)
    assert measure(monitor, org)[1] == []
    org.wait(HOUR + MINUTE)
    assert measure(monitor, org)[1] == ["health.not_withdrawn"] * (outcome is not DeliveryOutcome.WITHDRAWN)
    org.wait(7 * DAY)
    assert "health.not_withdrawn" not in measure(monitor, org)[1]


def test_a_pending_delivery_to_a_manual_target_causes_no_warning(monitor: ProgressMonitor) -> None:
    org = InMemoryOrg(signers=SIGNERS, notes=notes_with(replace(SITE, manual=True)))
    org.release()
    org.wait(DAY)
    assert measure(monitor, org)[1] == []


@pytest.mark.slow
def test_a_policy_warns_60_days_before_it_expires(monitor: ProgressMonitor) -> None:
    org = InMemoryOrg()
    org.wait(304 * DAY)
    assert "health.policy" not in measure(monitor, org)[1]
    org.wait(DAY)
    assert "health.policy" in measure(monitor, org)[1]


@pytest.mark.slow
def test_a_filling_disk_warns_before_uploads_or_writes_stop(monitor: ProgressMonitor, disk: Mock) -> None:
    org = InMemoryOrg()
    disk.free = 2560 << 20
    gauges, warnings = measure(monitor, org)
    assert gauges["artifact_room_bytes"] == 512 << 20
    assert warnings == ["health.artifact_room"]
    disk.free = 512 << 20
    gauges, warnings = measure(monitor, org)
    assert gauges["log_room_bytes"] == 512 << 20
    assert warnings == ["health.artifact_room", "health.log_room"]


@pytest.mark.slow
def test_metrics_health_and_doctor_report_a_missing_witness_but_the_coordinator_stays_ready() -> None:
    org = set_up_with_log("--metrics 127.0.0.1:0")
    org.release("2.0", witness="")
    run_operator_command(f"coordinator restore {copy_log(org, 'second.transfer')}")
    mark_database_as_unmoved(settings().database)
    with running(settings()) as coordinator:
        (warning,) = eventually(lambda: coordinator.health().warnings)
        assert (
            'quorumseal_warning{code="health.no_bundle"} 1.0'
            in http_get(coordinator.monitored, "/metrics")[1]
        )
        assert json.loads(http_get(coordinator.monitored, "/health")[1])["warnings"] == [
            {"code": warning.code}
        ]
        with closing(HTTPConnection(coordinator.monitored)) as stranger:
            stranger.request("GET", "/health", headers={"Quorumseal-Challenge": "guess"})
            assert warning.reason.encode() not in stranger.getresponse().read()
        assert warning.reason in run_operator_command(OPERATOR_DOCTOR).text
        assert [
            http_get(coordinator.monitored, path)[0] for path in ("/ready", "/health", "/health?strict")
        ] == [
            200,
            200,
            503,
        ]
