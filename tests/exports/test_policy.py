# SPDX-License-Identifier: Apache-2.0
"""Tests that ``export policy`` makes other tools require the same quorum, although they only count keys."""

import json
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.quorum import fill_seats
from quorumseal_addons.exports.kyverno import write_kyverno_policy
from quorumseal_addons.exports.podman_openshift import write_openshift_policy, write_podman_policy
from quorumseal_addons.exports.requirements import SignatureRequirement, build_requirement
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg
from tests.harness.database_org import refuses
from tests.harness.documents import DAY, names, need, rule, signer
from tests.harness.in_memory_org import POLICY
from tests.harness.keys import key

IMAGE, ORIGIN = "registry.acme.example/widget", "origin.acme.example/widget"
PLAIN = tuple(signer("bob", "engineering") if member.name == "bob" else member for member in POLICY.signers)
KEYED = (ReleaseKey(key=key("release"), products=names("widget")),)


def demand(blocked: str = "", *, by_release_key: bool = False, **changes: Any) -> SignatureRequirement:
    policy, ids = (
        replace(POLICY, **{"signers": PLAIN, **changes}),
        {key(label).id for label in blocked.split()},
    )
    return build_requirement("acme", policy, "widget", ids, by_release_key=by_release_key)


def test_the_groups_are_filled_exactly_where_the_quorum_is() -> None:
    roles = {"a": "x", "b": "x y", "c": "y", "d": "y z", "e": "x", "f": "z", "g": "w"}
    quorum = need("x", 2), need("z"), need("y"), need("w")
    signers = tuple(signer(name, held) for name, held in roles.items())
    groups = demand(signers=signers, rules=(rule("release", quorum, "x"),)).groups
    assert [group.roles for group in groups][4:] == [
        "x and y together",
        "z and y together",
        "x, z, and y together",
    ]
    for approving in (
        set(combination) for size in range(len(roles) + 1) for combination in combinations(roles, size)
    ):
        is_met = len(fill_seats(quorum, {name: names(roles[name]) for name in approving})) == 5
        assert all(len(approving & set(group.people)) >= group.count for group in groups) == is_met


def test_neither_a_blocked_key_nor_a_machine_that_may_ask_is_counted() -> None:
    found = demand("alice dan", signers=(*PLAIN, signer("robot", "security", machine=True)))
    assert [group.people for group in found.groups] == [("bob",), ("carol", "dan")]
    assert len(found.keys["dan"]) == 1


def test_policies_that_other_tools_would_miscount_are_not_exported() -> None:
    with refuses("export.not_countable", match="passkeys of bob"):
        demand(signers=POLICY.signers)
    with refuses("export.unreachable"):
        demand("alice bob")
    with refuses("export.no_release_key"):
        demand(by_release_key=True, release_keys=(replace(KEYED[0], products=names("gadget")),))
    with refuses("release.demo"):
        demand(notes={"drill": True})


def test_kyverno_counts_people_once_for_this_image_organization_and_product() -> None:
    """``scripts/measure tools`` runs the generated policy in the real Kyverno."""
    text = write_kyverno_policy(demand(), [IMAGE, "acme/widget"])
    for part in (
        "['alice', 'bob', 'carol', 'dan', 'dan/1'].filter(key,",
        ".map(key, key.split('/')[0])",
        "['carol', 'dan'].filter(name, name in names).size() >= 1",
        "signed.predicate.notes.organisation == 'acme' &&",
        "signed.predicate.notes.product == 'widget' &&",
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
    found = demand(by_release_key=True, release_keys=KEYED, signers=POLICY.signers)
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
    with open_agent_factory(tmp_path, signers=PLAIN) as laptops:
        people = CliOrg(laptops, tmp_path / "work", monkeypatch, capsys)
        people.org.cosign_checkpoint()
        people.run("rita", "fetch --status")
        people.run("rita", "export policy cosign widget --to own.sh")
        trust = laptops.home("rita").trust_file
        outside = f"--to out.sh --trust {trust} --status status.json"
        people.run("rita", f"export policy cosign widget {outside}")
        for line in (f"cosign widget {IMAGE}", "kyverno widget", f"kyverno widget {IMAGE}:1", "cosign none"):
            people.run("rita", f"export policy {line} {outside}", exit_code=2)
        people.run("rita", f"export policy podman widget {IMAGE} {outside}", exit_code=3)
        monkeypatch.setattr(
            "quorumseal.kernel.status_file.MAX_CLOCK_SKEW", -DAY
        )  # as if its clock were wrong
        people.run("rita", f"export policy kyverno widget {IMAGE} {outside}", exit_code=7)
        monkeypatch.undo()
        assert (people.directory / "out.sh").read_text() == (people.directory / "own.sh").read_text()
