# SPDX-License-Identifier: Apache-2.0
import asyncio

import pytest

from coordinator.process.limits import CPU_BURST_SECONDS, CPU_SHARE_PER_CALLER, CpuBudget


def test_idle_time_never_raises_the_cpu_budget_above_one_burst() -> None:
    elapsed = [0.0]
    budget = CpuBudget(lambda: elapsed[0])
    for _ in range(2):
        budget.charge(CPU_BURST_SECONDS)
        assert budget.wait_seconds == 0
        budget.charge(1)
        assert budget.wait_seconds == pytest.approx(1 / CPU_SHARE_PER_CALLER)
        elapsed[0] += 86_400


def test_an_rpc_waits_until_the_callers_cpu_budget_has_recovered() -> None:
    elapsed = [0.0]

    async def play() -> None:
        budget = CpuBudget(lambda: elapsed[0])
        budget.charge(CPU_BURST_SECONDS + 0.001)
        call = asyncio.create_task(budget.wait_and_charge(1))
        await asyncio.sleep(0.05)
        assert not call.done()
        elapsed[0] = 1
        await call
        assert budget.wait_seconds > 0

    asyncio.run(play())
