# SPDX-License-Identifier: Apache-2.0
"""Tests for the content of a Sigstore bundle. ``tests/test_cosign.py`` checks such bundles with cosign."""

import json

import pytest

from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.proofs.signatures.sigstore_export import sigstore_bundle
from tests.harness.keys import secret


@pytest.mark.parametrize("label", ["alice", "alice/p256"])
def test_a_sigstore_bundle_has_one_signature_with_its_key_fingerprint_and_no_rekor_entry(label: str) -> None:
    key = secret(label).public
    alone = sign_payload(b"{}", secret(label))
    bundle = sigstore_bundle(join_envelopes([alone, sign_payload(b"{}", secret("bob"))]), key)
    signature = {**alone.signatures[0].to_json(), "keyid": key.fingerprint}
    assert json.loads(bundle) == {
        "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
        "verificationMaterial": {"publicKey": {"hint": key.fingerprint}},
        "dsseEnvelope": {**alone.to_json(), "signatures": [signature]},
    }
