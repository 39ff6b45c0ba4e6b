# SPDX-License-Identifier: Apache-2.0
"""Checks the Helm chart with real programs. ``test_kubernetes.py`` runs it in a cluster."""

import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Iterator
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPResponse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest

from coordinator.server.settings import DataDirectory, port_of, read_settings
from coordinator.storage.bucket import BucketSettings
from tests.deploy.chart import CHART, Manifest, render, run_helm
from tests.deploy.harness import CONTAINER, needs_caddy
from tests.harness.object_storage import CREDENTIALS, ObjectStorage, running_object_storage
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def pod_of(manifests: dict[str, Manifest], component: str) -> Manifest:
    pod: Manifest = manifests[f"Deployment/acme-{component}"]["spec"]["template"]["spec"]
    return pod


def settings_of(manifests: dict[str, Manifest]) -> str:
    return str(manifests["ConfigMap/acme-coordinator"]["data"]["coordinator.toml"])


def request(address: str, path: str, method: str = "GET") -> HTTPResponse:
    with closing(HTTPConnection(address, timeout=120)) as connection:
        connection.request(method, path, headers={"Authorization": "Bearer alice"})
        response = connection.getresponse()
        response.read()
        return response


def test_the_chart_passes_helm_lint() -> None:
    result = run_helm("lint", "--strict")
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize(
    ("value", "named"),
    [
        ("image.digest=", "digest"),
        ("image.digest=latest", "digest"),
        ("web.image.digest=", "digest"),
        ("image.tag=latest", "tag"),
        ("database.url=postgresql://alice:secret@db/acme", "url"),
        ("database.url=postgresql://alice@db/acme?password=secret", "url"),
        ("database.url=coordinator.db", "url"),
        ("s3.artifacts=", "artifacts"),
        ("s3.artifacts=acme-public/artifacts", "different buckets"),
        ("coordinator.initResources.limits=null", "limits"),
    ],
)
def test_the_chart_refuses_unsafe_or_incomplete_values(value: str, named: str) -> None:
    result = run_helm("template", f"--set={value}")
    assert result.returncode != 0
    assert named in result.stderr


def test_the_settings_reader_accepts_the_rendered_settings(tmp_path: Path) -> None:
    manifests = render("extraTables=[artifacts]\nkeep_days = 7", "keys.logKeys={log.key,new.key}")
    (tmp_path / "coordinator.toml").write_text(settings_of(manifests))
    settings = read_settings(DataDirectory(path=tmp_path))
    assert settings.log_key == ("log.key", "new.key")
    assert settings.artifacts.keep_days == 7
    ports = {
        port["name"]: port["containerPort"]
        for port in pod_of(manifests, "coordinator")["containers"][0]["ports"]
    }
    assert ports == {"grpc": port_of(settings.listen), "metrics": port_of(settings.metrics or "")}
    assert [settings.artifacts.bucket, settings.s3["published"]] == [
        BucketSettings(location=location, endpoint="https://s3.acme.example", region="eu-1")
        for location in ("acme-private/artifacts", "acme-public/bundles")
    ]


def test_an_upgrade_first_checks_the_new_settings_in_a_pod_like_the_coordinators() -> None:
    manifests = render("extraTables=[artifacts]\nkeep_days = 7")
    check = manifests["Pod/acme-check"]
    settings = manifests["ConfigMap/acme-check"]
    assert {hook["metadata"]["annotations"]["helm.sh/hook"] for hook in (check, settings)} == {"pre-upgrade"}
    assert settings["data"]["coordinator.toml"] == settings_of(manifests)
    assert {"name": "settings", "configMap": {"name": "acme-check"}} in check["spec"]["volumes"]
    assert check["spec"]["containers"][0]["args"] == ["coordinator", "run", "--check"]
    assert check["spec"]["initContainers"] == pod_of(manifests, "coordinator")["initContainers"]


def test_an_installation_with_a_role_and_a_cdn_needs_no_s3_secret_or_web_server() -> None:
    manifests = render("s3.existingSecret=", "s3.endpoint=", "web.enabled=false", "web.image.digest=")
    assert "envFrom" not in pod_of(manifests, "coordinator")["containers"][0]
    assert "endpoint" not in tomllib.loads(settings_of(manifests))["s3"]
    assert [name for name in manifests if name.endswith("-web")] == []


def test_the_image_has_the_charts_user_and_the_libraries_for_postgresql_and_s3() -> None:
    user = pod_of(render(), "coordinator")["securityContext"]["runAsUser"]
    assert f"\nUSER {user}:" in (CONTAINER / "Containerfile").read_text()
    root = CHART.parents[2]
    extras = tomllib.loads((root / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    needed = {re.split(r"[^\w-]", requirement)[0] for requirement in extras["postgresql"] + extras["s3"]}
    assert needed <= set(re.findall(r"(?m)^(\S+)==", (root / "requirements/coordinator.txt").read_text()))


@pytest.fixture
def storage(tmp_path: Path) -> Iterator[ObjectStorage]:
    with running_object_storage(tmp_path / "buckets") as running:
        yield running


def test_two_coordinators_start_from_the_charts_files_and_only_the_active_one_is_ready(
    storage: ObjectStorage, team: ProcessOrg, postgresql_url: str, tmp_path: Path
) -> None:
    """The init container's command and the coordinators run as ordinary processes."""
    plan = "acme --product widget --signer alice=engineering --signer bob=security"
    team.run(OPERATOR, f"coordinator init {plan} --address {team.address} --database {postgresql_url}")
    buckets = f"s3.endpoint={storage.endpoint},s3.artifacts=private/acme,s3.published=public/acme"
    manifests = render(f"database.url={postgresql_url}", buckets)
    mounts = tmp_path / "mounts"
    team.environment.update(CREDENTIALS)
    (mounts / "settings").mkdir(parents=True)
    secret = team.computer(OPERATOR) / "quorumseal-coordinator"
    shutil.copytree(secret, mounts / "keys", ignore=shutil.ignore_patterns("published", "artifacts"))
    for file in (mounts / "keys").iterdir():
        file.chmod(0o440)
    pod = pod_of(manifests, "coordinator")
    probes = {"first": free_address(), "second": free_address()}
    command = [word.replace("/etc/quorumseal", str(mounts)) for word in pod["initContainers"][0]["command"]]
    for name, probe in probes.items():
        text = settings_of(manifests).replace('log_format = "json"', "")
        text = text.replace("0.0.0.0:7443", free_address()).replace("0.0.0.0:7445", probe)
        (mounts / "settings" / "coordinator.toml").write_text(text)
        directory = team.computer(name) / "quorumseal-coordinator"
        subprocess.run(command, env={**os.environ, "QUORUMSEAL_DATA_DIR": str(directory)}, check=True)
        team.serve(name)
    path = pod["containers"][0]["readinessProbe"]["httpGet"]["path"]
    assert [request(probe, path).status for probe in probes.values()] == [200, 503]
    assert [request(probe, "/metrics").status for probe in probes.values()] == [200, 200]
    assert "s3://private/acme" in team.run("first", OPERATOR_DOCTOR, exit_code=None).out
    team.run("first", "coordinator run --check")
    settings = team.computer("second") / "quorumseal-coordinator" / "coordinator.toml"
    settings.write_text(settings.read_text().replace("public/acme", "pubilc/acme"))
    assert "the bucket does not exist" in team.run("second", "coordinator run --check", exit_code=2).text
    team.stop("first")
    eventually(lambda: request(probes["second"], path).status == 200)


@needs_caddy
def test_the_web_server_forwards_only_downloads_of_published_files(tmp_path: Path) -> None:
    forwarded: list[tuple[str, str, str | None]] = []

    class Bucket(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            forwarded.append((self.path, self.headers["Host"], self.headers["Authorization"]))
            self.send_response(403 if "missing" in self.path else 200)
            self.send_header("Cache-Control", "max-age=86400")
            self.end_headers()

    def is_listening() -> bool:
        with suppress(OSError):
            return request(web, "/health").status == 200
        return False

    with ThreadingHTTPServer(("127.0.0.1", 0), Bucket) as bucket:
        web = free_address()
        host = f"127.0.0.1:{bucket.server_port}"
        text = render(f"web.bucketUrl=http://{host}/public/acme/")["ConfigMap/acme-web"]["data"]["Caddyfile"]
        (tmp_path / "Caddyfile").write_text(text.replace(":8080 {", f":{port_of(web)} {{\nbind 127.0.0.1"))
        Thread(target=bucket.serve_forever, daemon=True).start()
        environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
        with subprocess.Popen(["caddy", "run"], cwd=tmp_path, env=environment) as caddy:
            try:
                eventually(lambda: caddy.poll() is not None or is_listening())
                response = request(web, "/bundles/status.json?versionId=1")
                assert response.status == 200
                assert response.headers.get_all("Cache-Control") == ["no-cache"]
                assert request(web, "/bundles/widget@1.0+2.quorumseal.json").status == 200
                assert request(web, "/bundles/missing.json").status == 404
                assert request(web, "/bundles/status.json", "PUT").status == 404
                for path in ("", "?list-type=2", "../x", "%2e%2e/x", "%252e%252e/x", "x%3Facl", "..%5Cx"):
                    assert request(web, f"/bundles/{path}").status == 404, path
            finally:
                caddy.kill()
                bucket.shutdown()
    names = "status.json", "widget@1.0%2B2.quorumseal.json", "missing.json"
    assert forwarded == [(f"/public/acme/{name}", host, None) for name in names]
