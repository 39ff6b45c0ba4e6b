# SPDX-License-Identifier: Apache-2.0
"""Tests that ``export policy`` makes other tools require a product's own release key."""

import json
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal_addons.exports.kyverno import write_kyverno_policy
from quorumseal_addons.exports.podman_openshift import write_openshift_policy, write_podman_policy
from quorumseal_addons.exports.requirements import SignatureRequirement, build_requirement
from quorumseal_addons.release_key.signatures import RELEASED_IMAGE
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg
from tests.harness.database_org import refuses
from tests.harness.documents import DAY, names
from tests.harness.in_memory_org import POLICY
from tests.harness.keys import key, secret

IMAGE, ORIGIN = "registry.acme.example/widget", "origin.acme.example/widget"
KEYED = (ReleaseKey(key=key("release"), products=names("widget")),)


def demand(**changes: Any) -> SignatureRequirement:
    return build_requirement("acme", replace(POLICY, **{"release_keys": KEYED, **changes}), "widget")


@pytest.mark.parametrize("products", ["gadget", "widget gadget"])
def test_nothing_is_exported_unless_the_product_has_a_key_of_its_own(products: str) -> None:
    with refuses("export.no_release_key"):
        demand(release_keys=(replace(KEYED[0], products=names(products)),))


def test_a_demo_policy_is_not_exported() -> None:
    with refuses("release.demo"):
        demand(notes={"drill": True})


def test_kyverno_trusts_only_the_release_key_for_this_image_organization_and_product() -> None:
    """``scripts/measure tools`` runs the generated policy in the real Kyverno."""
    text = write_kyverno_policy(demand(), [IMAGE, "acme/widget"])
    assert text.count("BEGIN PUBLIC KEY") == 1
    for part in (
        secret("release").public.to_pem().decode().splitlines()[1],
        f'intoto: {{type: "{RELEASED_IMAGE}"}}',
        "signed.predicate.organisation == 'acme' &&",
        "signed.predicate.product == 'widget' &&",
        "has(it.uri) && image.endsWith('@sha256:' + it.digest.sha256)",
        "registry() == 'index.docker.io'",
    ):
        assert part in text


@pytest.mark.parametrize(
    ("any_tag", "mirror_of", "podman", "openshift"),
    [
        (False, None, None, "MatchRepoDigestOrExact"),
        (True, None, {"type": "exactRepository", "dockerRepository": IMAGE}, f"{{repository: {IMAGE}}}"),
        (
            False,
            ORIGIN,
            {"type": "remapIdentity", "prefix": IMAGE, "signedPrefix": ORIGIN},
            f"Prefix: {ORIGIN}",
        ),
    ],
)
def test_podman_and_openshift_demand_the_release_key_and_the_signed_name(
    any_tag: bool, mirror_of: str | None, podman: object, openshift: str
) -> None:
    found = demand()
    written = json.loads(write_podman_policy(found, [IMAGE], any_tag=any_tag, mirror_of=mirror_of))
    (required,) = written["transports"]["docker"][IMAGE]
    assert (written["default"], required.get("signedIdentity")) == ([{"type": "reject"}], podman)
    text = write_openshift_policy(found, [IMAGE], any_tag=any_tag, mirror_of=mirror_of)
    assert openshift in text
    assert f"keyData: {required['keyData']}\n" in text


@pytest.mark.slow
def test_a_file_is_only_replaced_by_a_whole_policy_that_is_in_force(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with open_agent_factory(tmp_path, release_keys=KEYED) as laptops:
        people = CliOrg(laptops, tmp_path / "work", monkeypatch, capsys)
        people.org.cosign_checkpoint()
        people.run("rita", "fetch --status")
        people.run("rita", f"export policy kyverno widget {IMAGE} --to own.yaml")
        trust = laptops.home("rita").trust_file
        outside = f"--to out.yaml --trust {trust} --status status.json"
        people.run("rita", f"export policy kyverno widget {IMAGE} {outside}")
        for line in (
            f"cosign widget {IMAGE}",
            "kyverno widget",
            f"kyverno widget {IMAGE}:1",
            f"podman none {IMAGE}",
        ):
            people.run("rita", f"export policy {line} {outside}", exit_code=2)
        people.run("rita", f"export policy podman gadget {IMAGE} {outside}", exit_code=3)
        monkeypatch.setattr(
            "quorumseal.kernel.status_file.MAX_CLOCK_SKEW", -DAY
        )  # as if its clock were wrong
        people.run("rita", f"export policy kyverno widget {IMAGE} {outside}", exit_code=7)
        monkeypatch.undo()
        assert (people.directory / "out.yaml").read_text() == (people.directory / "own.yaml").read_text()
