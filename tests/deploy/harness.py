# SPDX-License-Identifier: Apache-2.0
"""Runs the services of ``compose.yaml`` as processes on loopback, including a real Caddy."""

import os
import re
import secrets
import shlex
import shutil
import ssl
import subprocess
from base64 import b64encode
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPMessage, HTTPSConnection
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

CONTAINER: Final = Path(__file__).resolve().parents[2] / "deploy" / "container"
SERVICES: Final = yaml.safe_load((CONTAINER / "compose.yaml").read_text())["services"]
PASSWORD: Final = secrets.token_hex(16)
_LOCAL_OPTIONS: Final = """\
default_bind 127.0.0.1
skip_install_trust
auto_https disable_redirects
local_certs
pki {
    ca {
        intermediate_lifetime 365d
    }
}"""
_LONG_CERTIFICATE: Final = "tls {\nissuer internal {\nlifetime 180d\n}\n}"
needs_caddy = pytest.mark.skipif(not shutil.which("caddy"), reason="the Caddyfile, for lack of caddy")


@dataclass(frozen=True)
class Response:
    """An HTTP response."""

    status: int
    headers: HTTPMessage
    body: bytes


class Deployment:
    """The coordinator and the web server of the compose file, with loopback addresses instead of theirs."""

    def __init__(self, team: ProcessOrg) -> None:
        self.team = team
        self.dashboard = free_address()
        self.host = free_address().replace("127.0.0.1", "localhost")
        self.published = team.computer(OPERATOR) / "published"
        self.authority = team.computer("caddy") / "caddy/pki/authorities/local/root.crt"
        """The root certificate of Caddy's internal certificate authority."""
        self.caddy_pid = 0
        self._file_server = free_address()

    def init_command(self, arguments: str) -> str:
        """Return the ``quorumseal`` arguments that ``docker compose run init ARGUMENTS`` would run."""
        line = shlex.join(SERVICES["init"]["entrypoint"][1:]).replace("${HOST:?Set HOST in .env}", self.host)
        line = line.replace("/published", str(self.published)).replace("/dashboard/socket", self.dashboard)
        line = line.replace("0.0.0.0:7444", "127.0.0.1:0")
        return f"{line} {arguments} --address {self.team.address}"

    @contextmanager
    def running_caddy(self, password: str = PASSWORD) -> Iterator[None]:
        """Run Caddy with the shipped Caddyfile, and make the team's computers trust its certificate.

        The password is hashed as in the guide. The added options only keep Caddy on loopback and out of
        the system's trust store, and keep its certificate valid if a test advances the team's clock.
        """
        directory = self.team.computer("caddy")
        text = (CONTAINER / "Caddyfile").read_text().replace("admin off", f"admin off\n{_LOCAL_OPTIONS}")
        text = text.replace("{$HOST} {", f"{{$HOST}} {{\n{_LONG_CERTIFICATE}")
        (directory / "Caddyfile").write_text(text)
        guide = (CONTAINER.parents[1] / "docs/how-to/deploy.md").read_text()
        (hashing,) = re.findall(r"caddy:2 (caddy hash-password.*)", guide)
        password_hash = subprocess.check_output(hashing.split(), input=f"{password}\n", text=True)
        variables = {
            "HOST": self.host,
            "PASSWORD_HASH": password_hash.strip(),
            "BUNDLES": self._file_server,
            "DASHBOARD": self.dashboard,
        }
        assert variables.keys() == SERVICES["caddy"]["environment"].keys()
        homes = dict.fromkeys(("HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(directory))
        environment = {"PATH": os.environ["PATH"], **homes, **variables}
        log = directory / "log"
        replacements = {"/published": str(self.published), ":8080": self._file_server}
        serve_files = [replacements.get(word, word) for word in SERVICES["bundles"]["command"]]
        with (
            log.open("w") as output,
            subprocess.Popen(serve_files, env=environment, stderr=output) as file_server,
            subprocess.Popen(["caddy", "run"], cwd=directory, env=environment, stderr=output) as caddy,
        ):
            try:
                eventually(lambda: caddy.poll() is not None or self._is_listening())
                assert caddy.poll() is None, log.read_text()
                self.caddy_pid = caddy.pid
                self.team.environment["SSL_CERT_FILE"] = str(self.authority)
                yield
            finally:
                caddy.terminate()
                file_server.terminate()

    def _is_listening(self) -> bool:
        with suppress(OSError):
            return self.fetch("/bundles/missing").status == 404
        return False

    def fetch(
        self, path: str, *, password: str = "", headers: Mapping[str, str] = {}, body: bytes | None = None
    ) -> Response:
        """Send a request to Caddy, verifying its certificate. A request with a body uses POST."""
        login = {"Authorization": f"Basic {b64encode(f'team:{password}'.encode()).decode()}"}
        context = ssl.create_default_context(cafile=self.authority)
        with closing(HTTPSConnection(self.host, context=context, timeout=120)) as connection:
            method = "GET" if body is None else "POST"
            connection.request(method, path, body, {**headers, **(login if password else {})})
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())
