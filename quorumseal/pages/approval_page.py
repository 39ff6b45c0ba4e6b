# SPDX-License-Identifier: Apache-2.0
"""Builds the approval page as one HTML file. Only the coordinator's URL differs between organizations."""

import re
from base64 import b64encode
from hashlib import sha256
from pathlib import Path
from string import Template
from typing import Final

from quorumseal.proofs.signatures.authenticators import is_page_origin

_DIRECTORY: Final = Path(__file__).with_name("phone")
_SCRIPTS: Final = ("bytes", "signatures", "documents", "findings", "screen", "deciding", "joining", "start")
_COORDINATOR: Final = re.compile(rb'<meta name="coordinator" content="([!#-~]+)">')


def is_coordinator_origin(text: str) -> bool:
    """Return whether text is a valid origin for a coordinator.

    For local testing, the coordinator can use ``http://127.0.0.1:PORT`` while the page uses ``localhost``.
    """
    return is_page_origin(text.replace("http://127.0.0.1:", "http://localhost:"))


def write_page(coordinator: str) -> bytes:
    """Return the approval page for the coordinator at the given origin.

    The page can connect only to that origin, so a crafted link cannot divert a rejection to another server.
    """
    if not is_coordinator_origin(coordinator):
        raise ValueError("the coordinator's URL must be an origin such as https://releases.acme.example")

    script = "\n".join(_read(f"{name}.js") for name in _SCRIPTS)
    style = _read("phone.css")
    parts = {"script": script, "script_hash": _hash(script), "style": style, "style_hash": _hash(style)}
    return Template(_read("frame.html")).substitute(parts, coordinator=coordinator).encode()


def is_our_page(page: bytes) -> bool:
    """Return whether a page is exactly what this version generates for the coordinator that it names."""
    match = _COORDINATOR.search(page)
    coordinator = match[1].decode() if match else ""
    return is_coordinator_origin(coordinator) and page == write_page(coordinator)


def _read(name: str) -> str:
    return (_DIRECTORY / name).read_text(encoding="utf-8")


def _hash(text: str) -> str:
    return b64encode(sha256(text.encode()).digest()).decode()
