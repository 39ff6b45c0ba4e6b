# SPDX-License-Identifier: Apache-2.0
"""Print what a long log and many agents cost, each figure with its aim."""

import argparse
import asyncio
import re
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final
from urllib.request import ProxyHandler, build_opener

import grpc

from coordinator.process.limits import raise_open_files
from quorumseal.wire.auth_tokens import AUTH_HEADER, AuthToken
from quorumseal.wire.invitations import SERVER_NAME
from quorumseal.wire.messages import MAX_WAIT_SECONDS, SERVICE
from quorumseal.wire.v1 import coordinator_pb2 as wire
from scripts.measurements.costs import Cost, beside, measure
from scripts.measurements.long_log import LongLog
from tests.harness.process_org import gather

_FEW_RELEASES: Final = 100
_AGENTS: Final = 1000
_MAX_WAITING_SECONDS: Final = 300
_HANDSHAKES_AT_ONCE: Final = 32
_BEYOND_ANY_END: Final = 1 << 40
_OWN_CONNECTION: Final = (
    ("grpc.ssl_target_name_override", SERVER_NAME),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure age", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="10,000 releases, not 1,000, and more turns")
    parser.add_argument("--smallest", action="store_true", help="only show that it runs")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="build the logs here, and use them again")
    arguments = parser.parse_args()
    sizes, turns, agents = (_FEW_RELEASES, 1000), 3, _AGENTS
    if arguments.smallest:
        sizes, turns, agents = (1, 2), 1, 2
    elif arguments.deep:
        sizes, turns = (_FEW_RELEASES, 10_000), 9
    with ExitStack() as stack:
        directory = (arguments.keep or Path(stack.enter_context(TemporaryDirectory()))).absolute()
        logs = []
        for releases in sizes:
            (directory / str(releases)).mkdir(parents=True, exist_ok=True)
            logs.append(LongLog(stack.enter_context(gather(directory / str(releases))), releases))
        young, old = logs
        young.team.forks = False  # a fork shares its memory
        coordinator, _ = young.team.serve(), old.team.serve()
        print("Processor time and peak memory.  A figure beyond its aim has a !", flush=True)
        _first_reading(old)
        _daily_commands(young, old, turns)
        old.team.stop()
        asyncio.run(_connected_agents(young, coordinator.pid, agents))
        young.team.stop()


def _cost(log: LongLog, *words: str) -> Cost:
    command = (sys.executable, "-m", "quorumseal", *words, "--home", str(log.home("carol")))
    return measure({"carol": command}, log.team.machine("carol"), 1)["carol"]


def _first_reading(log: LongLog) -> None:
    for file in log.home("carol").glob("replica.sqlite*"):
        file.unlink()
    cost = _cost(log, "agent", "run", "--once")  # it fails unless it has read all
    print(f"\nA new agent reads {log.releases:,} releases: seconds and MiB")
    print(f"  {'agent':8}{beside(cost.seconds, 60, 1)}{beside(cost.mib, 200, 0)}", flush=True)


def _daily_commands(young: LongLog, old: LongLog, turns: int) -> None:
    print(f"\nWith {old.releases:,} releases over the same with {young.releases:,}, medians of {turns}")
    _cost(young, "list")  # catches up
    costs: dict[str, dict[LongLog, list[Cost]]] = {name: {old: [], young: []} for name in ("list", "approve")}
    for log in (young, old) * turns:
        release = log.ask()
        costs["approve"][log].append(_cost(log, "approve", release, "--yes"))
        costs["list"][log].append(_cost(log, "list"))
    for name, by_log in costs.items():
        late, early = _median(by_log[old]), _median(by_log[young])
        print(f"  {name:8}{beside(late.seconds / early.seconds, 1.2)}  ({late} over {early})", flush=True)


def _median(costs: Sequence[Cost]) -> Cost:
    return Cost(median(cost.seconds for cost in costs), median(cost.mib for cost in costs))


async def _connected_agents(log: LongLog, coordinator: int, count: int) -> None:
    """Each has its own connection and call, but all have bob's key: so they share one caller's turns."""
    raise_open_files()
    credentials, origin = grpc.ssl_channel_credentials(log.certificate), log.policy.log.origin
    connecting, woken = asyncio.Semaphore(_HANDSHAKES_AT_ONCE), set[int]()

    async def read(channel: grpc.aio.Channel, start: int, wait: float) -> wire.ReadLogResponse:
        token = AuthToken.make("acme", log.agent_keys["bob"], at=datetime.now(UTC))
        asked = wire.ReadLogRequest(origin=origin, start=start, wait_seconds=wait).SerializeToString()
        call: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(f"/{SERVICE}/ReadLog")
        return wire.ReadLogResponse.FromString(await call(asked, metadata=((AUTH_HEADER, str(token)),)))

    async def listen(number: int) -> None:
        async with grpc.aio.secure_channel(log.team.address, credentials, _OWN_CONNECTION) as channel:
            async with connecting:
                page = await read(channel, _BEYOND_ANY_END, 0)
            while True:
                page = await read(channel, page.start + len(page.entries), MAX_WAIT_SECONDS)
                if page.entries:
                    woken.add(number)

    release = log.ask()
    before = _resident_kib(coordinator)
    async with asyncio.timeout(_MAX_WAITING_SECONDS), asyncio.TaskGroup() as group:
        agents = [group.create_task(listen(number)) for number in range(count)]
        await _wait_until(lambda: _calls_in_progress(log) >= count)
        await asyncio.to_thread(_cost, log, "approve", release, "--yes")
        await _wait_until(lambda: len(woken) == count and _calls_in_progress(log) >= count)
        after = _resident_kib(coordinator)
        for agent in agents:
            agent.cancel()
    print(f"\nThe coordinator's resident KiB for each of {count:,} waiting agents, after a release")
    print(f"  {'':8}{beside((after - before) / count, 100, 0)}  ({before >> 10} MiB, then {after >> 10})")


async def _wait_until(holds: Callable[[], bool]) -> None:
    while not await asyncio.to_thread(holds):  # noqa: ASYNC110 - another process sets no event
        await asyncio.sleep(0.2)


def _calls_in_progress(log: LongLog) -> float:
    address = (log.directory.path / "health-address").read_text().strip()
    with build_opener(ProxyHandler({})).open(f"http://{address}/metrics", timeout=60) as answer:
        (calls,) = re.findall(rb"(?m)^\w+_calls_in_progress (\S+)", answer.read())
    return float(calls)


def _resident_kib(process: int) -> int:
    return int(subprocess.check_output(("ps", "-o", "rss=", "-p", str(process))))


if __name__ == "__main__":
    main()
