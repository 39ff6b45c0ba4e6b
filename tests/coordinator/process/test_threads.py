# SPDX-License-Identifier: Apache-2.0
"""Tests that workers survive errors, and that the queue answers every item that it accepted."""

import queue

import pytest

from coordinator.process.threads import BatchQueue, Worker
from quorumseal.errors import QuorumsealError
from tests.harness.waiting import MAX_WAIT_SECONDS


def test_a_full_queue_refuses_new_items_and_completes_accepted_ones_in_order() -> None:
    waiting: BatchQueue[str, int] = BatchQueue(3)
    first, gone, last = map(waiting.put, "abc")
    with pytest.raises(QuorumsealError, match="queue is full"):
        waiting.put("d")
    gone.cancel()
    waiting.complete_oldest(1)
    assert waiting.wait(0) == ["b", "c"]
    waiting.fail_all(QuorumsealError("some.code"))
    assert first.result(MAX_WAIT_SECONDS) == 1
    assert isinstance(last.exception(MAX_WAIT_SECONDS), QuorumsealError)
    assert waiting.oldest_seconds == 0


def test_a_closed_queue_keeps_accepted_items_and_refuses_new_ones() -> None:
    waiting: BatchQueue[str, int] = BatchQueue(3)
    waiting.put("a")
    waiting.close()
    with pytest.raises(QuorumsealError, match="shutting down"):
        waiting.put("b")
    assert waiting.wait(1000) == ["a"]


@pytest.mark.parametrize("error", [QuorumsealError("some.code"), KeyError("a defect")])
def test_a_worker_survives_errors_and_closing_interrupts_its_sleep(
    error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.process.threads._PAUSE_AFTER_BUG_SECONDS", 0)
    errors = [error]
    calls = queue.Queue[None]()

    def work() -> float:
        calls.put(None)
        if errors:
            raise errors.pop()
        return 1000

    worker = Worker("test", work)
    worker.start()
    for _ in range(3):
        calls.get(timeout=MAX_WAIT_SECONDS)
        worker.wake()
    worker.close()
    assert not worker.is_alive
