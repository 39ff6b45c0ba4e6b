# SPDX-License-Identifier: Apache-2.0
"""Runs the instructions about SBOMs with the real Syft, the real cosign, and both verifiers."""

import json
import re
import shutil
from base64 import b64decode
from pathlib import Path
from subprocess import PIPE
from zipfile import ZipFile

import pytest

from tests.docs.guide import Guide
from tests.harness.ports import free_address
from tests.harness.process_org import THREE, CommandResult, ProcessOrg
from tests.harness.threshold_org import ThresholdOrg
from tests.harness.waiting import eventually
from tests.release_key.consumer_commands import COSIGN_ATTESTATION, FILE, recipe_with
from tests.signer_agent.publisher.harness import require
from tests.verifier_go.programs import programs

pytestmark = [pytest.mark.slow, pytest.mark.deep("guides")]
PAGE = "how-to/sbom.md"


@pytest.fixture
def team(team: ProcessOrg) -> ProcessOrg:
    for program in ("syft", "cosign", "crane"):
        require(program)
    team.create_organization()
    team.environment |= {
        "SYFT_CHECK_FOR_APP_UPDATE": "false",
        "SYFT_LOG_QUIET": "true",
        "COSIGN_PASSWORD": "",
    }
    team.environment["TERM"] = "dumb"  # Syft would wait for the terminal to report its colors.
    return team


def shell(team: ProcessOrg, computer: str, script: str, exit_code: int | None = 0) -> CommandResult:
    return team.finish(team.spawn_shell(computer, script, stdout=PIPE, stderr=PIPE), exit_code=exit_code)


def build_wheel(team: ProcessOrg, version: str) -> str:
    """Build a wheel on Alice's computer. Version 1.1 bundles another package."""
    metadata = "Metadata-Version: 2.1\nName: {}\nVersion: {}\n"
    name = f"widget-{version}-py3-none-any.whl"
    with ZipFile(team.computer("alice") / name, "w") as wheel:
        wheel.writestr("widget/__init__.py", "")
        wheel.writestr(f"widget-{version}.dist-info/METADATA", metadata.format("widget", version))
        if version == "1.1":
            wheel.writestr("widget/vendor/leftpad-2.0.dist-info/METADATA", metadata.format("leftpad", "2.0"))

    return name


def approve(team: ProcessOrg, version: str) -> None:
    """Have Bob and Carol approve without accepting any warning."""
    for name in ("bob", "carol"):
        team.run(name, f"review widget@{version}")
        team.run(name, f"approve widget@{version} --yes")


def check_alteration_is_refused(team: ProcessOrg, sbom: Path, go_verifier: Path) -> None:
    """Check that both verifiers accept the consumer's SBOM, alter it, and check that both refuse it."""
    options = "--trust trust.json --bundle widget@1.1.quorumseal.json --status status.json --version 1.1"
    commands = [f"{program} {options} {sbom.name}" for program in ("quorumseal verify", go_verifier)]
    for command in commands:
        shell(team, "consumer", command)

    sbom.write_text(sbom.read_text().replace("leftpad", "harmless"))
    for command in commands:
        shell(team, "consumer", command, exit_code=3)


def test_the_sbom_of_a_wheel_is_reviewed_and_signed_by_a_threshold_key(
    team: ProcessOrg, tmp_path_factory: pytest.TempPathFactory
) -> None:
    org = ThresholdOrg(team)
    shutil.copytree(org.set_up(), team.computer("consumer") / "keys/widget")

    for version in ("1.0", "1.1"):
        guide = Guide(PAGE, team)
        guide.values["1.1"] = version
        build_wheel(team, version)
        for command in ("python3", "SYFT_FILE", "quorumseal request"):
            guide.run("alice", command)
        if version == "1.1":
            guide.run("bob", "quorumseal review")
        approve(team, version)

    team.copy_to("consumer", org.signatures("1.1") / "files.sigstore.json")
    team.copy_trust("consumer", by="alice")
    sbom = team.copy_to("consumer", team.computer("alice") / "widget-1.1.cdx.json")
    assert str(team.computer("alice")) not in sbom.read_text()

    guide = Guide(PAGE, team)
    guide.run("consumer", "quorumseal verify")
    cosign = recipe_with(COSIGN_ATTESTATION).replace(FILE, sbom.name)
    shell(team, "consumer", cosign)
    guide.check_all_ran("quorumseal request", "quorumseal review")  # These ran in the loop.

    check_alteration_is_refused(team, sbom, programs(tmp_path_factory).verifier)
    shell(team, "consumer", cosign, exit_code=1)


def test_the_sbom_of_an_image_is_reviewed_and_attested_with_cosign(
    team: ProcessOrg, tmp_path_factory: pytest.TempPathFactory
) -> None:
    registry = free_address().replace("127.0.0.1", "localhost")
    team.spawn_shell("registry", f"exec crane registry serve --address {registry} >log 2>&1")
    eventually(lambda: shell(team, "alice", f"crane catalog {registry}", exit_code=None).exit == 0)
    team.allow_registry(registry, *THREE)

    for version in ("1.0", "1.1"):
        image = f"{registry}/widget:{version}"
        build = f"""python3 -m zipfile --extract {build_wheel(team, version)} unpacked-{version}
            tar -cf layer.tar unpacked-{version}
            crane append --oci-empty-base -f layer.tar -t {image} >/dev/null
            crane mutate --set-platform linux/amd64 {image}"""
        team.environment["IMAGE"] = shell(team, "alice", build).out.strip()

        guide = Guide(PAGE, team)
        guide.values["registry.acme.example/staging/widget:1.1"] = image
        guide.values["widget-1.1"] = f"widget-{version}"
        guide.run("alice", "syft registry", add="--platform linux/amd64")
        team.run("alice", f"request widget@{version} --image {image} --sbom widget-{version}.spdx.json --yes")
        approve(team, version)

    shown = team.run("bob", "review widget@1.1").text
    assert "» 1 added component, according to alice's SBOM │ pypi/leftpad 2.0" in shown
    assert re.search(r"\d+ changed, [1-9]\d* added", shown), "The review also compares the image's files."

    mismatched = f"request widget@1.2 --image {registry}/widget:1.0 --sbom widget-1.1.spdx.json --yes"
    assert "sbom-other-artifact" in team.run("alice", mismatched, exit_code=3).text

    # The recipe runs with a key file and no transparency log, in place of Vault and Rekor.
    team.publish("widget@1.1")
    team.copy_trust("consumer", by="alice")
    sbom = team.copy_to("consumer", team.computer("alice") / "widget-1.1.spdx.json")
    shell(team, "consumer", "cosign generate-key-pair")
    for settings in ("signing-config", "trusted-root"):
        shell(team, "consumer", f"cosign {settings} create --out {settings}.json")

    shell(team, "consumer", "mkdir -p ~/keys/acme && cp trust.json ~/keys/acme")
    recipe = Guide("how-to/platform-signing.md#Attest an SBOM with cosign", team)
    attest = recipe.block("sh").replace("hashivault://cosign", "cosign.key")
    shell(team, "consumer", attest)
    envelope = shell(team, "consumer", f"{recipe.block('sh', 1).strip()} --insecure-ignore-tlog").json
    assert json.loads(b64decode(envelope["payload"]))["predicate"] == json.loads(sbom.read_text())

    check_alteration_is_refused(team, sbom, programs(tmp_path_factory).verifier)
    shell(team, "consumer", attest, exit_code=3)
