# SPDX-License-Identifier: Apache-2.0
import asyncio
from concurrent.futures import Future
from unittest.mock import Mock

import pytest

from coordinator.grpc_api.turns import Account, Turn
from coordinator.process.limits import Limits
from quorumseal.refusal import Refusal


def test_work_outlives_a_caller_who_hangs_up_and_its_refusal_is_not_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    work = Future[None]()

    async def hang_up() -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(Turn(Mock(), Account(Limits())).wait_for(work), 0.01)
        work.set_exception(Refusal("decision.final"))  # raises if the work was cancelled
        await asyncio.sleep(0.01)

    asyncio.run(hang_up())
    assert not caplog.records
