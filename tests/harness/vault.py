# SPDX-License-Identifier: Apache-2.0
"""Runs a real ``vault server -dev`` with the transit secrets engine. Tests use the ``vault`` fixture."""

import json
import shutil
import subprocess
from base64 import b64decode
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Final

import pytest

from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from tests.harness.ports import free_address
from tests.harness.waiting import eventually

TOKEN: Final = "token-that-no-screen-shows"


class VaultServer:
    """A running Vault server. Many tests share the server, so each test must use its own key names."""

    def __init__(self, address: str, log: Path) -> None:
        self.address = address
        self._log = log
        self.environment = {"VAULT_ADDR": f"http://{address}", "VAULT_TOKEN": TOKEN}

    def call(self, method: str, path: str, **body: Any) -> Any:
        """Call Vault's HTTP API with the root token, and return the parsed response."""
        with closing(HTTPConnection(self.address, timeout=60)) as link:
            link.request(method, f"/v1/{path}", json.dumps(body) if body else None, {"X-Vault-Token": TOKEN})
            answer = link.getresponse()
            text = answer.read()
        assert answer.status < 300, text
        return json.loads(text or "null")

    def make_key(self, name: str, kind: str = "ecdsa-p256") -> str:
        """Create a key, and return its public key as PEM. Other kinds are ``ed25519`` and ``rsa-3072``."""
        self.call("POST", f"transit/keys/{name}", type=kind)
        return self._newest(name)

    def rotate(self, name: str) -> str:
        """Create a new version of the key, and return the new public key as PEM."""
        self.call("POST", f"transit/keys/{name}/rotate")
        return self._newest(name)

    @contextmanager
    def sealed(self) -> Iterator[None]:
        """Seal Vault for the duration of the ``with`` block, so that it refuses to sign."""
        self.call("PUT", "sys/seal")
        try:
            yield
        finally:
            self.call("PUT", "sys/unseal", key=self._log.read_text().partition("Unseal Key: ")[2].split()[0])

    def _newest(self, name: str) -> str:
        key = self.call("GET", f"transit/keys/{name}")["data"]
        public = str(key["keys"][str(key["latest_version"])]["public_key"])
        if key["type"] == "ed25519":
            return PublicKey.from_raw(Scheme.ED25519, b64decode(public)).to_pem().decode()
        return public


@contextmanager
def running_vault(directory: Path) -> Iterator[VaultServer]:
    program = shutil.which("vault") or pytest.skip("keys in a service, for lack of vault")
    log = directory / "vault.log"
    address = free_address()
    options = ["-dev-no-store-token", f"-dev-root-token-id={TOKEN}", f"-dev-listen-address={address}"]
    with (
        log.open("w") as written,
        subprocess.Popen(
            [program, "server", "-dev", *options], stdout=written, stderr=written, cwd=directory
        ) as server,
    ):
        try:
            eventually(
                lambda: "Root Token: " in log.read_text() or server.poll() is not None,
                f"the server that writes {log}",
            )
            assert server.poll() is None, log.read_text()
            vault = VaultServer(address, log)
            vault.call("POST", "sys/mounts/transit", type="transit")
            yield vault
        finally:
            server.kill()
