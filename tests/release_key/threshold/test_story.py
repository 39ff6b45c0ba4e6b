# SPDX-License-Identifier: Apache-2.0
"""Follows a threshold key with real processes. Three servers are its holders, and no person's agent runs."""

import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.oci import referrers
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import Repository
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from signer_agent.release_key.create_command import COMPARE_FILES
from tests.harness.ports import free_address
from tests.harness.process_org import THREE, ProcessOrg, demo_policy, open_process_org
from tests.harness.threshold_org import HOLDERS, PASSPHRASE, ThresholdOrg
from tests.harness.waiting import eventually
from tests.release_key.consumer_commands import COSIGN_ATTESTATION, FILE, accepts, line_of, pin, recipe_with
from tests.signer_agent.inspection.archives import entry, tar, widget_archive
from tests.signer_agent.publisher.harness import check, serving, shell

pytestmark = pytest.mark.slow

GUIDES = Path(__file__).resolve().parents[3] / "docs/how-to"


@pytest.fixture
def registry(tmp_path: Path) -> Iterator[str]:
    """Serve a real container registry, and yield its address."""
    for program in "cosign", "crane", "gpg", "gpgv", "openssl", "ssh-keygen":
        if shutil.which(program) is None:
            pytest.skip(f"a threshold key's signatures, for lack of {program}")
    address = free_address()
    with serving(address, tmp_path, "crane", "registry", "serve", "--address", address):
        yield address.replace("127.0.0.1", "localhost")


def push_image(team: ProcessOrg, image: str) -> str:
    """Push an image whose content depends on its name, and return its digest."""
    (team.computer("alice") / "layer.tar").write_bytes(tar(entry("data.txt", image)))
    check(team, "alice", f"crane append --oci-empty-base -f layer.tar -t {image}")
    check(team, "alice", f"crane mutate --user 1000 --set-platform linux/amd64 {image}")
    return check(team, "alice", f"crane digest {image}")


def test_standard_tools_accept_a_threshold_signature_and_refuse_other_files_images_and_keys(
    team: ProcessOrg, registry: str
) -> None:
    acme = ThresholdOrg(team.create_organization(options="--publish-to web"))
    team.allow_registry(registry, "alice", "bob", "carol")
    repository = f"{registry}/widget"
    consumer = team.computer("consumer")
    file = team.computer("alice") / FILE
    target = f'[targets.image]\nproduct = "widget"\nstaging = "{repository}"\nlocation = "oci:{repository}"\n'
    (team.computer("alice") / "policy.toml").write_text(team.run("alice", "policy show --toml").out + target)
    acme.change_policy("policy edit policy.toml")
    public_keys = acme.set_up()

    file.write_bytes(widget_archive("widget 1.0\n"))
    digest = push_image(team, f"{repository}:build-417")
    team.run("alice", f"request widget@1.0 {file} --image {repository}:build-417 --yes")
    for name in "bob", "carol":
        team.run(name, "approve widget@1.0 --yes")
    # From here on, Quorumseal never runs on any person's computer.
    eventually(acme.published("widget@1.0.signatures").exists)
    shutil.copytree(acme.published("widget@1.0.signatures"), consumer, dirs_exist_ok=True)
    team.copy_to("consumer", file)
    by_hand = re.findall(r"(?s)```sh\n(quorumseal fetch.*?)```", (GUIDES / "publish-targets.md").read_text())
    check(team, "eng-1", by_hand[0].replace("registry.acme.example", registry))

    for_checksums = [line_of(tool) for tool in ("openssl pkeyutl", "gpgv", "ssh-keygen")]
    for_file = [
        recipe_with(COSIGN_ATTESTATION),
        *(f"{line} && FILE={FILE} && {COMPARE_FILES}" for line in for_checksums),
    ]
    for_image = f"cosign verify --key keys/widget/acme.pem --insecure-ignore-tlog {repository}"

    def accepted(lines: list[str]) -> list[str]:
        return [line for line in lines if accepts(line, consumer)]

    pin("mallory/release", consumer)
    assert accepted([*for_file, f"{for_image}:1.0"]) == []
    shutil.copytree(public_keys, consumer / "keys/widget", dirs_exist_ok=True)
    assert accepted([*for_file, f"{for_image}:1.0"]) == [*for_file, f"{for_image}:1.0"]

    (consumer / FILE).write_text("evil\n")
    assert accepted(for_file) == []
    check(team, "consumer", f"sha256sum {FILE} >SHA256SUMS")
    assert accepted(for_file) == []

    # An attacker who can write to the registry moves the tag, and copies both kinds of signature.
    other = push_image(team, f"{repository}:evil")
    signed, forged = (f"{repository}:{image.replace(':', '-')}.sig" for image in (digest, other))
    check(team, "consumer", f"crane tag {repository}:evil 1.0; crane copy {signed} {forged}")
    writable = Repository(read_reference(f"{repository}:evil"), allowlist=None, push=True)
    [signature] = referrers.fetch_attachments(writable, digest, BUNDLE)
    referrers.push_attachment(writable, other, BUNDLE, signature)
    assert shell(team, "consumer", f"{for_image}:1.0").exit != 0
    check(team, "consumer", f"{for_image}@{digest}")


@pytest.mark.deep("recovery")
def test_the_public_key_stays_the_same_through_staff_changes_outages_an_emergency_and_a_new_log(
    team: ProcessOrg,
) -> None:
    acme = ThresholdOrg(team.create_organization(options="--publish-to web"))
    public_files = {file.name: file.read_bytes() for file in acme.set_up().iterdir()}
    key = public_files["acme.pem"]

    def is_signed(release: str) -> bool:
        return acme.published(f"{release}.signatures").exists()

    def check_only_the_bundle_is_published(release: str, notice: str) -> None:
        eventually(acme.published(f"{release}.quorumseal.json").exists)
        acme.wait_for_notice(release, notice)
        assert not is_signed(release)

    # Only the release that needs a new approver waits, and it waits for every operator. No agent restarts.
    acme.enroll("dave", "team add dave release")
    acme.release("widget@1.0", "bob dave")
    acme.release("widget@1.1", "bob carol")
    acme.check_signed("widget@1.1", key)
    for name, awaited in ("eng-1", "holders eng-1"), ("rel-1", "holders rel-1"), ("sec-1", "holder sec-1"):
        check_only_the_bundle_is_published("widget@1.0", f"{awaited} (approvals not accepted)")
        assert "dave approves for release" in acme.accept(name).text
    acme.check_signed("widget@1.0", key)

    # A departure needs no acceptance.
    acme.change_policy("team remove carol --successor dave")
    acme.release("widget@1.2", "bob dave")
    acme.check_signed("widget@1.2", key)

    # A holder that is down delays only the signatures.
    acme.stop("rel-1")
    acme.release("widget@1.3", "bob dave")
    check_only_the_bundle_is_published("widget@1.3", "rel-1 (not running)")
    acme.start("rel-1")
    acme.check_signed("widget@1.3", key)

    # A holder's disk dies, and a new computer takes its name.
    acme.stop("sec-1")
    for name in "widget.share", "passphrase":
        team.copy_to("safe", team.computer("sec-1") / name)
    shutil.rmtree(team.computer("sec-1"))
    acme.enroll("sec-1", "team reset sec-1")
    acme.start("sec-1")
    shutil.copytree(team.computer("safe"), team.computer("sec-1"), dirs_exist_ok=True)
    team.run("sec-1", f"release-key share --restore widget.share {PASSPHRASE}")
    acme.release("widget@1.4", "bob dave")
    check_only_the_bundle_is_published("widget@1.4", "sec-1 (key not accepted yet)")
    acme.accept("sec-1")
    acme.check_signed("widget@1.4", key)

    # A break-glass release is signed only once it is ratified. Meanwhile, a later release is signed.
    policy = re.sub(r"(?m)^(# )?veto_window = .*\n", "", team.run("alice", "policy show --toml").out)
    policy = policy.replace("[settings]\n", '[settings]\nveto_window = "0s"\n')
    (team.computer("alice") / "policy.toml").write_text(policy)
    acme.change_policy("policy edit policy.toml")
    file = team.build("1.5")
    for name in "alice", "bob":
        team.run(name, f"break-glass widget@1.5 {file} --reason 'Logins fail.' --yes")
    eventually(acme.published("widget@1.5@break-glass.quorumseal.json").exists)
    acme.release("widget@1.6", "bob dave")
    acme.check_signed("widget@1.6", key)
    assert not is_signed("widget@1.5")
    for name in "alice", "bob", "dave":
        team.run(name, "approve widget@1.5 --yes")
    acme.check_signed("widget@1.5", key)

    # A revocation withdraws the signatures without any holder's help.
    acme.stop("eng-1")
    revoke = "revoke widget@1.6 --reason Backdoor. --yes"
    team.run("alice", revoke)
    unconfirmed = team.run("bob", revoke, exit_code=5)
    assert "eng-1 has not received the revocation" in unconfirmed.text
    eventually(lambda: not is_signed("widget@1.6"))
    acme.start("eng-1")

    # A second product gets its own key, with fewer holders.
    acme.change_policy(f"policy edit {acme.team.write_policy_with_product('alice', 'gadget')}")
    acme.create_key([acme.share(name, "gadget") for name in HOLDERS[:2]], "gadget")
    for name in HOLDERS[:2]:
        acme.accept(name, "--product gadget")
    gadget_key = (acme.public_keys("gadget") / "acme.pem").read_bytes()
    assert gadget_key != key

    # A new log needs nothing from the holders.
    acme.change_policy("policy edit --new-log")
    # The baseline is 1.5, which was ratified after the release of 1.6.
    acme.release("widget@2.0", "bob dave", options="--accept-warnings unclear-order --reason Compared.")
    acme.check_signed("widget@2.0", key)
    acme.release("gadget@1.0", "bob dave")
    acme.check_signed("gadget@1.0", gadget_key)

    for version in "1.0", "1.1", "1.2", "1.3", "1.4", "1.5":
        acme.check_signed(f"widget@{version}", key)
    assert not is_signed("widget@1.6")
    for name in HOLDERS:
        written = acme.accept(name, "--json").json["public_files"]["widget"]
        assert {Path(file).name: Path(file).read_bytes() for file in written} == public_files


@pytest.mark.deep("recovery")
def test_a_share_from_a_demo_signs_the_demo_but_no_release_of_a_real_organization_with_the_same_name(
    team: ProcessOrg, tmp_path: Path
) -> None:
    (tmp_path / "demo").mkdir()
    with open_process_org(tmp_path / "demo") as players:
        demo = ThresholdOrg(
            players.create_organization(options="--publish-to web", policy=demo_policy(THREE)), HOLDERS[:2]
        )
        key = (demo.set_up() / "acme.pem").read_bytes()
        demo.release("widget@1.0")
        demo.check_signed("widget@1.0", key)

    acme = ThresholdOrg(team.create_organization(options="--publish-to web"), HOLDERS[:2])
    lines = []
    for name in acme.holders:
        acme.add_holder(name)
        acme.start(name)
        restore = f"release-key share --restore {tmp_path}/demo/{name}/widget.share {PASSPHRASE} --json"
        lines.append(team.run(name, restore).json["share"])
    acme.create_key(lines)
    for name in acme.holders:
        assert "Sign the demo releases of widget" in acme.accept(name).text
    acme.release("widget@1.0")
    acme.wait_for_notice("widget@1.0", "eng-1 (refused) and sec-1 (refused)")
    assert "signs only demo releases" in " ".join(acme.output_of("eng-1").read_text().split())
    assert not acme.published("widget@1.0.signatures").exists()
