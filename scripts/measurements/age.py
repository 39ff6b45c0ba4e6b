# SPDX-License-Identifier: Apache-2.0
"""Measure the cost of a long log and of many connected agents, and print each result with its target."""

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
from quorumseal.wire.protobuf_conversion import MAX_WAIT_SECONDS, SERVICE, write_duration
from quorumseal.wire.v1 import coordinator_pb2 as wire
from scripts.measurements.costs import Cost, format_result, measure
from scripts.measurements.long_log import LongLog
from tests.harness.process_org import open_process_org

_FEW_RELEASES: Final = 100
_AGENTS: Final = 1000
_MAX_WAITING_SECONDS: Final = 300
_HANDSHAKES_AT_ONCE: Final = 32
_INDEX_PAST_END: Final = 1 << 40
_OWN_CONNECTION: Final = (
    ("grpc.ssl_target_name_override", SERVER_NAME),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
)


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure age", description=__doc__)
    parser.add_argument("--deep", action="store_true", help="use 10,000 releases, not 1,000, and more rounds")
    parser.add_argument("--smallest", action="store_true", help="use tiny inputs, to check that this runs")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the logs here for later runs")
    arguments = parser.parse_args()
    sizes, rounds, agents = (_FEW_RELEASES, 1000), 3, _AGENTS
    if arguments.smallest:
        sizes, rounds, agents = (1, 2), 1, 2
    elif arguments.deep:
        sizes, rounds = (_FEW_RELEASES, 10_000), 9
    with ExitStack() as stack:
        directory = (arguments.keep or Path(stack.enter_context(TemporaryDirectory()))).absolute()
        logs = []
        for releases in sizes:
            (directory / str(releases)).mkdir(parents=True, exist_ok=True)
            logs.append(LongLog(stack.enter_context(open_process_org(directory / str(releases))), releases))
        young, old = logs
        young.team.forks = False  # A forked process shares memory, which would distort the result.
        coordinator, _ = young.team.serve(), old.team.serve()
        print("CPU time and peak memory. A result that misses its target is marked with '!'.", flush=True)
        _first_reading(old)
        _daily_commands(young, old, rounds)
        old.team.stop()
        asyncio.run(_connected_agents(young, coordinator.pid, agents))
        young.team.stop()


def _cost(log: LongLog, *words: str) -> Cost:
    command = (sys.executable, "-m", "quorumseal", *words, "--home", str(log.home("carol")))
    return measure({"carol": command}, log.team.computer("carol"), 1)["carol"]


def _first_reading(log: LongLog) -> None:
    for file in log.home("carol").glob("replica.sqlite*"):
        file.unlink()
    cost = _cost(log, "agent", "run", "--once")  # This command fails unless it reads the whole log.
    print(f"\nA new agent reads {log.releases:,} releases: seconds and MiB")
    print(f"  {'agent':8}{format_result(cost.seconds, 60, 1)}{format_result(cost.mib, 200, 0)}", flush=True)


def _daily_commands(young: LongLog, old: LongLog, rounds: int) -> None:
    print(f"\nCPU time with {old.releases:,} releases relative to {young.releases:,} (medians of {rounds})")
    _cost(young, "list")  # This brings the replica up to date before the measurement.
    costs: dict[str, dict[LongLog, list[Cost]]] = {name: {old: [], young: []} for name in ("list", "approve")}
    for log in (young, old) * rounds:
        release = log.request_next()
        costs["approve"][log].append(_cost(log, "approve", release, "--yes"))
        costs["list"][log].append(_cost(log, "list"))
    for name, by_log in costs.items():
        late, early = _median(by_log[old]), _median(by_log[young])
        print(
            f"  {name:8}{format_result(late.seconds / early.seconds, 1.2)}  ({late} over {early})", flush=True
        )


def _median(costs: Sequence[Cost]) -> Cost:
    return Cost(median(cost.seconds for cost in costs), median(cost.mib for cost in costs))


async def _connected_agents(log: LongLog, coordinator: int, count: int) -> None:
    """Measure the coordinator's memory per waiting agent.

    Each simulated agent has its own connection and RPC. All use bob's key, so they share one caller's limits.
    """
    raise_open_files()
    credentials, origin = grpc.ssl_channel_credentials(log.certificate), log.policy.log.origin
    connecting, woken = asyncio.Semaphore(_HANDSHAKES_AT_ONCE), set[int]()

    async def read(channel: grpc.aio.Channel, start: int, wait: float) -> wire.ReadLogResponse:
        token = AuthToken.make("acme", log.agent_keys["bob"], at=datetime.now(UTC))
        sent_request = wire.ReadLogRequest(
            origin=origin, start_index=start, max_wait=write_duration(wait)
        ).SerializeToString()
        call: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(f"/{SERVICE}/ReadLog")
        return wire.ReadLogResponse.FromString(
            await call(sent_request, metadata=((AUTH_HEADER, str(token)),))
        )

    async def listen(number: int) -> None:
        async with grpc.aio.secure_channel(log.team.address, credentials, _OWN_CONNECTION) as channel:
            async with connecting:
                page = await read(channel, _INDEX_PAST_END, 0)
            while True:
                page = await read(channel, page.start_index + len(page.entries), MAX_WAIT_SECONDS)
                if page.entries:
                    woken.add(number)

    release = log.request_next()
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
    print(
        f"  {'':8}{format_result((after - before) / count, 100, 0)}  ({before >> 10} MiB, then {after >> 10})"
    )


async def _wait_until(condition: Callable[[], bool]) -> None:
    while not await asyncio.to_thread(condition):  # noqa: ASYNC110 - Another process cannot set an event.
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
