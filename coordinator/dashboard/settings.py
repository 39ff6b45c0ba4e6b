# SPDX-License-Identifier: Apache-2.0
"""Reads the ``[dashboard]`` table of ``coordinator.toml``."""

import re
from ipaddress import ip_address
from pathlib import Path
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.system.settings import read_all_settings, reading_settings
from quorumseal.terminal.untrusted_text import shell_quote

DEFAULT_LISTEN: Final = "127.0.0.1:7446"
_HOST: Final = r"(?P<host>[a-z0-9_][a-z0-9_.-]{0,252}|\[[0-9a-f:.]{2,45}\])"
_LISTEN: Final = re.compile(rf"{_HOST}:(?P<port>[0-9]{{1,5}})")
_ORIGIN: Final = re.compile(rf"https?://{_HOST}(:[0-9]{{1,5}})?")


class DashboardSettings(Frozen):
    """The dashboard's listening address, and the settings that describe the proxy in front of it."""

    listen: str = DEFAULT_LISTEN
    """Either ``HOST:PORT`` or the path of a Unix socket."""
    url: str = ""
    """The URL that browsers use, without a path, or an empty string if there is no proxy."""
    behind_sign_in: bool = False
    """Whether the proxy requires a sign-in.

    Without a sign-in, excerpts from files are hidden, because they can reveal security bugs.
    """
    approval_page: str = ""
    """The origin of the page on which people approve with a passkey, or an empty string if there is none."""

    @property
    def hosts(self) -> frozenset[str]:
        """The host names that the dashboard accepts in a request's ``Host`` header."""
        configured = _host_in(_ORIGIN, self.url) or _host_in(_LISTEN, self.listen)
        return frozenset({"localhost", "127.0.0.1", "::1", configured}) - {""}


def read_dashboard_settings(file: Path) -> DashboardSettings | None:
    """Return the dashboard's settings, or None if the file has no ``[dashboard]`` table.

    The dashboard has no authentication, so it must listen on a local address unless ``url`` names a proxy.
    """
    if "dashboard" not in read_all_settings(file):  # Even an empty table enables the dashboard.
        return None

    with reading_settings(file, "dashboard") as fields:
        fields.require_known("url", "approval_page", "behind_sign_in", "listen")
        url = _origin(fields, "url")
        approval_page = _origin(fields, "approval_page")
        behind_sign_in = "behind_sign_in" in fields and fields.flag("behind_sign_in")

        if not url and (approval_page or behind_sign_in):
            raise fields.invalid_field("url", "the URL of the proxy in front of the dashboard")
        if approval_page and _host_in(_ORIGIN, approval_page) == _host_in(_ORIGIN, url):
            raise UserFacingError(
                "usage.settings",
                f"Invalid setting in {shell_quote(str(file))}: dashboard.approval_page ('{approval_page}') "
                "must use a different host name from dashboard.url",
                "Serve the approval page from a separate host that the coordinator's operator cannot modify, "
                "and update the setting.",
            )

        listen = _listen(fields, has_proxy=bool(url)) if "listen" in fields else DEFAULT_LISTEN
        return DashboardSettings(
            listen=listen, url=url, behind_sign_in=behind_sign_in, approval_page=approval_page
        )


def _origin(fields: FieldReader, name: str) -> str:
    if name not in fields:
        return ""

    text = fields.text(name).lower().removesuffix("/")
    host = _host_in(_ORIGIN, text)
    is_secure = text.startswith("https:") or _is_local(host)
    if not host or not is_secure:
        raise fields.invalid_field(name, "https://HOST, without a path")
    return text


def _listen(fields: FieldReader, *, has_proxy: bool) -> str:
    text = fields.text("listen")
    if text.startswith("/"):
        return text

    address = _LISTEN.fullmatch(text.lower())
    if not address or int(address["port"]) > 0xFFFF:
        raise fields.invalid_field("listen", "HOST:PORT, or the path of a Unix socket")
    if not has_proxy and not _is_local(address["host"].strip("[]")):
        raise fields.invalid_field("listen", "127.0.0.1:PORT, unless url names a proxy that requires sign-in")
    return text.lower()


def _host_in(pattern: re.Pattern[str], text: str) -> str:
    match = pattern.fullmatch(text)
    return match["host"].strip("[]") if match else ""


def _is_local(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
