# SPDX-License-Identifier: Apache-2.0
"""Reads the guides' commands for a lab's systemd servers, and starts the coordinator's services with them."""

import re
from typing import Final

from tests.deploy.lab import HOST
from tests.deploy.systemd_server import SystemdServer
from tests.docs.guide import DOCS, read_examples

PRODUCTION: Final = "tutorials/production.md"
CADDY_AUTHORITY: Final = "/root/.local/share/caddy/pki/authorities/local"
_CADDY_UNIT: Final = """\
[Service]
Type=notify
Environment=HOME=/root
ExecStart=/usr/bin/caddy run --config /etc/caddy/Caddyfile
[Install]
WantedBy=multi-user.target
"""


def block(page: str, text: str) -> str:
    """Return the page's first code block that contains the text."""
    blocks = re.findall(r"(?ms)^ *```\w+\n(.*?)^ *```", (DOCS / page).read_text())
    return str(next(block for block in blocks if text in block)).replace("releases.acme.example", HOST)


def command(page: str, beginning: str) -> str:
    """Return the page's first command that starts with these words."""
    commands = (example.command for example in read_examples((DOCS / page).read_text()))
    return next(command for command in commands if command.startswith(beginning))


def find(pattern: str, output: str) -> str:
    return str(re.findall(pattern, output)[0])


def start_services(server: SystemdServer) -> str:
    """Start the coordinator, its timer, and the web server, and return the dashboard's password."""
    server.run(block(PRODUCTION, "enable --now quorumseal-coordinator"))
    # These files take the place of Caddy's own package.
    server.run("install /lab/tools/bin/caddy /usr/bin/; mkdir /etc/caddy")
    server.write("/etc/systemd/system/caddy.service", _CADDY_UNIT)
    return server.run(block(PRODUCTION, "enable --now quorumseal-bundles")).split()[-1]
