# SPDX-License-Identifier: Apache-2.0
"""The load and the stopwatch.  It imports neither product, since it runs in the environments of both.

A side first prints the options of its commands.  For each number that it then reads, it makes that many
releases and prints what they took.  Each answer is a line of JSON.
"""

import asyncio
import json
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple, Protocol

import grpc

SIGNERS: Final = tuple(f"engineer-{number:04}" for number in range(16))
"""All must approve.  The last one approves alone, after the others."""
WITNESS, REQUESTER = SIGNERS[0], "rita"
AT_ONCE: Final = 4
"""Calls in flight on each signer's connection.  Near the eight that both servers allow, gRPC refuses some."""
OPTIONS: Final = (("grpc.use_local_subchannel_pool", 1), ("grpc.enable_retries", 0))
_REST_SECONDS: Final = 0.1
_PATIENCE_SECONDS: Final = 60


class Release(NamedTuple):
    """Its messages, signed and serialised, and where its bundle will be."""

    start: bytes
    approvals: Mapping[str, bytes]
    bundle: Path


class Side(Protocol):
    """A coordinator that runs as a process of its own."""

    service: str

    def channel(self, name: str, /) -> grpc.aio.Channel: ...

    def token(self, name: str) -> tuple[tuple[str, str], ...]: ...

    def sign(self, number: int) -> Release: ...

    def cosign(self) -> None:
        """Get the newest checkpoint and cosign it, checking nothing: an agent's work is not measured."""


class _Caller:
    def __init__(self, side: Side, name: str, channel: grpc.aio.Channel) -> None:
        self._service, self._token, self._channel = side.service, side.token(name), channel

    async def send(self, method: str, messages: Sequence[bytes]) -> None:
        call: grpc.aio.UnaryUnaryMultiCallable[bytes, bytes]
        call, queue = self._channel.unary_unary(f"/{self._service}/{method}"), list(messages)

        async def work() -> None:
            while queue:
                await call(queue.pop(), metadata=self._token, timeout=_PATIENCE_SECONDS)

        await asyncio.gather(*(work() for _ in range(min(AT_ONCE, len(queue)))))


async def obey(side: Side, commands: Mapping[str, Sequence[str]]) -> None:
    """Answer until the input ends."""
    channels = {name: side.channel(name) for name in (*SIGNERS, REQUESTER)}
    await asyncio.gather(*(each.channel_ready() for each in channels.values()))
    print(json.dumps(commands), flush=True)
    made = 0
    while line := await asyncio.to_thread(sys.stdin.readline):
        releases = [side.sign(made + each + 1) for each in range(int(line))]
        made += len(releases)
        callers = {name: _Caller(side, name, channel) for name, channel in channels.items()}
        await callers[REQUESTER].send("Start", [each.start for each in releases])
        await asyncio.gather(*(each.channel_ready() for each in channels.values()))
        rate = await _decide(callers, releases)
        waits = [await _conclude(side, callers[SIGNERS[-1]], each) for each in releases]
        print(json.dumps({"rate": rate, "wait": median(waits)}), flush=True)
    await asyncio.gather(*(each.close() for each in channels.values()))


async def _decide(callers: Mapping[str, _Caller], releases: Sequence[Release]) -> float:
    """Return decisions per second.  They stop one short of the quorum."""
    queues = {name: [each.approvals[name] for each in releases] for name in SIGNERS[:-1]}
    began = time.perf_counter()
    await asyncio.gather(*(callers[name].send("Decide", queue) for name, queue in queues.items()))
    return len(queues) * len(releases) / (time.perf_counter() - began)


async def _conclude(side: Side, last: _Caller, release: Release) -> float:
    """Return the seconds from the last approval, sent to a rested coordinator, to the published file."""
    side.cosign()
    await asyncio.sleep(_REST_SECONDS)
    if release.bundle.exists():
        raise RuntimeError(f"{release.bundle} is there before its last approval")
    began = time.perf_counter()
    await last.send("Decide", [release.approvals[SIGNERS[-1]]])
    side.cosign()
    while not release.bundle.exists():
        if time.perf_counter() - began > _PATIENCE_SECONDS:
            raise RuntimeError(f"{release.bundle} was not published")
        await asyncio.sleep(0.001)
    return time.perf_counter() - began
