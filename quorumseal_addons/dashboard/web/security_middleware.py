# SPDX-License-Identifier: Apache-2.0
"""What every request must pass, and what every answer carries."""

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
    """Refuses other host names, paths and methods, and adds security headers to each answer.

    Another host name can come from an attacker's page by DNS rebinding.
    """

    def __init__(self, app: ASGIApp, hosts: Collection[str], writable: Collection[re.Pattern[str]]) -> None:
        self._app = app
        self._hosts = hosts
        self._writable = writable
        """Paths that take other methods, too."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return

        async def guarded(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers.update(HEADERS)
                headers.setdefault("Cache-Control", "no-store")
            await send(message)

        answer: ASGIApp = self._app
        if _host(Headers(scope=scope).get("host", "")) not in self._hosts:
            answer = PlainTextResponse("these pages have another name: ask your operator\n", 421)
        elif ".." in scope["path"].split("/"):  # a proxy may have judged another path: the one without dots
            answer = PlainTextResponse("there is no such page\n", 404)
        elif scope["method"] not in METHODS and not any(
            pattern.fullmatch(scope["path"]) for pattern in self._writable
        ):
            allowed = {"Allow": ", ".join(METHODS)}
            answer = PlainTextResponse("these pages only show\n", 405, headers=allowed)
        await answer(scope, receive, guarded)


def _host(header: str) -> str:
    """Return the name in a Host header, without its port."""
    name, colon, port = header.rpartition(":")
    return (name if colon and port.isdecimal() else header).strip("[]").lower()
