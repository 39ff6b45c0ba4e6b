# SPDX-License-Identifier: Apache-2.0
"""Tests that the writer answers only after work is durable, and that failed work changes nothing."""

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from datetime import timedelta

import pytest

from coordinator.writer.batch import Batch
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.statements.attachments import Attachment
from tests.harness.agents import branch_of
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.documents import DAY, sign
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually, wait_for_event

pytestmark = pytest.mark.slow

HOUR = timedelta(hours=1)


@contextmanager
def one_batch(db_org: DatabaseOrg) -> Iterator[None]:
    """Keep the writer busy, so that all work submitted inside the block ends up in one batch."""
    began = threading.Event()
    go = threading.Event()

    def linger(_: Batch) -> None:
        began.set()
        wait_for_event(go)

    db_org.writer.run(linger)
    wait_for_event(began)
    yield
    go.set()


def send(
    db_org: DatabaseOrg, asked: Request, then: Callable[[Batch], object] = lambda _: None
) -> Future[object]:
    return db_org.writer.run(lambda batch: (batch.state_machine.submit(sign(asked, "rita")), then(batch)))


def test_acknowledged_statements_survive_a_restart_and_the_request_can_be_completed(
    db_org: DatabaseOrg,
) -> None:
    db_org.release()
    asked = db_org.approve(db_org.submit_request(version="2.0"), "alice")
    db_org.restart()
    assert db_org.head.state == db_org.state
    db_org.approve(asked, "carol")
    db_org.check_stored()


def test_queued_statements_share_one_transaction_and_duplicates_are_logged_once(db_org: DatabaseOrg) -> None:
    drafts = [db_org.draft(version=f"1.{number}") for number in range(5)]
    heads = list[object]()
    db_org.writer.watch(heads.append)
    with one_batch(db_org):
        answers = [send(db_org, request) for request in drafts * 2]
    assert not any(future.exception(MAX_WAIT_SECONDS) for future in answers)
    assert len(heads) == 1
    assert len(db_org.head.state.open_ceremonies) == db_org.head.state.size - db_org.state.size == 5


@pytest.mark.parametrize("error", [QuorumsealError("some.code"), KeyError("a defect")])
def test_a_failing_work_item_is_rolled_back_without_affecting_the_rest_of_its_batch(
    db_org: DatabaseOrg, error: Exception
) -> None:
    def fail(batch: Batch) -> None:
        batch.transaction.kv_put("kind", "name", b"data")
        raise error

    first, bad, last = (db_org.draft(version=version) for version in "123")
    with one_batch(db_org):
        answers = [send(db_org, first), send(db_org, bad, fail), send(db_org, last)]
    assert [future.exception(MAX_WAIT_SECONDS) for future in answers] == [None, error, None]
    for request in (first, last):
        InMemoryOrg.submit(db_org, sign(request, "rita"))
    db_org.submit(sign(bad, "rita"))
    db_org.check_stored()
    assert db_org.writer.run(lambda batch: batch.transaction.kv_items("kind")).result(MAX_WAIT_SECONDS) == {}


def test_a_database_error_fails_one_work_item_and_not_its_batch(db_org: DatabaseOrg) -> None:
    def break_it(batch: Batch) -> None:
        batch.transaction.connection.exec_driver_sql("INSERT INTO papers VALUES (NULL, NULL, NULL)")

    with one_batch(db_org):
        answers = [send(db_org, db_org.draft(version="1"), break_it), send(db_org, db_org.draft(version="2"))]
    with refuses("coordinator.storage"):
        answers[0].result(MAX_WAIT_SECONDS)
    answers[1].result(MAX_WAIT_SECONDS)
    assert [
        ceremony_state.request.version for ceremony_state in db_org.head.state.open_ceremonies.values()
    ] == ["2"]


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_writes_fail_on_a_full_disk_and_resume_once_there_is_space(db_org: DatabaseOrg) -> None:
    def allow_pages(count: int) -> None:
        with db_org.writer.storage.engines.writing() as connection:
            connection.exec_driver_sql(f"PRAGMA max_page_count = {count}")

    large = Attachment.of(bytes(1 << 20), salt=bytes(16))
    asked = db_org.draft()
    allow_pages(1)
    with refuses("coordinator.cannot_write", "disk is full"):
        send(db_org, asked, lambda batch: batch.transaction.put_attachment(large)).result(MAX_WAIT_SECONDS)
    db_org.check_stored()
    allow_pages(100_000)
    db_org.submit(sign(asked, "rita"))
    db_org.check_stored()
    assert not db_org.writer.obstacles()


def test_closing_the_writer_finishes_queued_work_and_refuses_new_work(db_org: DatabaseOrg) -> None:
    with one_batch(db_org):
        answer = send(db_org, db_org.draft())
    db_org.writer.close()
    assert answer.exception(0) is None
    with refuses("coordinator.closing"):
        send(db_org, db_org.draft())


def test_a_crashed_writer_records_its_failure_and_fails_waiting_callers(db_org: DatabaseOrg) -> None:
    db_org.writer.watch(lambda _: [][0])
    with refuses("coordinator.closing"):
        send(db_org, db_org.draft()).result(MAX_WAIT_SECONDS)
    assert isinstance(db_org.writer.failure, IndexError)
    assert not db_org.writer.is_serving


def test_a_request_timeout_is_processed_without_any_rpc(db_org: DatabaseOrg) -> None:
    db_org.submit_request()
    for _ in range(4):
        InMemoryOrg.wait(db_org, DAY)
        eventually(lambda: db_org.head.state.size == db_org.state.size)
    assert not db_org.head.state.open_ceremonies
    db_org.check_stored()


def test_a_break_glass_veto_window_ends_on_time_while_an_older_request_is_open(db_org: DatabaseOrg) -> None:
    db_org.submit_request(version="0.9")
    assert db_org.ceremony_state_of(db_org.release(action="break-glass")).is_witnessed
    db_org.check_stored()


@pytest.mark.parametrize("off", [HOUR, -HOUR, 1000 * DAY, -1000 * DAY])
def test_a_clock_jump_makes_the_writer_read_only_and_causes_no_request_timeout(
    db_org: DatabaseOrg, off: timedelta
) -> None:
    asked = db_org.submit_request()
    db_org.clock_error = off
    with refuses("coordinator.read_only"):
        db_org.approve(asked)
    assert [error.code for error in db_org.writer.obstacles()] == ["coordinator.read_only"]
    db_org.clock_error = timedelta(0)
    eventually(lambda: not db_org.writer.obstacles())
    db_org.approve(asked)
    db_org.check_stored()


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_a_wrong_clock_at_startup_causes_no_request_timeout(db_org: DatabaseOrg) -> None:
    db_org.submit_request()
    db_org.stop()
    db_org.clock_error = 1000 * DAY
    db_org.restart(agreed=False)
    db_org.writer.run(lambda batch: batch.transaction.kv_put("kind", "name", b"")).result(MAX_WAIT_SECONDS)
    with refuses("coordinator.read_only", "not been confirmed by any caller"):
        db_org.writer.run(lambda batch: batch.state_machine.process_timers()).result(MAX_WAIT_SECONDS)
    db_org.check_stored()


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_a_clock_that_is_confirmed_during_a_batch_lets_no_request_overtake_the_timers(
    db_org: DatabaseOrg,
) -> None:
    db_org.stop()
    db_org.now += 7 * DAY
    db_org.restart(agreed=False)
    size = db_org.head.state.size

    with one_batch(db_org):
        db_org.writer.run(lambda _: db_org.writer.clock.record_agreement())
        submitted = send(db_org, db_org.draft())

    with refuses("coordinator.read_only", "not been confirmed by any caller"):
        submitted.result(MAX_WAIT_SECONDS)
    db_org.wait(timedelta(0))
    assert db_org.head.state.size == size + 1  # This is the overdue status entry.
    db_org.check_stored()


def test_a_policy_with_a_new_log_key_is_adopted_only_if_the_writer_has_that_key(
    db_org: DatabaseOrg,
) -> None:
    proposal = db_org.propose(log=witnessed_log(by="log/2"))
    with refuses("coordinator.log_key"):
        db_org.adopt(proposal)
    db_org.keys.append("log/2")
    db_org.adopt(proposal)
    db_org.log_key = "log/2"
    db_org.release()
    db_org.check_stored()


def test_a_log_whose_key_is_lost_is_read_only_until_a_new_log_starts(db_org: DatabaseOrg) -> None:
    db_org.release()
    last = db_org.checkpoint()
    db_org.keys = ["log/2"]
    db_org.restart()
    db_org.check_stored()
    with refuses("coordinator.log_key"):
        db_org.submit_request(version="2.0")
    with refuses("coordinator.log_key"):
        db_org.change(log=witnessed_log(by="log/2"))
    db_org.change(log=witnessed_log(origin="log.acme.example/2", by="log/2"))
    db_org.log_key = "log/2"
    db_org.release("2.0")
    db_org.restart()
    db_org.check_stored()
    assert db_org.head.finished[0].checkpoint == last


def test_one_batch_may_end_a_log_and_begin_the_next(db_org: DatabaseOrg) -> None:
    asked = db_org.draft()
    after_request = branch_of(db_org)
    InMemoryOrg.submit(after_request, sign(asked, "rita"))
    proposal = after_request.propose(log=witnessed_log(origin="log.acme.example/2"))
    with one_batch(db_org):
        last_of_old = send(db_org, asked)
        first_of_new = db_org.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal))
    assert last_of_old.exception(MAX_WAIT_SECONDS) is None
    assert first_of_new.exception(MAX_WAIT_SECONDS) is None
    InMemoryOrg.submit(db_org, sign(asked, "rita"))
    last = db_org.checkpoint()
    InMemoryOrg.adopt(db_org, proposal)
    db_org.check_stored()
    assert db_org.head.finished[0].checkpoint == last
