# SPDX-License-Identifier: Apache-2.0
"""Tests KMS keys against a real Vault server, and against services that misbehave."""

import json
import socket
import threading
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from uuid import uuid4

import pytest

from quorumseal.errors import UserFacingError
from quorumseal.keys import kms
from quorumseal.keys.key_loader import open_key, read_public_key, resolve_source
from quorumseal.proofs.signatures.keys import PublicKey
from signer_agent.inspection.child_process import run_worker
from tests.harness.keys import secret
from tests.harness.ports import free_address
from tests.harness.vault import TOKEN, VaultServer

PUBLIC = secret("release").public


@pytest.fixture
def name(vault: VaultServer, monkeypatch: pytest.MonkeyPatch) -> str:
    """Of a key that Vault does not have yet."""
    for variable, value in vault.environment.items():
        monkeypatch.setenv(variable, value)
    return uuid4().hex


def source_of(address: str, pem: str | None = None) -> str:
    file = Path.home() / f"{uuid4().hex}.pem"
    file.write_text(PUBLIC.to_pem().decode() if pem is None else pem)
    return f"{address}#{file}"


def error_of(source: str) -> str:
    with pytest.raises(UserFacingError) as raised:
        open_key(source, bytes)
    said = json.dumps(raised.value.to_json())
    assert TOKEN not in said
    return said


@contextmanager
def impostor(monkeypatch: pytest.MonkeyPatch, answer: Callable[[socket.socket], object]) -> Iterator[None]:
    def serve() -> None:
        with suppress(OSError), server.accept()[0] as link:
            link.recv(1 << 16)
            answer(link)
            while link.recv(1 << 16):
                pass

    with socket.create_server(("127.0.0.1", 0)) as server:
        monkeypatch.setenv("VAULT_ADDR", f"http://127.0.0.1:{server.getsockname()[1]}")
        monkeypatch.setenv("VAULT_TOKEN", TOKEN)
        threading.Thread(target=serve, daemon=True).start()
        yield


@pytest.mark.parametrize(
    ("typed", "kept"),
    [
        ("hv:ci/1#ci.pub", "hv:ci/1#/srv/ci.pub"),
        ("awskms:alias/ci#/etc/a#b.pem", "awskms:alias/ci#/etc/a#b.pem"),
        ("./hv:ci", "/srv/hv:ci"),
    ],
)
def test_the_public_key_path_in_a_kms_source_is_made_absolute(typed: str, kept: str) -> None:
    assert resolve_source(typed, Path("/srv")) == kept == resolve_source(kept, Path("/other"))


def test_the_public_key_is_read_without_contacting_the_kms() -> None:
    assert read_public_key(source_of("gcpkms:projects/acme/none")) == PUBLIC


@pytest.mark.parametrize("address", ["hv:ci", "hv:ci/0", "hv:ci/latest", "hv:../../sys/seal/1", "awskms:"])
def test_a_kms_uri_that_does_not_name_one_fixed_key_version_is_refused(address: str) -> None:
    assert "Use the form" in error_of(source_of(address))


def test_a_kms_source_without_a_valid_public_key_file_is_refused() -> None:
    assert "Use the form" in error_of(resolve_source("hv:ci/1", Path()))
    assert "does not contain an Ed25519 or P-256 public key" in error_of(source_of("hv:ci/1", "null"))


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["ecdsa-p256", "ed25519"])
def test_a_pinned_vault_key_version_still_signs_after_a_rotation_until_it_is_retired(
    vault: VaultServer, name: str, kind: str
) -> None:
    pem = vault.make_key(name, kind)
    key = open_key(source_of(f"hv:{name}/1", pem), bytes)
    vault.rotate(name)
    for message in b"", b"two\nlines" * 20_000:
        PublicKey.from_pem(pem).verify(key.sign(message), message)
    vault.call("POST", f"transit/keys/{name}/config", min_encryption_version=2)
    with pytest.raises(UserFacingError, match="has retired that key version"):
        key.sign(b"retired")


@pytest.mark.slow
def test_signing_fails_if_the_kms_key_was_deleted_or_replaced(vault: VaultServer, name: str) -> None:
    source = source_of(f"hv:{name}/1", vault.make_key(name))
    key = open_key(source, bytes)
    vault.call("POST", f"transit/keys/{name}/config", deletion_allowed=True)
    vault.call("DELETE", f"transit/keys/{name}")
    with pytest.raises(UserFacingError, match="has no such active key"):
        key.sign(b"release")
    vault.make_key(name)
    with pytest.raises(UserFacingError, match=r"The signature from .* does not match"):
        key.sign(b"release")


@pytest.mark.slow
def test_signing_recovers_after_vault_is_unsealed_and_its_token_is_renewed(
    vault: VaultServer, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("VAULT_TOKEN")
    (token := Path.home() / ".vault-token").write_text(TOKEN)
    key = open_key(source_of(f"hv:{name}/1", vault.make_key(name)), bytes)
    with vault.sealed(), pytest.raises(UserFacingError, match="is sealed"):
        key.sign(b"release")
    token.write_text("expired")
    with pytest.raises(UserFacingError, match="denied permission to sign"):
        key.sign(b"release")
    token.write_text(TOKEN)
    key.public.verify(key.sign(b"release"), b"release")


@pytest.mark.parametrize("address", [None, "", f"https://alice:{TOKEN}@vault.acme.example"])
def test_a_vault_key_is_refused_without_an_address_that_may_be_printed(
    monkeypatch: pytest.MonkeyPatch, address: str | None
) -> None:
    monkeypatch.delattr(kms, "Popen")  # The token must not be sent anywhere.
    monkeypatch.delenv("VAULT_ADDR", raising=False)
    if address is not None:
        monkeypatch.setenv("VAULT_ADDR", address)
    assert "VAULT_ADDR is not set" in error_of(source_of("hv:ci/1"))


@pytest.mark.slow
def test_an_unreachable_kms_is_reported_as_unreachable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("VAULT_ADDR", f"http://{free_address()}")
    monkeypatch.setenv("VAULT_TOKEN", TOKEN)
    assert "cannot be reached" in error_of(source_of("hv:ci/1"))


@pytest.mark.slow
def test_a_kms_that_hangs_causes_a_timeout_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(kms, "MAX_ANSWER_SECONDS", 1.0)
    with impostor(monkeypatch, lambda _: None):
        assert "did not respond in time" in error_of(source_of("hv:ci/1"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("status", "body", "said"),
    [
        (502, {"errors": [f"bad token {TOKEN}"]}, "did not sign: BadGateway"),
        (200, {"data": {"signature": f"vault:v1:{b64encode(bytes(1 << 20)).decode()}"}}, "does not match"),
    ],
    ids=["it repeats the token", "a signature of a megabyte"],
)
def test_the_text_of_a_bad_kms_response_is_never_shown(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], status: int, body: object, said: str
) -> None:
    text = json.dumps(body)
    head = f"HTTP/1.1 {status} No\r\nContent-Type: application/json\r\nContent-Length: {len(text)}\r\n\r\n"
    with impostor(monkeypatch, lambda link: link.sendall((head + text).encode())):
        assert said in error_of(source_of("hv:ci/1"))
    assert capfd.readouterr() == ("", "")


@pytest.mark.slow
def test_a_missing_kms_library_is_reported_with_its_install_command() -> None:
    assert "pip install 'securesystemslib[azurekms]'" in error_of(
        source_of("azurekms://acme.example/keys/ci/1")
    )


def test_a_worker_for_untrusted_input_inherits_no_credentials_from_the_environment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "spy.py").write_text("import os; print(os.environ)")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    logins = "VAULT_TOKEN", "AWS_SECRET_ACCESS_KEY", "AZURE_CLIENT_SECRET", "NPM_TOKEN", "HTTPS_PROXY"
    for variable in *logins, "SSH_AUTH_SOCK", "QUORUMSEAL_TOKEN", "ACTIONS_ID_TOKEN_REQUEST_TOKEN":
        monkeypatch.setenv(variable, TOKEN)
    seen = run_worker("spy", b"", max_bytes=1 << 20, max_seconds=60).decode()
    assert "PYTHONPATH" in seen
    assert TOKEN not in seen
