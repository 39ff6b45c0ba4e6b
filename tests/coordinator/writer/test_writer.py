# SPDX-License-Identifier: Apache-2.0
"""The writer answers once work is durable, and work that fails leaves nothing."""

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from datetime import timedelta

import pytest

from coordinator.writer.writer import Batch
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.rules.attachments import Attachment
from tests.harness.database_org import DatabaseOrg, eventually, refuses
from tests.harness.documents import DAY, sign
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log

HOUR = timedelta(hours=1)


@contextmanager
def one_batch(desk: DatabaseOrg) -> Iterator[None]:
    """Keep the writer busy, so that all which is sent meanwhile waits together."""
    began, go = threading.Event(), threading.Event()

    def linger(_: Batch) -> None:
        began.set()
        go.wait()

    desk.writer.run(linger)
    began.wait()
    yield
    go.set()


def send(
    desk: DatabaseOrg, asked: Request, then: Callable[[Batch], object] = lambda _: None
) -> Future[object]:
    return desk.writer.run(lambda batch: (batch.step.submit(sign(asked, "rita")), then(batch)))


def test_what_was_acknowledged_is_there_after_a_restart_and_the_work_goes_on(desk: DatabaseOrg) -> None:
    desk.release()
    asked = desk.approve(desk.ask(version="2.0"), "alice")
    desk.restart()
    assert desk.head.state == desk.state
    desk.approve(asked, "carol")
    desk.check_stored()


def test_what_waits_shares_one_commit_and_a_repetition_is_one_entry(desk: DatabaseOrg) -> None:
    drafts, heads = [desk.draft(version=f"1.{number}") for number in range(5)], list[object]()
    desk.writer.watch(heads.append)
    with one_batch(desk):
        answers = [send(desk, each) for each in drafts * 2]
    assert not any(each.exception() for each in answers)
    assert len(heads) == 1
    assert len(desk.head.state.open) == desk.head.state.size - desk.state.size == 5


@pytest.mark.parametrize("error", [QuorumsealError("some.code"), KeyError("a defect")])
def test_work_that_fails_late_leaves_nothing_and_costs_its_neighbours_nothing(
    desk: DatabaseOrg, error: Exception
) -> None:
    def fail(batch: Batch) -> None:
        batch.transaction.put_paper("kind", "name", b"data")
        raise error

    first, bad, last = (desk.draft(version=each) for each in "123")
    with one_batch(desk):
        answers = [send(desk, first), send(desk, bad, fail), send(desk, last)]
    assert [each.exception() for each in answers] == [None, error, None]
    for each in (first, last):
        InMemoryOrg.submit(desk, sign(each, "rita"))
    desk.submit(sign(bad, "rita"))
    desk.check_stored()
    assert desk.writer.run(lambda batch: batch.transaction.papers("kind")).result() == {}


def test_an_error_of_the_database_costs_one_piece_of_work_and_not_its_batch(desk: DatabaseOrg) -> None:
    def break_it(batch: Batch) -> None:
        batch.transaction.connection.exec_driver_sql("INSERT INTO papers VALUES (NULL, NULL, NULL)")

    with one_batch(desk):
        answers = [send(desk, desk.draft(version="1"), break_it), send(desk, desk.draft(version="2"))]
    with refuses("coordinator.storage"):
        answers[0].result()
    answers[1].result()
    assert [each.request.version for each in desk.head.state.open.values()] == ["2"]


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_a_full_disk_is_a_refusal_and_with_room_it_goes_on(desk: DatabaseOrg) -> None:
    def allow_pages(count: int) -> None:
        with desk.writer.storage.engines.writing() as connection:
            connection.exec_driver_sql(f"PRAGMA max_page_count = {count}")

    large, asked = Attachment.of(bytes(1 << 20), salt=bytes(16)), desk.draft()
    allow_pages(1)
    with refuses("coordinator.cannot_write", "disk is full"):
        send(desk, asked, lambda batch: batch.transaction.put_attachment(large)).result()
    desk.check_stored()
    allow_pages(100_000)
    desk.submit(sign(asked, "rita"))
    desk.check_stored()
    assert not desk.writer.obstacles()


def test_closing_finishes_what_was_taken_and_takes_no_more(desk: DatabaseOrg) -> None:
    with one_batch(desk):
        answer = send(desk, desk.draft())
    desk.writer.close()
    assert answer.exception(0) is None
    with refuses("coordinator.closing"):
        send(desk, desk.draft())


def test_a_writer_that_cannot_go_on_says_so_and_lets_no_caller_wait(desk: DatabaseOrg) -> None:
    desk.writer.watch(lambda _: [][0])
    with refuses("coordinator.closing"):
        send(desk, desk.draft()).result()
    assert isinstance(desk.writer.failure, IndexError)
    assert not desk.writer.is_serving


def test_time_passes_without_a_caller(desk: DatabaseOrg) -> None:
    desk.ask()
    for _ in range(4):
        InMemoryOrg.wait(desk, DAY)
        eventually(lambda: desk.head.state.size == desk.state.size)
    assert not desk.head.state.open
    desk.check_stored()


def test_a_veto_window_that_begins_later_and_ends_sooner_than_all_else_is_kept(desk: DatabaseOrg) -> None:
    desk.ask(version="0.9")
    assert desk.case(desk.release(action="break-glass")).is_witnessed
    desk.check_stored()


@pytest.mark.parametrize("off", [HOUR, -HOUR, 1000 * DAY, -1000 * DAY])
def test_a_clock_that_was_set_ends_nothing_and_calls_nothing_late(desk: DatabaseOrg, off: timedelta) -> None:
    asked = desk.ask()
    desk.clock_error = off
    with refuses("coordinator.read_only"):
        desk.approve(asked)
    assert [each.code for each in desk.writer.obstacles()] == ["coordinator.read_only"]
    desk.clock_error = timedelta(0)
    eventually(lambda: not desk.writer.obstacles())
    desk.approve(asked)
    desk.check_stored()


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
def test_a_clock_that_is_wrong_from_the_start_ends_nothing(desk: DatabaseOrg) -> None:
    desk.ask()
    desk.stop()
    desk.clock_error = 1000 * DAY
    desk.restart(agreed=False)
    desk.writer.run(lambda batch: batch.transaction.put_paper("kind", "name", b"")).result()
    with refuses("coordinator.read_only", "no caller's clock"):
        desk.writer.run(lambda batch: batch.step.settle()).result()
    desk.check_stored()


def test_the_key_that_the_policy_names_signs_and_one_that_is_not_held_is_not_adopted(
    desk: DatabaseOrg,
) -> None:
    proposal = desk.propose(log=witnessed_log(by="log/2"))
    with refuses("coordinator.log_key"):
        desk.adopt(proposal)
    desk.keys.append("log/2")
    desk.adopt(proposal)
    desk.log_key = "log/2"
    desk.release()
    desk.check_stored()


def test_without_its_key_a_log_is_only_read_until_the_next_one_begins(desk: DatabaseOrg) -> None:
    desk.release()
    desk.keys, last = ["log/2"], desk.checkpoint()
    desk.restart()
    desk.check_stored()
    with refuses("coordinator.log_key"):
        desk.ask(version="2.0")
    with refuses("coordinator.log_key"):
        desk.change(log=witnessed_log(by="log/2"))
    desk.change(log=witnessed_log(origin="log.acme.example/2", by="log/2"))
    desk.log_key = "log/2"
    desk.release("2.0")
    desk.restart()
    desk.check_stored()
    assert desk.head.finished[0].checkpoint == last


def test_one_batch_may_end_a_log_and_begin_the_next(desk: DatabaseOrg) -> None:
    asked, proposal = desk.draft(), desk.propose(log=witnessed_log(origin="log.acme.example/2"))
    with one_batch(desk):
        last_of_old = send(desk, asked)
        first_of_new = desk.writer.run(lambda batch: batch.step.adopt(proposal))
    assert (last_of_old.exception(), first_of_new.exception()) == (None, None)
    InMemoryOrg.submit(desk, sign(asked, "rita"))
    last = desk.checkpoint()
    InMemoryOrg.adopt(desk, proposal)
    desk.check_stored()
    assert desk.head.finished[0].checkpoint == last
