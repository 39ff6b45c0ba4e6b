# SPDX-License-Identifier: Apache-2.0
"""Plain HTTP for whoever watches a coordinator: ``/metrics`` for Prometheus, ``/health`` for ``doctor``.

It takes every caller.  Without the setting ``metrics`` it listens on a free port of this machine alone, and
notes that in the directory.
"""

import json
import logging
import socket
import threading
from collections.abc import Callable
from contextlib import closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Final

from coordinator.server.addresses import LOOPBACK_BY_WILDCARD, host_of, is_address, port_of, with_port
from coordinator.server.settings import CoordinatorSettings
from quorumseal.addon_api.host import ADD_ON_FAILED
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.system.files import read_bytes, replace_file

_ADDRESS_FILE: Final = "health-address"
_MAX_SECONDS: Final = 5
_MAX_HEALTH_BYTES: Final = 64 << 10
_log = logging.getLogger(__name__)


class Health(Frozen):
    """What a running coordinator says about itself."""

    is_serving: bool
    """Else it stands by."""
    faults: tuple[UserFacingError, ...]
    """Why it cannot write or publish."""


class MonitoringServer:
    """Answers until it is closed."""

    def __init__(
        self, settings: CoordinatorSettings, health: Callable[[], Health], metrics: Callable[[], bytes]
    ) -> None:
        listen = settings.metrics or "127.0.0.1:0"

        class Page(BaseHTTPRequestHandler):
            timeout = _MAX_SECONDS

            def do_GET(self) -> None:
                if self.path == "/health":
                    now = health()
                    # Whoever restarts a coordinator that is ill must not do so for an add-on.
                    is_ill = any(error.code != ADD_ON_FAILED for error in now.faults)
                    status = HTTPStatus.SERVICE_UNAVAILABLE if is_ill else HTTPStatus.OK
                    self.answer(status, "application/json", _write_health(now, settings))
                elif self.path == "/ready":  # for a load balancer, which must send nobody to a standby
                    status = HTTPStatus.OK if health().is_serving else HTTPStatus.SERVICE_UNAVAILABLE
                    self.answer(status, "text/plain", b"")
                elif self.path == "/metrics" and settings.metrics is not None:
                    self.answer(HTTPStatus.OK, "text/plain; version=0.0.4; charset=utf-8", metrics())
                else:
                    self.answer(HTTPStatus.NOT_FOUND, "text/plain", b"")

            def answer(self, status: HTTPStatus, content_type: str, body: bytes) -> None:
                self.send_response(status)
                self.send_header("Content-Type", content_type)
                self.send_header("Content-Length", str(len(body)))
                with suppress(OSError):  # the caller has left
                    self.end_headers()
                    self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                """Leave scrapes out of the running log."""

        class Listener(ThreadingTCPServer):
            address_family = socket.AF_INET6 if ":" in host_of(listen) else socket.AF_INET
            allow_reuse_address = daemon_threads = True

            def handle_error(self, *_: object) -> None:
                _log.warning("A call for health or metrics failed", exc_info=True)

        try:
            self._listener = Listener((host_of(listen), port_of(listen)), Page)
        except OSError as error:
            reason = f"Metrics cannot be served on {listen}: {error.strerror}"
            raise UserFacingError("usage.settings", reason, "Correct metrics in the settings.") from None
        self.address = with_port(listen, self._listener.socket.getsockname()[1])
        threading.Thread(
            target=self._listener.serve_forever, args=(0.1,), name="monitor", daemon=True
        ).start()
        if port_of(listen) == 0:
            try:
                replace_file(str(settings.directory.path / _ADDRESS_FILE), self.address.encode())
            except QuorumsealError as failure:
                _log.warning("doctor will not find this coordinator unless metrics is set: %s", failure)

    def close(self) -> None:
        self._listener.shutdown()
        self._listener.server_close()


def fetch_health(settings: CoordinatorSettings) -> Health | None:
    """Return None if this directory's coordinator does not run; raise ``TimeoutError`` if it hangs."""
    try:
        address = settings.metrics
        if address is None or port_of(address) == 0:
            address = read_bytes(str(settings.directory.path / _ADDRESS_FILE), 256).decode()
        if not is_address(address):
            return None
        host = LOOPBACK_BY_WILDCARD.get(host_of(address), host_of(address))
        with closing(HTTPConnection(host, port_of(address), timeout=_MAX_SECONDS)) as connection:
            connection.request("GET", "/health")
            return _read_health(connection.getresponse().read(_MAX_HEALTH_BYTES), settings)
    except TimeoutError:
        raise
    except (
        OSError,
        HTTPException,
        ValueError,
        QuorumsealError,
    ):  # nobody has the port, or another program by now
        return None


def _write_health(health: Health, settings: CoordinatorSettings) -> bytes:
    faults = [
        {"code": error.code, "reason": error.reason, "next_step": error.next_step, "command": error.command}
        for error in health.faults
    ]
    return json.dumps({"listen": settings.listen, "serving": health.is_serving, "faults": faults}).encode()


def _read_health(data: bytes, settings: CoordinatorSettings) -> Health:
    fields = FieldReader(json.loads(data))
    fields.require_constant("listen", settings.listen)
    faults = (
        UserFacingError(
            reader.text("code"),
            reader.text("reason"),
            reader.text("next_step"),
            command=reader.text("command"),
        )
        for reader in fields.objects("faults")
    )
    return Health(is_serving=fields.flag("serving"), faults=tuple(faults))
