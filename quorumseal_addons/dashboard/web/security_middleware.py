# SPDX-License-Identifier: Apache-2.0
"""Validates every HTTP request, and adds security headers to every response."""

import re
from collections.abc import Collection, Mapping
from typing import Final

from starlette.datastructures import Headers, MutableHeaders
from starlette.responses import PlainTextResponse
from starlette.types import ASGIApp, Message, Receive, Scope, Send

METHODS: Final = ("GET", "HEAD")
CONTENT_SECURITY_POLICY: Final = "; ".join(
    (
        "default-src 'none'",
        "style-src 'self'",
        "script-src 'self'",
        "img-src 'self'",
        "connect-src 'self'",
        "form-action 'self'",
        "base-uri 'none'",
        "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
        "trusted-types 'none'",
    )
)
HEADERS: Final[Mapping[str, str]] = {
    "Content-Security-Policy": CONTENT_SECURITY_POLICY,
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Embedder-Policy": "require-corp",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=(), payment=(), usb=()",
    "X-Robots-Tag": "noindex, nofollow",
}


class SecurityMiddleware:
    """Rejects requests with an unexpected host name, path, or method, and adds security headers.

    Checking the host name prevents a malicious site from reading the dashboard through DNS rebinding.
    """

    def __init__(self, app: ASGIApp, hosts: Collection[str], writable: Collection[re.Pattern[str]]) -> None:
        self._app = app
        self._hosts = hosts
        self._writable = writable
        """Patterns for the paths that also accept methods other than GET and HEAD."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return

        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers.update(HEADERS)
                headers.setdefault("Cache-Control", "no-store")
            await send(message)

        response: ASGIApp = self._app
        if _host(Headers(scope=scope).get("host", "")) not in self._hosts:
            response = PlainTextResponse(
                "Unknown host name. Ask the operator for the dashboard's URL.\n", 421
            )
        elif ".." in scope["path"].split("/"):  # A proxy may have authorized only the normalized path.
            response = PlainTextResponse("Page not found.\n", 404)
        elif scope["method"] not in METHODS and not any(
            pattern.fullmatch(scope["path"]) for pattern in self._writable
        ):
            allowed = {"Allow": ", ".join(METHODS)}
            response = PlainTextResponse("The dashboard is read-only.\n", 405, headers=allowed)
        await response(scope, receive, send_with_headers)


def _host(header: str) -> str:
    """Return the name in a Host header, without its port."""
    name, colon, port = header.rpartition(":")
    return (name if colon and port.isdecimal() else header).strip("[]").lower()
