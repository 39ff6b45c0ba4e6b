# SPDX-License-Identifier: Apache-2.0
"""The approval page as one file.  It differs between teams only in the address of their coordinator."""

import re
from base64 import b64encode
from hashlib import sha256
from pathlib import Path
from string import Template
from typing import Final

from quorumseal.proofs.signatures.authenticators import is_page_origin

_DIRECTORY: Final = Path(__file__).with_name("page")
_SCRIPTS: Final = ("bytes", "signatures", "documents", "findings", "screen", "deciding", "joining", "start")
_COORDINATOR: Final = re.compile(rb'<meta name="coordinator" content="([!#-~]+)">')


def is_coordinator_origin(text: str) -> bool:
    """To try it on one machine, the page takes the name localhost, and the coordinator its number."""
    return is_page_origin(text.replace("http://127.0.0.1:", "http://localhost:"))


def write_page(coordinator: str) -> bytes:
    """Return a page that can call this origin alone, so no link can lead a rejection elsewhere."""
    if not is_coordinator_origin(coordinator):
        raise ValueError("a coordinator's pages have an origin such as https://releases.acme.example")
    script, style = "\n".join(_read(f"{name}.js") for name in _SCRIPTS), _read("phone.css")
    parts = {"script": script, "script_hash": _hash(script), "style": style, "style_hash": _hash(style)}
    return Template(_read("frame.html")).substitute(parts, coordinator=coordinator).encode()


def is_our_page(page: bytes) -> bool:
    """Whether this version would write these very bytes, for some coordinator."""
    named = found[1].decode() if (found := _COORDINATOR.search(page)) else ""
    return is_coordinator_origin(named) and page == write_page(named)


def _read(name: str) -> str:
    return (_DIRECTORY / name).read_text(encoding="utf-8")


def _hash(text: str) -> str:
    return b64encode(sha256(text.encode()).digest()).decode()
