# SPDX-License-Identifier: Apache-2.0
"""An end-to-end test in which a machine signer's key and a release key are stored in a real Vault server."""

import re
import subprocess
import tarfile

import pytest

from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.harness.vault import TOKEN, VaultServer
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


@pytest.mark.deep("extended")
def test_a_machine_signer_joins_rotates_and_approves_with_its_key_in_vault(
    team: ProcessOrg, vault: VaultServer
) -> None:
    team.environment |= vault.environment
    team.create_organization()
    (team.computer("ci") / "ci-1.pem").write_text(vault.make_key("story-ci"))
    invitation = team.invite("add ci engineering --machine")
    join = f"join {invitation} --key hv:story-ci/1#ci-1.pem {team.code_option()} --yes"
    with vault.sealed():
        assert "is sealed" in team.run("ci", join, exit_code=3).text
    fingerprint = re.findall(r"(?:\d{5}-){9}\d{5}", team.run("ci", join, exit_code=None).text)[0]
    team.run("alice", f"team add ci engineering --machine --key ci/{fingerprint} --yes")
    team.sign_proposal("bob")

    (team.computer("ci") / "ci-2.pem").write_text(vault.rotate("story-ci"))
    assert team.run("ci", "key rotate --key hv:story-ci/2#ci-1.pem --yes", exit_code=3).code == "key.taken"
    assert (
        team.run("ci", "key rotate --key hv:story-ci/1#ci-2.pem --yes", exit_code=3).code_and_cause
        == "key.kms replaced"
    )
    rotated = team.run("ci", "key rotate --key hv:story-ci/2#ci-2.pem --yes")
    team.run("alice", f"policy sign --key {rotated.reply} --yes")
    team.sign_proposal("bob")
    vault.call("POST", "transit/keys/story-ci/config", min_encryption_version=2)
    team.release("1.0", by="bob", approvers="ci carol")
    assert team.state("1.0") == "approved"

    assert re.search(r"hv:story-ci/2#[^·]+ is available", team.run("ci", "doctor").text)  # a long path wraps
    with vault.sealed():
        examined = team.run("ci", "doctor", exit_code=None)
    assert examined.exit
    assert "hv:story-ci/2 is sealed" in examined.text
    assert not any(
        TOKEN.encode() in path.read_bytes() for path in team.directory.rglob("*") if path.is_file()
    )


@pytest.mark.deep("extended")
def test_a_release_key_in_vault_signs_only_after_vault_is_unsealed(
    team: ProcessOrg, vault: VaultServer
) -> None:
    team.environment |= vault.environment
    team.create_organization(options="--publish-to web")
    team.copy_to("keeper", team.computer("consumer") / "trust.json")
    (public := team.computer("keeper") / "release-1.pem").write_text(vault.make_key("story-release"))
    create = "release-key create --product widget --trust trust.json --key hv:story-release/1#release-1.pem"
    setup = team.run("keeper", f"{create} --json").json["release_key"]
    assert f'command = ["env", "VAULT_ADDR={vault.environment["VAULT_ADDR"]}", ' in setup["settings"]
    assert vault.environment["VAULT_TOKEN"] not in setup["settings"]
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as file:
        file.write(f"\n{setup['settings']}")
    present = team.run("alice", "policy show --toml").out
    (team.computer("alice") / "policy.toml").write_text(f"{present}\n{setup['policy']}")
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob")

    published = team.computer(OPERATOR) / "web" / "widget@1.0.signatures"
    with vault.sealed():
        team.release("1.0")
        eventually(lambda: "is sealed" in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).text)
        assert not published.exists()
    eventually(published.exists)
    check = ["openssl", "dgst", "-sha256", "-verify", str(public), "-signature", "SHA256SUMS.sig"]
    subprocess.run([*check, "SHA256SUMS"], cwd=published, check=True)

    keeper = team.computer("keeper")
    team.run("alice", f"fetch widget@1.0 --to {keeper}")
    (keeper / "sign").write_text('#!/bin/sh\ntouch started\nprintf +signed >>"$1"\n')
    (keeper / "sign").chmod(0o700)
    with tarfile.open(keeper / "given.tar", "w") as given:
        for name in "widget@1.0.quorumseal.json", "status.json", "widget-1.0.tar.gz":
            given.add(keeper / name, name)

    def sign_by(exit_code: int) -> str:
        line = "release-key sign quorumseal-release-key --script sign --key hv:story-release/1#release-1.pem"
        line += " --since 2020-01-01T00:00:00Z"
        with (keeper / "given.tar").open() as given, (keeper / "signed.tar").open("w") as signed:
            return team.finish(
                team.spawn("keeper", line, stdin=given, stdout=signed), exit_code=exit_code
            ).text

    with vault.sealed():
        assert "is sealed" in sign_by(exit_code=3)
    assert not (keeper / "started").exists()
    sign_by(exit_code=0)
    with tarfile.open(keeper / "signed.tar") as signed:
        signed.extractall(team.computer("consumer") / "signed", filter="data")
    team.run("consumer", "verify signed --platform-signed --trust trust.json")
    assert TOKEN not in (team.computer(OPERATOR) / "coordinator.log").read_text()
