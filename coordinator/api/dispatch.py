# SPDX-License-Identifier: Apache-2.0
"""Authenticates each RPC, limits its time, memory, and CPU use, and converts errors to gRPC status codes.

Every RPC is registered as a stream, although most carry one message. For a unary RPC, gRPC would wait for
the request body before calling this code. An unauthenticated client could then use up all RPC slots by
sending only headers (a Slowloris attack).
"""

import asyncio
import logging
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable
from contextlib import suppress
from functools import partial
from typing import Any, Final

import grpc
from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.message import DecodeError, Message
from google.protobuf.unknown_fields import UnknownFieldSet
from grpc_reflection.v1alpha.reflection_pb2 import ServerReflectionRequest

from coordinator.api.callers import (
    Authenticator,
    CallerUsage,
    ConcurrencySlot,
)
from coordinator.api.connections import ConnectionLimiter
from coordinator.api.servicer import CoordinatorServicer
from coordinator.api.standard_services import (
    HEALTH_SERVICE,
    REFLECTION,
    REFLECTION_SERVICES,
    write_health_response,
)
from coordinator.api.statuses import message_of, status_of
from coordinator.membership.members import Caller
from coordinator.process.limits import MIB, CpuBudget, Limits
from coordinator.process.logging_setup import log_fields
from coordinator.process.metrics import CALL_SECONDS, CallOutcome
from quorumseal.errors import QuorumsealError, require
from quorumseal.rpc.errors import ERROR_TRAILER, RETRYABLE_CODES, write_error
from quorumseal.rpc.protobuf_conversion import SERVICE
from quorumseal.rpc.v1 import coordinator_pb2 as wire

type _Context = grpc.aio.ServicerContext[Any, Any]
type _Handler = grpc.RpcMethodHandler[Any, Any]

_CALL_COST = 0.3e-3
_BYTE_COST = 10e-9
_ERROR_COST = 2e-3
"""Estimated CPU seconds that cannot be measured directly: per RPC, per byte, and per rejected RPC."""
_TRANSFER_BYTE_COST: Final = 1e-9
"""An artifact's bytes cost less than other bytes, because they are never parsed."""
_TRANSFERS: Final = frozenset({"PutArtifact", "GetArtifact"})
_REFLECTION: Final = "ServerReflectionInfo"
_MAX_ABORT_SECONDS: Final = 10
_MAX_DELAYED_CALLS: Final = 256
"""Each delayed RPC holds its parsed headers, which compression can make much larger than what was sent."""
MAX_PLAIN_BYTES: Final = MIB
"""The size limit for a request that contains no attachments, policy proposal, or artifact."""
_LARGE_REQUESTS: Final = (
    wire.RequestReleaseForJobRequest,
    wire.SubmitProposalRequest,
    wire.PutArtifactRequest,
)
_SUBMISSIONS: Final = frozenset({"SubmitStatement", "SubmitCosignature", "SubmitProposal", "Enroll"})
"""These RPCs can end the caller's own access, and their responses describe only what the caller sent."""
_log = logging.getLogger(__name__)


class CallDispatcher:
    """Admits RPCs, tracks those in progress, and routes them to the servicer."""

    def __init__(self, authenticator: Authenticator, limits: Limits) -> None:
        self._authenticator = authenticator
        self._limits = limits

        self._accounts: dict[str, CallerUsage] = defaultdict(partial(CallerUsage, limits))
        self._transfer_accounts = defaultdict[str, CallerUsage](
            partial(CallerUsage, limits, for_transfers=True)
        )

        self._delayed: set[asyncio.Task[None]] = set()
        self._closing = False
        self.in_progress = 0
        self.connections = ConnectionLimiter(limits.stranger_connections)

    def handlers(self, servicer: CoordinatorServicer) -> list[grpc.GenericRpcHandler]:
        """Return gRPC handlers that route every method of every service through this dispatcher."""
        methods = wire.DESCRIPTOR.services_by_name["CoordinatorService"].methods
        reflection = {_REFLECTION: _stream(partial(self._serve, _REFLECTION, respond=self._reflect))}
        services = {
            SERVICE: {method.name: self._handler(method, servicer) for method in methods},
            HEALTH_SERVICE: {"Check": _stream(self._report_health)},
            **dict.fromkeys(REFLECTION_SERVICES, reflection),
        }
        return [grpc.method_handlers_generic_handler(name, handlers) for name, handlers in services.items()]

    def close(self) -> None:
        """Reject new RPCs, and stop delaying the RPCs that are being throttled."""
        self._closing = True
        for delay in self._delayed:
            delay.cancel()

    def _handler(self, method: MethodDescriptor, servicer: CoordinatorServicer) -> _Handler:
        answer: Callable[[Any, ConcurrencySlot], Awaitable[Message]] = getattr(servicer, method.name)
        kind: type[Message] = getattr(wire, method.input_type.name)
        byte_cost = _TRANSFER_BYTE_COST if method.name in _TRANSFERS else _BYTE_COST
        # The series must start at zero, or Prometheus would see no increase at the method's first failure.
        CALL_SECONDS.labels(method.name, CallOutcome.FAILED)

        async def respond(slot: ConcurrencySlot, context: _Context) -> None:
            async with asyncio.timeout(self._limits.call_seconds), slot:
                request = await _read_request(kind, slot.budget, byte_cost, context)
                require(request is not None, "message.malformed")

                data = (await answer(request, slot)).SerializeToString()
                slot.budget.charge(len(data) * byte_cost)

                if method.name not in _SUBMISSIONS:
                    self._authenticator.check_still_known(slot.caller)
                await context.write(data)  # The slot is held, so unread responses cannot pile up in memory.

        return _stream(partial(self._serve, method.name, respond=respond))

    async def _reflect(self, slot: ConcurrencySlot, context: _Context) -> None:
        async def requests() -> AsyncIterator[Any]:
            while request := await _read_request(ServerReflectionRequest, slot.budget, _BYTE_COST, context):
                yield request

        async with asyncio.timeout(self._limits.call_seconds), slot:
            async for response in REFLECTION.ServerReflectionInfo(requests(), context):
                slot.budget.charge(response.ByteSize() * _BYTE_COST)
                await context.write(response.SerializeToString())

    async def _report_health(self, context: _Context) -> None:
        is_serving = self._authenticator.is_serving() and not self._closing
        try:
            async with asyncio.timeout(self._limits.call_seconds):
                await context.write(write_health_response(is_serving=is_serving))
        except TimeoutError, grpc.aio.InternalError:
            await _abort(context, QuorumsealError("coordinator.busy"))

    async def _serve(
        self, method: str, context: _Context, respond: Callable[[ConcurrencySlot, _Context], Awaitable[None]]
    ) -> None:
        loop = asyncio.get_running_loop()
        began = loop.time()
        outcome = CallOutcome.ABANDONED
        caller = None

        try:
            caller = await self._admit(method, context)
            account = self._account_of(caller, method)
            self.in_progress += 1
            account.calls += 1
            try:
                await respond(ConcurrencySlot(caller, account), context)
            finally:
                self.in_progress -= 1
                account.calls -= 1
            outcome = CallOutcome.ANSWERED
        except grpc.aio.InternalError:  # The caller has disconnected.
            raise asyncio.CancelledError from None
        except Exception as error:
            failure = _error_of(error, method, caller)
            outcome = _outcome_of(failure)

            # gRPC keeps the error in a reference cycle. Its frames would keep the whole request in memory
            # until the next garbage collection, which depends on the number of objects and not on their size.
            error.__traceback__ = error.__context__ = error.__cause__ = None
            await _abort(context, failure)
        finally:
            CALL_SECONDS.labels(method, outcome).observe(loop.time() - began)

    async def _admit(self, method: str, context: _Context) -> Caller:
        self._require_serving()
        metadata = context.invocation_metadata() or ()

        try:
            caller = await self._identify(method, metadata)
        except QuorumsealError:
            # The caller may have an invitation that is not loaded yet.
            await self._delay(partial(asyncio.sleep, self._limits.auth_failure_seconds))
            self._require_serving()
            caller = await self._identify(method, metadata)
        self.connections.record_caller(context.peer(), caller.account)

        account = self._account_of(caller, method)
        if self.in_progress >= self._limits.calls or account.calls >= self._limits.calls_per_caller:
            await self._delay(partial(account.budget.wait_and_charge, _ERROR_COST))
            raise QuorumsealError("coordinator.busy")
        return caller

    async def _identify(self, method: str, metadata: Iterable[tuple[str, str | bytes]]) -> Caller:
        if method == "RequestReleaseForJob":
            return await self._authenticator.identify_job(metadata)
        return self._authenticator.identify(method, metadata)

    def _account_of(self, caller: Caller, method: str) -> CallerUsage:
        # A tool keeps its reflection stream open during its other RPCs, so the two must not share slots.
        if method == _REFLECTION:
            return self._accounts[f"{caller.account} (reflection)"]
        if method in _TRANSFERS:
            return self._transfer_accounts[caller.account]
        return self._accounts[caller.account]

    def _require_serving(self) -> None:
        require(not self._closing, "coordinator.closing")
        self._authenticator.require_serving()

    async def _delay(self, wait: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Throttle an RPC that may be rejected. Skip the delay if too many RPCs are delayed already."""
        if len(self._delayed) >= min(_MAX_DELAYED_CALLS, self._limits.calls // 2):
            return

        delay = asyncio.create_task(wait())
        self._delayed.add(delay)
        try:
            await asyncio.wait([delay])
        finally:
            delay.cancel()
            self._delayed.remove(delay)


def _stream(serve: Callable[[_Context], Awaitable[None]]) -> _Handler:
    async def handle(_: object, context: _Context) -> None:
        await serve(context)

    return grpc.stream_stream_rpc_method_handler(handle)


async def _read_request(
    kind: type[Message], budget: CpuBudget, byte_cost: float, context: _Context
) -> Message | None:
    """Read and parse the next request, or return None if the caller has ended its stream."""
    await budget.wait_and_charge(_CALL_COST)
    data = await context.read()
    if data is grpc.aio.EOF:
        return None

    budget.charge(len(data) * byte_cost)
    may_be_large = "attachments" in kind.DESCRIPTOR.fields_by_name or kind in _LARGE_REQUESTS
    require(may_be_large or len(data) <= MAX_PLAIN_BYTES, "limit.size")

    try:
        with budget.charging_thread():
            request = kind.FromString(data)
    except DecodeError:
        raise QuorumsealError("message.malformed") from None
    require(not len(UnknownFieldSet(request)), "message.unknown_field")
    return request


def _error_of(error: Exception, method: str, caller: Caller | None) -> QuorumsealError:
    """Convert an exception to the error for the caller, and log it without any of the request's contents."""
    about = log_fields(reason=error, caller=caller.name if caller else "", call=method)
    if isinstance(error, TimeoutError):
        return QuorumsealError("coordinator.busy")
    if not isinstance(error, QuorumsealError):
        _log.error("Internal error while handling an RPC.", exc_info=error, extra=about)
        return QuorumsealError("coordinator.internal_error")

    # Errors of unauthenticated callers are not logged, because anyone could then fill the disk.
    if caller is not None and error.code not in RETRYABLE_CODES:
        _log.info("Rejected an RPC.", extra=about)
    return error


def _outcome_of(error: QuorumsealError) -> CallOutcome:
    if status_of(error) is grpc.StatusCode.UNAVAILABLE:
        return CallOutcome.UNAVAILABLE
    if error.code == "coordinator.internal_error":
        return CallOutcome.FAILED
    return CallOutcome.REFUSED


async def _abort(context: _Context, error: QuorumsealError) -> None:
    with suppress(TimeoutError, grpc.aio.InternalError):
        async with asyncio.timeout(_MAX_ABORT_SECONDS):
            status = status_of(error)
            message = message_of(error)
            details = write_error(error, status.value[0], message)
            await context.abort(status, message, ((ERROR_TRAILER, details),))
    raise asyncio.CancelledError  # The error could not be sent to the caller.
