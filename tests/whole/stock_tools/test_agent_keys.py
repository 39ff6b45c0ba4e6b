# SPDX-License-Identifier: Apache-2.0
"""Somebody who signs with a key in an ssh-agent, gpg-agent or token: from founding to what cosign says."""

import time
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path

import pytest

from coordinator.operator.arguments import OrganisationPlan
from coordinator.operator.folders import make_organisation
from quorumseal.cli.main import main
from quorumseal.cli.ssh_agent import SshAgentKey, list_ssh_keys
from tests.stage.databases import free_port
from tests.stage.key_agents import AGENTS, needs_security_key, security_keys
from tests.stage.office import ARTIFACT, Office, coordinator_of, founded_by_many, make_release_key
from tests.stage.published import said
from tests.whole.stock_tools.tools import accepts, needs, refuses

_SECONDS = 60


@pytest.mark.slow
@needs("cosign", "ssh-agent", "gpg", "softhsm2-util")
@pytest.mark.parametrize("kind", AGENTS)
def test_a_key_in_an_agent_approves_and_cosign_accepts_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], kind: str
) -> None:
    with AGENTS[kind]() as place:
        monkeypatch.setenv("SSH_AUTH_SOCK", place)
        (key,) = list_ssh_keys()
        office, bundle = release(tmp_path, {"alice": key})
    assert "With cosign" in capsys.readouterr().out
    base = bundle.with_name("widget@1.0@approvals") / "alice"
    check = ["cosign", "verify-blob", "--key", f"{base}.pub", "--insecure-ignore-tlog"]
    check += ["--bundle", f"{base}.sigstore.json"]
    accepts(*check, office.artifact, folder=tmp_path)
    refuses(*check, tmp_path / "passphrase", folder=tmp_path, says="do not match")


@pytest.mark.slow
@needs_security_key
@pytest.mark.parametrize("sealed", [False, True], ids=["for OpenSSH", "with a release key"])
def test_security_keys_found_an_organisation_and_release(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], sealed: bool
) -> None:
    with security_keys("ed25519-sk", "ecdsa-sk", "ed25519-sk") as place:
        monkeypatch.setenv("SSH_AUTH_SOCK", place)
        alice, carol, rita = list_ssh_keys()
        office, bundle = release(tmp_path, {"alice": alice, "carol": carol, "rita": rita}, sealed=sealed)
    assert not bundle.with_name("widget@1.0@approvals").exists()  # cosign would count no one
    said_why = "cosign cannot check approvals by security keys" in capsys.readouterr().out
    assert (said_why, (bundle.with_name("widget@1.0") / "SHA256SUMS.sig").exists()) == (not sealed, sealed)
    out, trust = str(tmp_path / "out"), str(office.folder / "trust.json")
    assert main(["bundle", "extract", str(bundle), "--trust", trust, "--out", out, "--json"]) == 0
    approvals = {each["signer"]: each["ssh-keygen"] for each in said(capsys.readouterr().out)["approvals"]}
    assert approvals.keys() == {"alice", "carol"}
    for command in approvals.values():
        accepts("sh", "-c", command, folder=tmp_path)


def release(folder: Path, held: Mapping[str, SshAgentKey], *, sealed: bool = False) -> tuple[Office, Path]:
    """Found an organisation whose people have keys in an ssh-agent, release, and return the bundle."""
    rules, settings = make_release_key(folder / "acme") if sealed else ({}, "")
    secret = folder / "passphrase"
    secret.write_text("correct horse\n")
    secret.chmod(0o600)
    plan = OrganisationPlan(
        name="acme",
        roles={"engineering": ["alice"], "security": ["carol"], "managers": ["rita"]},
        quorum={"engineering": 1, "security": 1},
        requesters=["managers"],
        products=["widget"],
        listen=f"127.0.0.1:{free_port()}",
    )
    office = Office(folder=folder / "acme")
    with founded_by_many(plan, rules):
        make_organisation(
            office.folder,
            plan,
            passphrase=b"correct horse",
            at=datetime.now(UTC),
            passphrase_file=secret,
            held=held,
        )
    for person in held:
        assert not (office.folder / "people" / person / "signing.key.pem").exists()
    with (office.folder / "coordinator" / "coordinator.toml").open("a") as file:
        file.write(settings)
    office.artifact.write_bytes(ARTIFACT)
    bundle = office.folder / "published" / "widget@1.0.quorumseal.json"
    with coordinator_of(office):
        assert office.start() == 0
        office.approve("alice", "carol")
        until = time.monotonic() + _SECONDS
        while not bundle.exists() and time.monotonic() < until:
            time.sleep(0.1)
        assert main(["show", "widget@1.0", *office.home("rita")]) == 0
    trust = ["--bundle", str(bundle), "--trust", str(office.folder / "trust.json")]
    assert main(["verify", str(office.artifact), *trust]) == 0
    return office, bundle
