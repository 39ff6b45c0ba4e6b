# SPDX-License-Identifier: Apache-2.0
"""The example for nginx, run by nginx: agents reach the coordinator, and who has signed in reads pages."""

import os
import shutil
import ssl
import subprocess
import threading
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from coordinator.process.server_certificate import make_self_signed
from quorumseal.value import replace
from quorumseal.wire.client.answers import LoggedEntry, LogSize
from quorumseal.wire.client.connection import Connection
from tests.coordinator.pages.web.fetching import fetch
from tests.stage.databases import free_port
from tests.stage.running_coordinator import HOST, Site
from tests.stage.waiting import wait_until

EXAMPLE = Path(__file__).parents[3] / "deploy" / "nginx" / "quorumseal.conf"
NGINX = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
PAGE = 'approval_page = "https://approve.acme.example"\n'
MISSING = "the example for a proxy was not run, for want of nginx"
pytestmark = pytest.mark.skipif(NGINX is None, reason=MISSING)
COOKIE = "_oauth2_proxy=audrey" + "+group" * 2000
"""The session of a person in many groups."""


class SignIn(BaseHTTPRequestHandler):
    """Answers as oauth2-proxy does: 202 with a session, 401 without, and a page to sign in."""

    def do_GET(self) -> None:
        known = self.headers.get("Cookie") == COOKIE
        self.send_response((202 if known else 401) if self.path == "/oauth2/auth" else 403)
        if self.path == "/oauth2/callback":
            self.send_header("Set-Cookie", COOKIE)
        self.end_headers()
        self.wfile.write(b"" if self.path == "/oauth2/auth" else b"Sign in")

    def log_message(self, *_: object) -> None:
        """Say nothing."""


@contextmanager
def signing_in() -> Iterator[int]:
    with ThreadingHTTPServer((HOST, 0), SignIn) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


@contextmanager
def nginx(folder: Path, changes: dict[str, str]) -> Iterator[None]:
    """Run the example with other addresses and files in it."""
    text = EXAMPLE.read_text()
    for old, new in changes.items():
        assert old in text
        text = text.replace(old, new)
    scratch = "".join(
        f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    main = f"daemon off; pid {folder}/pid; error_log {folder}/errors; events {{}}"
    user = "user root;" if os.getuid() == 0 else ""  # its default user can reach neither socket nor files
    configuration = folder / "nginx.conf"
    configuration.write_text(f"{user}{main}\nhttp {{ access_log off; {scratch}\n{text}}}\n")
    assert NGINX is not None
    with subprocess.Popen([NGINX, "-e", f"{folder}/errors", "-c", str(configuration)]) as running:
        try:
            wait_until(lambda: (folder / "pid").exists() or running.poll() is not None)
            assert running.poll() is None, (folder / "errors").read_text()
            yield
        finally:
            running.terminate()


def test_the_settings_for_oauth2_proxy_fit_the_example_and_admit_one_group() -> None:
    settings = tomllib.loads(EXAMPLE.with_name("oauth2-proxy.cfg").read_text())
    assert settings["allowed_groups"] == ["auditors"]
    assert f"proxy_pass http://{settings['http_address']};" in EXAMPLE.read_text()


@pytest.mark.slow
def test_agents_and_auditors_get_through_as_the_example_says(tmp_path: Path) -> None:
    pages, port = tmp_path / "pages.sock", free_port()
    (tmp_path / "site").mkdir()
    site = Site(
        tmp_path / "site", more=f'[pages]\nlisten = "{pages}"\nurl = "https://audit.acme.example"\n{PAGE}'
    )
    shown = make_self_signed([HOST, "audit.acme.example"], os.urandom)
    for name in ("coordinator", "audit"):
        (tmp_path / f"{name}.pem").write_bytes(shown.certificate)
        (tmp_path / f"{name}.key").write_bytes(shown.key)
    with site.in_process() as running, signing_in() as provider:
        changes = {
            "listen 443": f"listen {HOST}:{port}",
            "/etc/nginx/": f"{tmp_path}/",
            "127.0.0.1:7443": running.address,
            "127.0.0.1:4180": f"127.0.0.1:{provider}",
            "/run/quorumseal/pages.sock": str(pages),
        }
        with nginx(tmp_path, changes):
            own = replace(site.credentials("alice"), certificate=shown.certificate)
            with Connection(f"{HOST}:{port}", own) as alice:
                assert alice.organisation().checkpoint
                with alice.follow(0) as events:
                    assert isinstance(next(iter(events)), LogSize | LoggedEntry)
            trusted = ssl.create_default_context(cafile=str(tmp_path / "audit.pem"))
            trusted.check_hostname = False
            page, named = f"https://{HOST}:{port}/releases", {"Host": "audit.acme.example"}
            assert "Sign in" in fetch(page, named, tls=trusted).text
            assert "Sign in" in fetch(f"https://{HOST}:{port}/oauth2/callback", named, tls=trusted).text
            seen = fetch(page, {**named, "Cookie": COOKIE}, tls=trusted)
            assert (seen.status, "Releases" in seen.text) == (200, True)
            asks = {**named, "Origin": "https://approve.acme.example"}
            for path, status in (
                ("approvals/x/carol", 409),  # the coordinator's own refusal
                ("enrolments/x/carol", 409),
                ("releases/../approvals/x/carol", 404),
                ("releases/..%2fapprovals/x", 403),
            ):
                got = fetch(f"https://{HOST}:{port}/{path}", asks, tls=trusted)
                assert (got.status, "Releases" in got.text) == (status, False)
