# SPDX-License-Identifier: Apache-2.0
"""Renders the Helm chart with a real Helm, and runs a real Kubernetes API server without any nodes."""

import json
import secrets
import shutil
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from tests.harness.process_org import free_address
from tests.harness.waiting import eventually

CHART: Final = Path(__file__).resolve().parents[2] / "deploy" / "helm" / "quorumseal"
Manifest = dict[str, Any]


def run_helm(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
    """Run a Helm command on the chart, with the example values."""
    if not shutil.which("helm"):
        pytest.skip("the Helm chart, for lack of helm")
    command = ["helm", *arguments, CHART, "--values", CHART / "example-values.yaml"]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def render(*values: str) -> dict[str, Manifest]:
    """Return the manifests of the release ``acme`` by ``Kind/name``. Each value is an argument of --set."""
    result = run_helm("template", *(f"--set={value}" for value in values), "acme")
    assert result.returncode == 0, result.stderr
    manifests = filter(None, yaml.safe_load_all(result.stdout))
    return {f"{manifest['kind']}/{manifest['metadata']['name']}": manifest for manifest in manifests}


@dataclass(frozen=True)
class ApiServer:
    """A client for the API server, with an administrator's token."""

    address: str
    certificate: Path
    token: str

    def request(self, method: str, path: str, body: Manifest | None = None) -> tuple[int, Manifest]:
        """Return the status and the body of the response."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        context = ssl.create_default_context(cafile=self.certificate)
        with closing(HTTPSConnection(self.address, context=context, timeout=120)) as connection:
            connection.request(method, path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def create(self, path: str, body: Manifest) -> Manifest:
        """Create an object, which must be admitted."""
        status, created = self.request("POST", path, body)
        assert status == 201, created
        return created

    def is_ready(self) -> bool:
        """Return whether the server has started and created its own namespaces."""
        with suppress(OSError):
            return self.request("GET", "/api/v1/namespaces/default")[0] == 200
        return False


@contextmanager
def running_api_server(directory: Path) -> Iterator[ApiServer]:
    """Run etcd and kube-apiserver on loopback, with the default admission plugins."""
    server = ApiServer(free_address(), directory / "apiserver.crt", secrets.token_hex())
    (directory / "tokens.csv").write_text(f"{server.token},alice,1,system:masters\n")
    subprocess.run(["openssl", "genrsa", "-out", directory / "accounts.key", "2048"], check=True)
    etcd, peer = f"http://{free_address()}", f"http://{free_address()}"
    commands = (
        (
            f"etcd --unsafe-no-fsync --listen-client-urls={etcd} --advertise-client-urls={etcd} "
            f"--listen-peer-urls={peer}"
        ),
        (
            f"kube-apiserver --etcd-servers={etcd} --cert-dir=. --token-auth-file=tokens.csv "
            f"--bind-address=127.0.0.1 --secure-port={server.address.partition(':')[2]} "
            "--advertise-address=127.0.0.1 --endpoint-reconciler-type=none "
            "--service-cluster-ip-range=10.0.0.0/24 --service-account-issuer=https://acme.example "
            "--service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key"
        ),
    )
    with ExitStack() as stack:
        log, processes = stack.enter_context((directory / "log").open("w")), []
        for command in commands:
            process = stack.enter_context(subprocess.Popen(command.split(), cwd=directory, stderr=log))
            stack.callback(process.kill)
            processes.append(process)

        def has_exited() -> bool:
            return any(process.poll() is not None for process in processes)

        eventually(lambda: has_exited() or server.is_ready())
        assert not has_exited(), (directory / "log").read_text()[-2000:]
        yield server
