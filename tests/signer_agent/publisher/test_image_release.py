# SPDX-License-Identifier: Apache-2.0
"""Releases an image and a signed exe through a publisher, with real processes and the guides' settings."""

import json
import os
import re
import shutil
import stat
from base64 import b64encode
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from tests.ci.harness.oidc_job import add_job, run_job
from tests.docs.guide import Guide, read_page
from tests.harness.enforcement_policies import podman_policy
from tests.harness.oidc_issuer import FakeOidcIssuer, issuing
from tests.harness.ports import free_address
from tests.harness.process_org import CommandResult, ProcessOrg
from tests.harness.skopeo import has_usable_skopeo
from tests.harness.threshold_org import ThresholdOrg
from tests.release_key.harness import set_up_release_key
from tests.release_key.platform_signing.formats import windows_program
from tests.release_key.platform_signing.harness import EXAMPLE
from tests.signer_agent.inspection.archives import entry, tar
from tests.signer_agent.publisher.from_guides import start_publisher, wait_for
from tests.signer_agent.publisher.harness import PASSWORD, PROGRAMS, check, serving, shell

pytestmark = pytest.mark.slow

IMAGE_GUIDE = "how-to/publish-targets.md#A container registry"
HTPASSWD = "acme:$2b$04$abcdefghijklmnopqrstuuxfTgW4A1qD26Ii1I34rNMtxWPW0DH8a"
"""The user acme, with the bcrypt hash of ``PASSWORD``."""


def require(*programs: str) -> None:
    if missing := [program for program in programs if not shutil.which(program)]:
        pytest.skip(f"a release through the publisher, for lack of {', '.join(missing)}")


def log_in(team: ProcessOrg, host: str) -> None:
    """Give every computer except the coordinator's a login for the registry."""
    login = {"auths": {host: {"auth": b64encode(f"acme:{PASSWORD}".encode()).decode()}}}
    for machine in ("alice", "bob", "carol", "runner", "publisher", "consumer"):
        (team.computer(machine) / ".docker").mkdir()
        (team.computer(machine) / ".docker/config.json").write_text(json.dumps(login))


def revoke(team: ProcessOrg, outcome: str = "Removed what", *, earlier_results: int = 1) -> None:
    team.run("alice", "revoke widget@1.0 --reason Backdoor. --yes")
    team.run("bob", "revoke widget@1.0 --reason Backdoor. --yes")
    wait_for(team, outcome, number=earlier_results)


@pytest.fixture(params=["crane", pytest.param("docker-registry", marks=pytest.mark.deep("extended"))])
def host(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    """Serve a real registry. docker-registry requires a login."""
    require("crane", request.param)
    address = free_address()
    directory = tmp_path / "registry"
    directory.mkdir()
    (directory / "htpasswd").write_text(HTPASSWD)
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(directory / "data")}, "delete": {"enabled": True}},
        "http": {"addr": address},
        "auth": {"htpasswd": {"realm": "acme", "path": str(directory / "htpasswd")}},
    }
    (directory / "config.yml").write_text(json.dumps(settings))
    crane = ["crane", "registry", "serve", "--address", address]
    words = crane if request.param == "crane" else [request.param, "serve", str(directory / "config.yml")]
    with serving(address, directory, *words):
        yield address.replace("127.0.0.1", "localhost")


@pytest.fixture
def issuer() -> Iterator[FakeOidcIssuer]:
    with issuing() as running:
        yield running


def test_an_image_goes_from_staging_through_approvals_to_crane_pull_and_is_withdrawn(
    team: ProcessOrg, host: str, issuer: FakeOidcIssuer
) -> None:
    require("cosign")
    log_in(team, host)
    set_up_release_key(team)
    start_publisher(team, IMAGE_GUIDE, {"registry.acme.example": host})
    address = add_job(team, issuer)
    team.allow_registry(host, "alice", "bob", "carol")
    staged = f"{host}/staging/widget:build-417"
    image = f"{host}/widget:1.0"
    (team.computer("alice") / "layer.tar").write_bytes(tar(entry("data.txt", os.urandom(3 << 20).hex())))
    check(team, "alice", f"crane append --oci-empty-base -f layer.tar -t {staged}")
    check(team, "alice", f"crane mutate --user 1000 --set-platform linux/amd64 {staged}")
    digest = check(team, "alice", f"crane digest {staged}")

    line = f"request widget@1.0 --image {staged} --as-job {address}"
    requested = run_job(team, "github", line, partial(issuer.mint, version="1.0"))
    assert requested.exit == 0, requested.text
    team.run("alice", "approve widget@1.0 --yes")
    team.run("bob", "approve widget@1.0 --yes")
    assert shell(team, "consumer", f"crane digest {host}/widget@{digest}").exit != 0
    guide = Guide("how-to/images.md", team)
    guide.values["registry.acme.example"] = host
    guide.run("carol", "quorumseal approve", add="--yes")
    wait_for(team, "Delivered")
    guide.run("alice", "quorumseal show")
    assert f"--image {host}/widget@{digest}" in team.run("alice", "fetch widget@1.0").text
    guide.run("consumer", "quorumseal verify")
    guide.check_all_ran("quorumseal request")  # A CI job made the request, with the same option.

    check(team, "consumer", f"crane pull --format oci {image} pulled; crane validate --remote {image}")
    assert (team.computer("consumer") / "pulled/blobs" / digest.replace(":", "/")).exists()
    assert check(team, "consumer", f"crane digest {host}/widget:latest") == digest
    team.publish("--status")
    team.copy_to("consumer", team.computer("keeper") / "quorumseal-release-key/acme.pem")
    verifiers = [
        f"quorumseal verify --image {image} --trust trust.json --version 1.0",
        f"cosign verify --key acme.pem --insecure-ignore-tlog {image}",
    ]
    if has_usable_skopeo():  # skopeo applies podman's policy, which also compares the signed name and tag.
        policy = podman_policy(f"{host}/widget", team.computer("consumer") / "acme.pem")
        (team.computer("consumer") / "policy.json").write_text(policy)
        (team.computer("consumer") / "registries.d").mkdir()
        attachments = {"docker": {host: {"use-sigstore-attachments": True}}}
        (team.computer("consumer") / "registries.d/acme.yaml").write_text(json.dumps(attachments))
        options = "--policy policy.json --registries.d registries.d copy --src-tls-verify=false"
        verifiers.append(f"skopeo {options} docker://{image} dir:copied")
    for verifier in verifiers:
        check(team, "consumer", verifier)
    by_hand = re.findall(r"(?s)```sh\n(quorumseal fetch.*?)```", read_page(IMAGE_GUIDE))[0]
    assert f"Delivered {image}" in check(team, "publisher", by_hand.replace("registry.acme.example", host))

    revoke(team)
    assert [verifier for verifier in verifiers if shell(team, "consumer", verifier).exit == 0] == []
    assert shell(team, "consumer", verifiers[0]).code == "bundle.missing"
    team.publish("--status")
    assert shell(team, "consumer", f"{verifiers[0]} --status status.json").code == "release.revoked"
    assert '"latest" may still name the revoked image' in team.run("alice", "show widget@1.0").text


@pytest.mark.deep("extended")
@pytest.mark.parametrize("host", ["crane"], indirect=True)
def test_an_emergency_image_gets_a_threshold_keys_signature_after_its_ratification(
    team: ProcessOrg, host: str
) -> None:
    require("cosign")
    acme = ThresholdOrg(team.create_organization())
    policy = re.sub(r"(?m)^(# )?veto_window = .*\n", "", team.run("alice", "policy show --toml").out)
    policy = policy.replace("[settings]\n", '[settings]\nveto_window = "0s"\n')
    (team.computer("alice") / "policy.toml").write_text(policy)
    acme.change_policy("policy edit policy.toml")
    start_publisher(team, IMAGE_GUIDE, {"registry.acme.example": host})
    public_key = acme.set_up() / "acme.pem"
    team.allow_registry(host, "alice", "bob", "carol")

    staged = f"{host}/staging/widget:build-417"
    (team.computer("alice") / "layer.tar").write_bytes(tar(entry("data.txt", "fix")))
    check(team, "alice", f"crane append --oci-empty-base -f layer.tar -t {staged}")
    check(team, "alice", f"crane mutate --user 1000 --set-platform linux/amd64 {staged}")
    for name in "alice", "bob":
        team.run(name, f"break-glass widget@1.0 --image {staged} --reason 'Logins fail.' --yes")
    wait_for(team, "Delivered")

    team.publish("--status")
    verifiers = [
        f"quorumseal verify --image {host}/widget:1.0 --trust trust.json",
        f"cosign verify --key {public_key} --insecure-ignore-tlog {host}/widget:1.0",
    ]
    assert [verifier for verifier in verifiers if shell(team, "consumer", verifier).exit == 0] == []

    for name in "alice", "bob", "carol":
        team.run(name, "approve widget@1.0 --yes --accept-warnings changed-settings")
    wait_for(team, "Delivered", number=1)
    for verifier in verifiers:
        check(team, "consumer", verifier)


@pytest.mark.deep("extended")
def test_an_exe_is_signed_after_approval_delivered_and_withdrawn(team: ProcessOrg) -> None:
    require("osslsigncode", "openssl")
    keeper, publisher, downloads = map(team.computer, ("keeper", "publisher", "downloads"))
    shutil.copy(EXAMPLE, keeper)
    subject = "-subj /CN=acme -addext extendedKeyUsage=codeSigning"
    check(
        team, "keeper", f"openssl req -x509 -newkey rsa:2048 -nodes {subject} -keyout code.key -out code.pem"
    )
    (publisher / "signed").mkdir(mode=stat.S_IRWXU)
    sign = f"{PROGRAMS}/quorumseal release-key sign {keeper}/quorumseal-release-key --script {keeper}/sign"
    sign += " --since 2020-01-01T00:00:00Z"
    places = {"/var/lib/quorumseal-signed": f"{publisher}/signed", "/srv/downloads": str(downloads)}
    set_up_release_key(team)
    start_publisher(team, "how-to/platform-signing.md", places | {"ssh -T release@keys.acme.example": sign})

    (team.computer("alice") / "widget.exe").write_bytes(windows_program())
    team.run("alice", "request widget@1.0 widget.exe --yes")
    for name in ("bob", "carol"):
        team.run(name, f"approve widget@1.0 {team.computer('alice')}/widget.exe --yes")
    wait_for(team, "Delivered")

    release = downloads / "widget/1.0"
    verify = f"osslsigncode verify -CAfile {keeper}/code.pem -in"
    check(team, "consumer", f"{verify} {release}/widget.exe")
    assert shell(team, "alice", f"{verify} widget.exe").exit != 0
    team.publish("--status")
    line = f"verify {release} --trust trust.json --status status.json --version 1.0"
    assert team.run("consumer", f"{line} --platform-signed --json").json["platform_signed"] == ["widget.exe"]
    team.run("consumer", line, exit_code=3)

    revoke(team, "is withdrawn")
    assert not release.exists()


@pytest.mark.deep("extended")
@pytest.mark.parametrize("host", ["docker-registry"], indirect=True)
def test_a_garbage_collection_needs_no_repair_in_the_registry(
    team: ProcessOrg, host: str, tmp_path: Path
) -> None:
    def release(version: str, options: str = "") -> None:
        team.run("alice", f"request widget@{version} --image {staged} --yes {options}")
        for name in "bob", "carol":
            team.run(name, f"approve widget@{version} --yes {options}")

    def collect_garbage() -> None:
        check(
            team, "alice", f"docker-registry garbage-collect --delete-untagged {tmp_path}/registry/config.yml"
        )

    def verify(version: str) -> CommandResult:
        return shell(
            team, "consumer", f"quorumseal verify --image {host}/widget:{version} --trust trust.json"
        )

    require("cosign")
    log_in(team, host)
    set_up_release_key(team)
    start_publisher(team, IMAGE_GUIDE, {"registry.acme.example": host})
    team.allow_registry(host, "alice", "bob", "carol")
    staged = f"{host}/staging/widget:build-417"
    (team.computer("alice") / "layer.tar").write_bytes(tar(entry("data.txt", "Unchanged.")))
    check(team, "alice", f"crane append --oci-empty-base -f layer.tar -t {staged}")
    check(team, "alice", f"crane mutate --user 1000 --set-platform linux/amd64 {staged}")
    release("1.0")
    wait_for(team, "Delivered")
    team.publish("--status")

    collect_garbage()
    refused = verify("1.0")
    assert refused.code == "bundle.missing"
    assert "that bundle is gone" in refused.text
    team.run("alice", "publish widget@1.0 --yes")
    wait_for(team, "Delivered", number=1)
    assert verify("1.0").exit == 0

    collect_garbage()
    release("1.1", "--accept-warnings other-version")  # This is the same image again.
    wait_for(team, "Delivered", number=2)
    assert verify("1.1").exit == 0

    collect_garbage()
    revoke(team, earlier_results=3)
    assert verify("1.0").exit != 0
