# SPDX-License-Identifier: Apache-2.0
"""Sigstore bundles (v0.3) with a public key, for cosign, Kyverno and others."""

from typing import Final

from quorumseal.frozen import replace
from quorumseal.proofs.signatures.dsse import Envelope, Signature
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.document import write_json

BUNDLE: Final = "application/vnd.dev.sigstore.bundle.v0.3+json"


def sigstore_bundle(envelope: Envelope, key: PublicKey) -> bytes:
    """Return one key's signature as a bundle without a certificate or an entry of Rekor."""
    (signature,) = (signature for signature in envelope.signatures if signature.keyid == key.id)
    # Sigstore's libraries pass over a signature whose keyid is not OpenSSH's fingerprint.
    renamed = Signature(keyid=key.fingerprint, sig=signature.sig)
    return write_json(
        {
            "mediaType": BUNDLE,
            "verificationMaterial": {"publicKey": {"hint": key.fingerprint}},
            "dsseEnvelope": replace(envelope, signatures=(renamed,)).to_json(),
        }
    )
