# SPDX-License-Identifier: Apache-2.0
"""Tests for hybrid keys in the kernel, post-quantum proofs (V8), and keys of unknown schemes (U).

The conformance tables already describe these scenarios, with results that were written by hand. Most tests
here run them against the kernel directly, without the command line and with new ML-DSA signatures.
"""

from typing import Final

import pytest

from conformance.generator import hybrid_envelopes, hybrid_witnesses, post_quantum, unknown_schemes, verdicts
from conformance.generator.organization import root_of
from conformance.generator.scene import (
    ACCEPTED,
    BUNDLE,
    CLASSICAL,
    KEPT_STATUS,
    POST_QUANTUM,
    STATUS,
    TRUST,
    Scene,
)
from quorumseal.errors import QuorumsealError, UnsupportedLibraryError
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.root_chain import _check_signed_by
from quorumseal.kernel.status_file import merge_statuses, open_status
from quorumseal.kernel.trust_file import read_trust
from quorumseal.kernel.verifier import VerificationInput, VerifiedRelease, verify
from tests.harness.documents import ARTIFACT, START, log, revoked_keys, sign, signer, subject
from tests.harness.old_cryptography import DEFECTS, without_mldsa
from tests.kernel.results import answer

_TABLES: Final = (
    *(module.CASES for module in (hybrid_envelopes, hybrid_witnesses, post_quantum, unknown_schemes)),
    {heading: scenes for heading, scenes in verdicts.CASES.items() if heading[0] == "V5"},
)
SCENES: Final = {
    description: (scene, CLASSICAL if expected == ACCEPTED else expected)
    for table in _TABLES
    for (_, expected), scenes in table.items()
    for description, scene in scenes.items()
}
ROOT: Final = root_of(
    "alice/hybrid",
    "bob/hybrid",
    "carol",
    "dan/hybrid/phone",
    signer("ci/hybrid", "root", machine=True),
    signer("erin/hybrid", "engineering"),
    "frank/hybrid frank/2",
)


def verify_scene(scene: Scene) -> VerifiedRelease:
    trust = read_trust(scene.files[TRUST])
    statuses = [
        open_status(scene.files[name], trust) for name in (STATUS, KEPT_STATUS) if name in scene.files
    ]
    inputs = VerificationInput(
        files=(ArtifactFile(path=ARTIFACT, sha256=subject().digest.sha256),),
        allow_break_glass="--allow-break-glass" in scene.words,
    )
    status = merge_statuses(statuses) if statuses else None
    return verify(scene.files[BUNDLE], trust, inputs, status=status, at=scene.now)


@pytest.mark.parametrize("description", SCENES)
def test_the_kernel_gives_the_result_that_the_specification_requires(description: str) -> None:
    scene, expected = SCENES[description]
    try:
        result = POST_QUANTUM if verify_scene(scene).is_post_quantum else CLASSICAL
    except QuorumsealError as error:
        result = error.code
    assert result == expected


def test_a_classical_witness_still_determines_when_a_post_quantum_release_was_witnessed() -> None:
    release = verify_scene(SCENES["The hybrid witness comes second and just in time"][0])
    assert release.is_post_quantum
    assert release.witnessed_at == START


def test_an_unknown_witness_is_reported_before_a_revoked_one_because_an_upgrade_might_help() -> None:
    cosigned = unknown_schemes.WITH_WITNESS.commit("alice dan")
    scene = cosigned.change(log=log("carol"), revoked_keys=revoked_keys("alice/witness")).status("carol")
    assert answer(verify_scene, scene) == "format.unknown"


@pytest.mark.parametrize(
    ("labels", "expected"),
    [
        ("alice/hybrid bob/hybrid", True),
        ("alice/hybrid bob/hybrid carol", True),
        ("alice/hybrid", False),
        ("alice/hybrid carol", False),
        ("alice/hybrid carol/hybrid", False),
        ("alice/hybrid bob", False),
        ("alice/hybrid frank/2", False),
        ("alice/hybrid dan/hybrid/phone", False),
        ("alice/hybrid ci/hybrid", False),
        ("alice/hybrid erin/hybrid", False),
        ("alice/hybrid mallory/hybrid", False),
    ],
)
def test_a_hybrid_quorum_needs_both_signatures_of_listed_administrators(labels: str, expected: bool) -> None:
    with_classical_quorum = sign(ROOT, labels if labels.endswith("carol") else f"{labels} carol")
    assert _check_signed_by(ROOT, with_classical_quorum) is expected


@pytest.mark.parametrize("defect", DEFECTS)
@pytest.mark.parametrize(
    "description",
    [
        "Every key is hybrid",
        "A hybrid key signs an approval",
        "A spare signature on the policy is classical",
        "A hybrid log key signs the status twice and checkpoints once",
        "A spare witness's ML-DSA line is invalid",
    ],
)
def test_a_library_without_mldsa_stops_verification_even_if_the_signature_is_spare(
    description: str, defect: str
) -> None:
    with without_mldsa(defect), pytest.raises(UnsupportedLibraryError):
        verify_scene(SCENES[description][0])


@pytest.mark.parametrize("defect", DEFECTS)
def test_a_library_without_mldsa_still_verifies_a_classical_proof(defect: str) -> None:
    with without_mldsa(defect):
        assert not verify_scene(SCENES["Every key is classical"][0]).is_post_quantum
