# SPDX-License-Identifier: Apache-2.0
"""Tests for reading the registry credentials that docker, podman, and oras store."""

import json
from base64 import b64encode
from pathlib import Path

import pytest

from quorumseal.oci.credentials import RegistryCredentials, find_credentials
from tests.harness.database_org import refuses

HOST = "registry.acme.example"
ALICE = {"auth": b64encode(b"alice:correct:horse").decode()}


def _write(directory: Path, **config: object) -> dict[str, str]:
    (directory / "config.json").write_text(json.dumps(config))
    return {"DOCKER_CONFIG": str(directory)}


def test_credentials_are_found_in_each_supported_auth_file(tmp_path: Path) -> None:
    alice = RegistryCredentials(user="alice", password="correct:horse")
    docker = _write(tmp_path, auths={f"https://{HOST}": ALICE, "https://index.docker.io/v1/": ALICE})
    assert (
        find_credentials(HOST, environment=docker)
        == find_credentials("docker.io", environment=docker)
        == alice
    )
    assert find_credentials("other.example", environment=docker) is None
    (tmp_path / "containers").mkdir()
    (tmp_path / "containers/auth.json").write_text(json.dumps({"auths": {HOST: ALICE}}))
    nothing = {"DOCKER_CONFIG": str(tmp_path / "nothing")}
    assert find_credentials(HOST, environment={**nothing, "XDG_RUNTIME_DIR": str(tmp_path)}) == alice
    named = {**nothing, "REGISTRY_AUTH_FILE": str(tmp_path / "containers/auth.json")}
    assert find_credentials(HOST, environment=named) == alice
    assert "correct" not in repr(alice)


def test_an_identity_token_takes_precedence_over_user_name_and_password(tmp_path: Path) -> None:
    entry = {**ALICE, "identitytoken": "t0ken"}
    assert find_credentials(HOST, environment=_write(tmp_path, auths={HOST: entry})) == RegistryCredentials(
        token="t0ken"
    )


@pytest.mark.parametrize(
    ("said", "login"),
    [
        ('{"Username": "alice", "Secret": "s"}', RegistryCredentials(user="alice", password="s")),
        ('{"Username": "<token>", "Secret": "s"}', RegistryCredentials(token="s")),
    ],
)
def test_credentials_are_read_from_the_configured_credential_helper(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, said: str, login: RegistryCredentials
) -> None:
    _helper(tmp_path, monkeypatch, f"[ \"$1 $(cat)\" = 'get {HOST}' ] || exit 1; echo '{said}'")
    for config in ({"credHelpers": {HOST: "test"}}, {"credsStore": "test"}):
        assert find_credentials(HOST, environment=_write(tmp_path, **config)) == login
    environment = _write(tmp_path, credsStore="test", auths={"other.example": ALICE})
    assert find_credentials("other.example", environment=environment) == RegistryCredentials(
        user="alice", password="correct:horse"
    )


def test_a_missing_or_failing_credential_helper_is_named_in_the_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    environment = _write(tmp_path, credsStore="test")
    with refuses("image.login", match="docker-credential-test did not return credentials"):
        find_credentials(HOST, environment=environment)
    for said in ("echo nonsense", "echo '{}'", "echo '[]'"):
        _helper(tmp_path, monkeypatch, said)
        with refuses("image.login", match="docker-credential-test"):
            find_credentials(HOST, environment=environment)


def _helper(directory: Path, monkeypatch: pytest.MonkeyPatch, does: str) -> None:
    program = directory / "docker-credential-test"
    program.write_text(f"#!/bin/sh\n{does}\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{directory}:/usr/bin:/bin")


@pytest.mark.parametrize(
    "config",
    [{"credsStore": "../../bin/sh"}, {"auths": {HOST: 1}}, {"auths": {HOST: {"auth": "not base64"}}}],
)
def test_a_malformed_auth_file_is_refused(tmp_path: Path, config: dict[str, object]) -> None:
    with refuses("image.login", match="is unreadable or malformed"):
        find_credentials(HOST, environment=_write(tmp_path, **config))
