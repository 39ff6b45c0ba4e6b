# SPDX-License-Identifier: Apache-2.0
"""Stock cosign takes an approval of a release for one of the artifact, and no other signed document (D)."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from quorumseal.kernel.statements import Approval
from quorumseal.kernel.status_file import Status
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.sigstore_export import sigstore_bundle
from tests.harness.documents import GOOD, START, approval, rejection, request, sign, subject
from tests.harness.example_org import FIRST, ExampleOrg
from tests.harness.keys import secret

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("cosign"), reason="standard tools, for lack of cosign"),
]

OTHER_KEYS = {
    "alice": "bob",
    "alice/p256": "bob/p256",
    "alice/hybrid": "bob/hybrid",
    "alice/hybrid/p256": "bob/hybrid/p256",
}
"""For a classical and a hybrid key of each plain scheme, another key of the same kind."""
SECOND = b"the second artifact\n"
ARTIFACTS = (subject(), subject("widget.zip", SECOND))
RELEASE = request("rita", FIRST.policy, START, artifacts=ARTIFACTS)

ACCEPTED = "Verified OK"
OTHER_BYTES = "provided artifact digests? do(es)? not match"
OTHER_SIGNATURE = "accepted signatures do not match threshold"


def signed_document(kind: str, by: str) -> Envelope:
    """Return a document that is as much about the artifacts as its kind can be."""
    match kind.split(" of "):
        case ["approval", action]:
            asked = request("rita", FIRST.policy, START, action, artifacts=ARTIFACTS)
            return approval(by, asked, START, "engineering")
        case ["rejection"]:
            return rejection(by, RELEASE, START, "engineering")
        case ["status"]:
            acme = ExampleOrg()
            acme.release(action="revoke", artifacts=ARTIFACTS)
            entry = acme.log.state(acme.outcomes(), acme.now)
            proofs = acme.log.proofs(entry)
            return sign(
                Status(signed_at=acme.now, outcomes=acme.outcomes(), entry=entry, proofs=proofs, recent=()),
                by,
            )
    return sign({"request": RELEASE, "root": FIRST.root, "policy": FIRST.policy}[kind], by)


class Cosign:
    """The program, with one signature as a Sigstore bundle."""

    def __init__(self, directory: Path, envelope: Envelope, by: str) -> None:
        self._directory = directory
        self._by = by
        (directory / "bundle.json").write_bytes(sigstore_bundle(envelope, secret(by).public))

    def assert_result(
        self, expected: str, predicate_type: str | None, content: bytes = GOOD, key: str = ""
    ) -> None:
        """Verify as an attestation of that type, or without one as a plain signature."""
        (self._directory / "artifact").write_bytes(content)
        (self._directory / "key.pub").write_bytes(secret(key or self._by).public.to_pem())
        verb = ["verify-blob-attestation", "--type", predicate_type] if predicate_type else ["verify-blob"]
        words = [*verb, "--insecure-ignore-tlog", "--bundle", "bundle.json", "--key", "key.pub", "artifact"]
        done = subprocess.run(
            ["cosign", *words], cwd=self._directory, capture_output=True, text=True, check=False
        )
        assert re.search(expected, done.stderr), done.stderr
        assert (done.returncode == 0) is (expected == ACCEPTED)


@pytest.mark.parametrize("by", OTHER_KEYS)
@pytest.mark.parametrize("predicate_type", [Approval.TYPE, None])
def test_an_approval_of_a_release_is_accepted_for_its_artifacts_and_its_key_only(
    by: str, predicate_type: str | None, tmp_path: Path
) -> None:
    cosign = Cosign(tmp_path, signed_document("approval of release", by), by)
    cosign.assert_result(ACCEPTED, predicate_type)
    cosign.assert_result(ACCEPTED, predicate_type, SECOND)
    cosign.assert_result(OTHER_BYTES, predicate_type, b"evil\n")
    cosign.assert_result(OTHER_SIGNATURE, predicate_type, key=OTHER_KEYS[by])
    # It looks at the signature first: where it blames the bytes, the signature was good.
    cosign.assert_result(OTHER_SIGNATURE, predicate_type, b"evil\n", key=OTHER_KEYS[by])


@pytest.mark.parametrize("by", OTHER_KEYS)
@pytest.mark.parametrize(
    "kind",
    [
        *("request", "rejection", "root", "policy", "status"),
        *("approval of break-glass", "approval of hold", "approval of revoke"),
    ],
)
def test_cosign_accepts_no_document_other_than_a_release_approval_for_an_artifact(
    kind: str, by: str, tmp_path: Path
) -> None:
    """Its signature is good, so only its subjects stand in the way."""
    envelope = signed_document(kind, by)
    cosign = Cosign(tmp_path, envelope, by)
    for predicate_type in {json.loads(envelope.payload)["predicateType"], Approval.TYPE, None}:
        cosign.assert_result(OTHER_BYTES, predicate_type)
