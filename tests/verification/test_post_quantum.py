# SPDX-License-Identifier: Apache-2.0
"""Tests how the consumer's commands report and require post-quantum proofs, and name the kinds of keys."""

import json
import re
from collections.abc import Callable

import pytest

import quorumseal
from quorumseal.frozen import replace
from quorumseal.kernel.trust_file import read_trust
from quorumseal.kernel.verifier import VerificationInput, verify
from quorumseal.release_key.platform_statement import write_statement
from tests.harness.consumer_dir import BUNDLE, ConsumerDir
from tests.harness.documents import ARTIFACT, PolicyFixture, approval, log, revoked_keys, signer, subject
from tests.harness.example_org import EVERY_ROLE, FIRST, ROOT, ExampleOrg
from tests.harness.keys import key, secret

HYBRID = "alice/hybrid/stick bob/hybrid carol/hybrid dan/hybrid"
ONE_CLASSICAL = "alice/hybrid/stick bob/hybrid carol/hybrid frank"
REFUSED = (3, "release.not_post_quantum")


@pytest.fixture
def hybrid(downloads: ConsumerDir) -> ConsumerDir:
    """Return a directory with a post-quantum release, from an organization in which Frank is classical."""
    labels = [*HYBRID.split(), "frank"]
    roles = ("engineering", "engineering", "security", "release", "release")
    root = replace(ROOT, signers=tuple(signer(label, "root") for label in labels))
    policy = replace(
        FIRST.policy, signers=tuple(map(signer, labels, roles, strict=False)), log=log("alice/hybrid")
    )
    policy = replace(policy, signers=(*policy.signers, signer("rita/hybrid", "managers")))
    downloads.acme = ExampleOrg(PolicyFixture.create_first(root, policy, HYBRID))
    downloads.bundle = downloads.acme.release(HYBRID, by="rita/hybrid")
    downloads.put(BUNDLE, downloads.bundle)
    downloads.trust()
    return downloads


def verify_manifest(downloads: ConsumerDir) -> str:
    downloads.put("list.json", json.dumps({"artifacts": [{"type": "file", "path": ARTIFACT}]}).encode())
    return downloads.verify("--manifest list.json").text


def verify_with_library(downloads: ConsumerDir) -> bool:
    directory = downloads.directory
    return quorumseal.verify(
        directory / ARTIFACT, trust=directory / "trust.json", at=downloads.acme.now
    ).post_quantum


def test_a_post_quantum_proof_is_reported_everywhere(hybrid: ConsumerDir) -> None:
    hybrid.trust(post_quantum_required=True)
    assert "✓ This proof is post-quantum." in hybrid.verify().text
    assert hybrid.verify(f"{ARTIFACT} --json").json["post_quantum"] is True
    assert "post-quantum proof" in verify_manifest(hybrid)
    assert verify_with_library(hybrid)


def test_a_classical_proof_is_mentioned_only_on_request(hybrid: ConsumerDir) -> None:
    hybrid.put(BUNDLE, hybrid.acme.release(ONE_CLASSICAL, by="rita/hybrid"))
    assert "quantum" not in hybrid.verify().text + verify_manifest(hybrid)
    assert hybrid.verify(f"{ARTIFACT} --json").json["post_quantum"] is False
    assert not verify_with_library(hybrid)


@pytest.mark.slow
def test_a_classical_proof_is_refused_once_the_consumer_requires_post_quantum(hybrid: ConsumerDir) -> None:
    hybrid.put(BUNDLE, hybrid.acme.release(ONE_CLASSICAL, by="rita/hybrid"))
    hybrid.put("status.json", hybrid.acme.status())
    assert hybrid.run("trust update --status status.json").exit == 0
    assert hybrid.answer() == (0, None)
    ran = hybrid.run("trust update --status status.json --require-post-quantum")
    assert "accepts only post-quantum proofs" in ran.text
    assert hybrid.run("trust update --status status.json --json").json["post_quantum_required"] is True
    assert hybrid.answer() == REFUSED
    assert "[release.not_post_quantum]" in verify_manifest(hybrid)
    with pytest.raises(quorumseal.QuorumsealError, match="depends on classical keys"):
        verify_with_library(hybrid)


@pytest.mark.parametrize("option", ["", "--require-post-quantum"])
def test_trust_update_never_pins_a_root_that_needed_a_classical_key(hybrid: ConsumerDir, option: str) -> None:
    acme = hybrid.acme
    root = acme.log.governance.root
    acme.change(HYBRID, root=replace(root, signers=root.signers[:4]), root_by=ONE_CLASSICAL)
    hybrid.put("status.json", acme.status())
    hybrid.trust(post_quantum_required=not option)
    before = read_trust((hybrid.directory / "trust.json").read_bytes())
    ran = hybrid.run(f"trust update --status status.json --json {option}")
    assert (ran.exit, ran.json["code"]) == REFUSED
    assert read_trust((hybrid.directory / "trust.json").read_bytes()) == before
    assert not (hybrid.directory / "trust.status.json").exists()


@pytest.mark.slow
def test_requiring_post_quantum_proofs_replaces_a_longer_classical_status(hybrid: ConsumerDir) -> None:
    acme = hybrid.acme
    genuine = acme.status()
    root = acme.log.governance.root
    acme.change(HYBRID, root=replace(root, signers=root.signers[:4]), root_by=ONE_CLASSICAL)
    hybrid.put("trust.status.json", acme.status())
    hybrid.put("offered.json", genuine)
    assert hybrid.run("trust update --status offered.json --json").json["code"] == "policy.too_old"
    assert hybrid.run("trust update --status offered.json --require-post-quantum").exit == 0
    assert (hybrid.directory / "trust.status.json").read_bytes() == genuine
    assert hybrid.answer() == (0, None)


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param(lambda _own, _other: None, id="stripped"),
        pytest.param(lambda _own, other: other, id="swapped"),
        pytest.param(lambda own, _other: own[:-100] + bytes(100), id="altered"),
    ],
)
def test_an_approval_with_a_damaged_second_signature_is_not_accepted_as_classical(
    hybrid: ConsumerDir, damage: Callable[[bytes | None, bytes | None], bytes | None]
) -> None:
    acme = hybrid.acme
    asked = acme.approve(acme.submit_request("rita/hybrid"), "alice/hybrid/stick bob/hybrid")
    own, other = (approval(by, asked, acme.now, EVERY_ROLE, "scan") for by in ("carol/hybrid", "dan/hybrid"))
    damaged = replace(
        own.signatures[0], mldsa44=damage(own.signatures[0].mldsa44, other.signatures[0].mldsa44)
    )
    acme.log.add(asked, replace(own, signatures=(damaged,)), acme.now)
    acme.log.add(asked, other, acme.now)
    acme.log.commit(asked, acme.now)
    acme.log.cosign("alice/hybrid", acme.now)
    hybrid.put(BUNDLE, acme.log.bundle(asked))
    assert hybrid.answer() == (3, "statement.signature")


def test_a_second_signature_of_the_wrong_length_is_named(hybrid: ConsumerDir) -> None:
    hybrid.put(BUNDLE, re.sub(rb'("mldsa44":")[^"]{4}(?=[^"]{999})', rb"\1", hybrid.bundle, count=1))
    assert hybrid.answer() == (3, "format.malformed")
    assert "ML-DSA-44" in hybrid.verify().text


def test_platform_signed_files_never_have_a_post_quantum_proof(hybrid: ConsumerDir) -> None:
    inputs = VerificationInput(files=(), needs_files=False)
    bundle = (hybrid.directory / BUNDLE).read_bytes()
    request = verify(
        bundle, hybrid.acme.trust, inputs, status=None, at=hybrid.acme.now
    ).commit.ceremony.request
    hybrid.put(ARTIFACT, b"signed")
    statement = write_statement(request, [subject(content=b"signed")], secret("release-key"))
    hybrid.put("widget@1.0.signed-copies.json", statement)
    assert hybrid.verify(f"{ARTIFACT} --platform-signed --json").json["post_quantum"] is False
    hybrid.trust(post_quantum_required=True)
    assert hybrid.answer(f"{ARTIFACT} --platform-signed") == REFUSED


@pytest.mark.slow
def test_the_kind_of_key_behind_each_approval_is_named(hybrid: ConsumerDir) -> None:
    acme = hybrid.acme
    hybrid.put(BUNDLE, acme.release(f"{HYBRID} frank", by="rita/hybrid"))
    acme.change(
        HYBRID,
        signers=acme.log.governance.signers_with(without="frank"),
        revoked_keys=revoked_keys("frank"),
        root=replace(acme.log.governance.root, signers=acme.log.governance.root.signers[:4]),
    )
    hybrid.put("status.json", acme.status())
    first, *_, last = hybrid.verify(f"{ARTIFACT} --json").json["approval_keys"]
    assert first == {
        "signer": "alice",
        "key": key("alice/hybrid/stick").id,
        "key_kind": {"type": "security-key", "is_hybrid": True},
        "is_revoked": False,
    }
    assert last["key_kind"] == {"type": "software-key", "is_hybrid": False}
    assert last["is_revoked"] is True
