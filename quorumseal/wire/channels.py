# SPDX-License-Identifier: Apache-2.0
"""One call to whichever of a coordinator's addresses serves, within a bounded time."""

import random
import threading
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final

import grpc

from quorumseal.errors import CoordinatorError, QuorumsealError
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.version import VERSION
from quorumseal.wire.auth_tokens import CALL_HEADER, TOKEN_RENEWED_AFTER, VERSION_HEADER, AuthToken
from quorumseal.wire.errors import (
    ERROR_TRAILER,
    PASSING_CODES,
    STOPPING_CODES,
    read_error,
)
from quorumseal.wire.invitations import SERVER_NAME, read_addresses
from quorumseal.wire.messages import SERVICE
from quorumseal.wire.time_budget import CoordinatorTimeBudget

PATIENCE_SECONDS: Final = 10.0
"""Longer than a standby needs to take over, so that no command fails meanwhile."""
MAX_ANSWER_BYTES: Final = 32 << 20
_MIN_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.05, 1.0
_OPTIONS: Final = (
    ("grpc.max_receive_message_length", MAX_ANSWER_BYTES),
    ("grpc.enable_retries", 0),  # only we know which errors pass
    ("grpc.enable_http_proxy", 0),
    ("grpc.service_config_disable_resolution", 1),  # no record in the DNS sets options
    ("grpc.use_local_subchannel_pool", 1),  # a new link does not inherit another's wait to reconnect
    ("grpc.keepalive_time_ms", 5_000),  # a frozen coordinator is noticed after eight seconds
    ("grpc.keepalive_timeout_ms", 3_000),
    ("grpc.http2.ping_timeout_ms", 3_000),
    ("grpc.http2.max_pings_without_data", 0),  # by default, a call that waits soon stops its pings
    ("grpc.initial_reconnect_backoff_ms", 200),
    ("grpc.min_reconnect_backoff_ms", 2_000),  # a distant or busy server needs that long to connect
    ("grpc.max_reconnect_backoff_ms", 1_000),
)
_CAUSES: Final = {
    "CERTIFICATE_VERIFY_FAILED": "certificate",
    "Connection refused": "closed",
    "DNS resolution failed": "name",
    "errors resolving": "name",
}
"""By a phrase in gRPC's text.  That text is not shown: a hostile coordinator may have written it."""


class _NoAnswerError(Exception):
    """Another address, or another attempt, may have an answer."""

    def __init__(self, cause: str) -> None:
        self.cause = cause


class ChannelPool:
    """A channel for each address, so each name is resolved anew; safe for several threads."""

    def __init__(
        self,
        address: str,
        certificate_pem: bytes | None,
        organisation: str,
        key: PrivateKey | str,
        patience: float,
        time_budget: CoordinatorTimeBudget,
    ) -> None:
        """A job has no ``key``: in its place stands its whole header."""
        self._address, self._organization, self._key, self._patience = address, organisation, key, patience
        self._channels = [_open_channel(each, certificate_pem) for each in read_addresses(address)]
        self.allowance, self._current = time_budget, 0
        self._token: AuthToken | None = None
        self._closed = threading.Event()

    def call(self, method: str, request: bytes, *, seconds: float) -> bytes:
        """Return an answer.  One attempt has so many seconds; what fails sooner is tried again."""
        with self.allowance.running():
            return self._try_all(method, request, seconds)

    def _try_all(self, method: str, request: bytes, seconds: float) -> bytes:
        gives_up_at: float | None = None
        pause = _MIN_PAUSE_SECONDS
        while True:
            causes, first = [], self._current
            for index in (*range(first, len(self._channels)), *range(first)):
                try:
                    answer = self._attempt(self._channels[index], method, request, seconds)
                except _NoAnswerError as failure:
                    if failure.cause in STOPPING_CODES:
                        raise self.unreachable(failure.cause) from None
                    causes.append(failure.cause)
                else:
                    self._current = index
                    return answer
            # Patience begins with the first failure, since a dead machine is noticed only after a while.
            gives_up_at = gives_up_at or time.monotonic() + self._patience
            pause = min(2 * pause, _MAX_PAUSE_SECONDS)
            spread = pause * random.uniform(0.5, 1)  # noqa: S311 - spreads load, guards nothing
            if (
                set(causes) == {"slow"}
                or time.monotonic() + spread > gives_up_at
                or self._closed.wait(spread)
            ):
                raise self.unreachable(min(causes, key=lambda cause: cause == "coordinator.standby"))

    def unreachable(self, cause: str) -> QuorumsealError:
        return QuorumsealError("coordinator.unreachable", address=self._address, cause=cause)

    def close(self) -> None:
        self._closed.set()
        for channel in self._channels:
            channel.close()

    def _attempt(self, channel: grpc.Channel, method: str, request: bytes, seconds: float) -> bytes:
        if (seconds := min(seconds, self.allowance.seconds_left)) <= 0:
            raise self.unreachable("slow")
        metadata = ((CALL_HEADER, self._fresh_header()), (VERSION_HEADER, VERSION))
        try:
            call: grpc.UnaryUnaryMultiCallable[bytes, bytes] = channel.unary_unary(f"/{SERVICE}/{method}")
            return call(request, seconds, metadata)
        except grpc.RpcError as error:
            raise _read_error(error) from None
        except ValueError:  # another thread has closed the channel
            raise _NoAnswerError("broken") from None

    def _fresh_header(self) -> str:
        if isinstance(self._key, str):
            return self._key
        at, token = datetime.now(UTC), self._token
        if token is None or not timedelta(0) <= at - token.signed_at < TOKEN_RENEWED_AFTER:
            self._token = token = AuthToken.make(self._organization, self._key, at=at)
        return str(token)


def _read_error(error: grpc.RpcError) -> Exception:
    trailers: Any = error.trailing_metadata() or ()  # its stub does not know that these are pairs
    for name, value in trailers:
        if name == ERROR_TRAILER:
            failure = read_error(value)
            return _NoAnswerError(failure.code) if failure.code in PASSING_CODES | STOPPING_CODES else failure
    details = error.details() or ""
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
        return _NoAnswerError("slow")
    if error.code() is grpc.StatusCode.RESOURCE_EXHAUSTED and "larger than max" in details:
        return CoordinatorError("limit.size")
    return _NoAnswerError(next((ours for its, ours in _CAUSES.items() if its in details), "broken"))


def _open_channel(address: str, certificate_pem: bytes | None) -> grpc.Channel:
    """Connect to a server with this certificate, or with one that the system's authorities signed."""
    options: list[tuple[str, int | str]] = list(_OPTIONS)
    if certificate_pem is not None:
        options.append(("grpc.ssl_target_name_override", SERVER_NAME))
    roots = _system_authorities() if certificate_pem is None else certificate_pem
    if roots == b"":  # gRPC would take its own authorities
        raise QuorumsealError("certificate.malformed")
    return grpc.secure_channel(f"dns:///{address}", grpc.ssl_channel_credentials(roots), options)


def _system_authorities() -> bytes | None:
    """Return the system's certificate authorities (PEM), which gRPC does not use by itself."""
    import ssl

    paths = ssl.get_default_verify_paths()
    if paths.cafile is not None:
        return Path(paths.cafile).read_bytes()
    files = () if paths.capath is None else sorted(Path(paths.capath).glob("*.[0-9]"))
    return b"".join(file.read_bytes() for file in files) or None
