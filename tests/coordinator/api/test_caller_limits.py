# SPDX-License-Identifier: Apache-2.0
import asyncio
from concurrent.futures import Future
from unittest.mock import Mock

import pytest

from coordinator.api.callers import CallerUsage, ConcurrencySlot
from coordinator.process.limits import Limits
from quorumseal.errors import QuorumsealError


def test_work_continues_after_its_caller_disconnects_and_its_error_is_not_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    work = Future[None]()

    async def hang_up() -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(ConcurrencySlot(Mock(), CallerUsage(Limits())).wait_for(work), 0.01)
        work.set_exception(QuorumsealError("decision.final"))  # This raises if the work was canceled.
        await asyncio.sleep(0.01)

    asyncio.run(hang_up())
    assert not caplog.records
