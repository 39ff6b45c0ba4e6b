# SPDX-License-Identifier: Apache-2.0
"""Provides gRPC's standard health service, and the schema that server reflection describes.

The health service is the only one that needs no token, so it must not help a stranger to exhaust the server:

* It never reads a request, because gRPC would buffer a message of many megabytes before this code could
  check its size. The response therefore describes the whole server, whichever service the request names. This
  is also why the ``HealthServicer`` class from grpcio-health-checking is not used.
* All ``Watch`` streams together get the limits of one caller, so they cannot crowd out members. One network
  gets only a few of those streams.
* ``Check`` is answered at once, because answering costs no more than refusing. It shares no limit, which
  strangers could use up to make a load balancer's probes fail.

Reflection has to read requests, so ``dispatch`` admits it only with a token, like any other RPC.
"""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Final

from google.rpc import error_details_pb2
from grpc_health.v1 import health_pb2
from grpc_reflection.v1alpha.reflection import aio

from coordinator.process.limits import CpuBudget, Limits
from quorumseal.rpc.protobuf_conversion import SERVICE
from quorumseal.rpc.v1 import POOL

HEALTH_SERVICE: Final = "grpc.health.v1.Health"
REFLECTION_SERVICES: Final = (
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
)
"""The two versions of reflection have the same messages, so one implementation serves both."""
MAX_WATCHES_PER_NETWORK: Final = 16
_WATCH_COST: Final = 1e-3
"""The estimated CPU seconds for one ``Watch`` stream."""
_WATCH_SECONDS: Final = 0.5

POOL.AddSerializedFile(health_pb2.DESCRIPTOR.serialized_pb)
POOL.AddSerializedFile(error_details_pb2.DESCRIPTOR.serialized_pb)  # Tools need this to decode errors.
REFLECTION: Final = aio.ReflectionServicer([SERVICE, HEALTH_SERVICE], POOL)


class HealthReporter:
    """Tells anyone whether this coordinator is serving, and nothing else. Use it only in the event loop."""

    def __init__(self, is_serving: Callable[[], bool], limits: Limits) -> None:
        self._is_serving, self._limits = is_serving, limits
        self._budget, self._calls = CpuBudget(), Counter[str]()
        self.is_closed = False

    def has_room(self, network: str) -> bool:
        """Return whether another ``Watch`` stream from this network is within the limits."""
        is_full = self._calls.total() >= self._limits.calls_per_caller
        return not is_full and self._calls[network] < MAX_WATCHES_PER_NETWORK

    async def watch(self, network: str, write: Callable[[bytes], Awaitable[None]]) -> None:
        """Write the current status, and then each change until the server stops."""
        self._calls[network] += 1
        try:
            await self._budget.wait_and_charge(_WATCH_COST)
            await write(reported := self.status())
            while not (self.is_closed and reported == self.status()):
                await asyncio.sleep(_WATCH_SECONDS)
                if (status := self.status()) != reported:
                    await write(reported := status)
        finally:
            self._calls -= Counter([network])

    def status(self) -> bytes:
        """Return the serialized response to a health check."""
        status = "SERVING" if self._is_serving() and not self.is_closed else "NOT_SERVING"
        return health_pb2.HealthCheckResponse(status=status).SerializeToString()
