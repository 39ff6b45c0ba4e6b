# SPDX-License-Identifier: Apache-2.0
"""Runs the example nginx configuration in front of a real dashboard service and database."""

import http.client
import os
import shutil
import ssl
import subprocess
import threading
import tomllib
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from coordinator.publication.bundle_writer import BundleWriter
from coordinator.server.addon_host import CoordinatorHost
from quorumseal.addon_api.host_interfaces import start_services
from tests.harness.database_org import eventually
from tests.harness.grpc_org import TLS, GrpcOrg
from tests.harness.process_org import free_address
from tests.harness.web import QuietHandler, http_server

EXAMPLE = Path(__file__).parents[2] / "deploy" / "nginx" / "quorumseal.conf"
NGINX = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
COOKIE = "_oauth2_proxy=audrey" + "+group" * 2000
"""A large session cookie, as a person in many groups would have."""


class SignIn(QuietHandler):
    """Imitates oauth2-proxy: it returns 202 with a session and 401 without, and has a sign-in page."""

    def do_GET(self) -> None:
        known = self.headers.get("Cookie") == COOKIE
        self.send_response((202 if known else 401) if self.path == "/oauth2/auth" else 403)
        if self.path == "/oauth2/callback":
            self.send_header("Set-Cookie", COOKIE)
        self.end_headers()
        self.wfile.write(b"" if self.path == "/oauth2/auth" else b"Sign in")


@contextmanager
def nginx(directory: Path, text: str) -> Iterator[str]:
    """Run nginx with the example configuration, and yield its address."""
    address = free_address()
    (directory / "audit.pem").write_bytes(TLS.certificate)
    (directory / "audit.key").write_bytes(TLS.key)
    with http_server(SignIn) as provider:
        text = text.replace("listen 443", f"listen {address}").replace("/etc/nginx/", f"{directory}/")
        text = text.replace("http://127.0.0.1:4180", provider)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        scratch = "".join(f"{kind}_temp_path {directory}/{kind};" for kind in kinds)
        user = "user root;" if os.getuid() == 0 else ""  # its default user cannot reach the socket
        main = f"{user} daemon off; pid {directory}/pid; events {{}}"
        (directory / "nginx.conf").write_text(f"{main} http {{ access_log off; {scratch}\n{text}}}")
        with subprocess.Popen(
            [str(NGINX), "-e", f"{directory}/errors", "-c", f"{directory}/nginx.conf"]
        ) as running:
            try:
                eventually(lambda: (directory / "pid").exists() or running.poll() is not None)
                assert running.poll() is None, (directory / "errors").read_text()
                yield address
            finally:
                running.terminate()


def fetch(address: str, path: str, cookie: str = "") -> tuple[int, str]:
    anybody = ssl.create_default_context()
    anybody.check_hostname, anybody.verify_mode = False, ssl.CERT_NONE
    with closing(http.client.HTTPSConnection(address, context=anybody)) as connection:
        connection.request("GET", path, headers={"Host": "audit.acme.example", "Cookie": cookie})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


def test_the_settings_for_oauth2_proxy_fit_the_example_and_admit_one_group() -> None:
    settings = tomllib.loads(EXAMPLE.with_name("oauth2-proxy.cfg").read_text())
    assert settings["allowed_groups"] == ["auditors"]
    assert f"proxy_pass http://{settings['http_address']};" in EXAMPLE.read_text()


@pytest.mark.slow
@pytest.mark.skipif(NGINX is None, reason="the example for a proxy was not run, for lack of nginx")
def test_only_who_has_signed_in_reads_pages_also_by_way_of_the_phones_path(
    tmp_path: Path, database_url: str
) -> None:
    text, stop = EXAMPLE.read_text().replace("/run/quorumseal/", f"{tmp_path}/"), threading.Event()
    settings = tmp_path / "coordinator.toml"
    settings.write_text("\n".join(line[1:] for line in text.splitlines() if line.startswith("#   ")))
    with GrpcOrg(database_url) as served, nginx(tmp_path, text) as address:
        served.approve(served.submit_request())
        served.witness()
        host = CoordinatorHost(served.writer, BundleWriter(served.writer, ()), settings)
        (thread,) = start_services(["quorumseal_addons.dashboard.service"], host, stop)
        served.callback(thread.join)
        served.callback(stop.set)
        eventually(lambda: fetch(address, "/size", COOKIE)[0] != 502)
        for path in (
            "/releases",
            "/releases/widget/1.0",
            "/releases/widget/1.0/bundle",
            "/audit",
            "/search?find=a+b",
        ):
            assert (fetch(address, path, COOKIE)[0], fetch(address, path)) == (200, (403, "Sign in")), path
        assert fetch(address, "/oauth2/callback") == (403, "Sign in")
        assert fetch(address, "/phone/../releases") == (403, "Sign in")
        assert fetch(address, "/releases/../phone/x") == (404, "Page not found.\n")
        assert fetch(address, "/releases/..%2fphone/x") == (404, "Page not found.\n")
