# SPDX-License-Identifier: Apache-2.0
"""Exports a signature as a Sigstore bundle (v0.3), for tools such as cosign and Kyverno."""

from typing import Final

from quorumseal.frozen import replace
from quorumseal.proofs.signatures.dsse import Envelope, Signature
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.parser_and_writer import write_json

BUNDLE: Final = "application/vnd.dev.sigstore.bundle.v0.3+json"


def sigstore_bundle(envelope: Envelope, key: PublicKey) -> bytes:
    """Return a Sigstore bundle with one key's signature. It has no certificate and no Rekor entry."""
    (signature,) = (signature for signature in envelope.signatures if signature.keyid == key.id)
    # Sigstore's libraries ignore a signature unless its keyid is the key's OpenSSH fingerprint.
    renamed = Signature(keyid=key.ssh_fingerprint, sig=signature.sig)
    return write_json(
        {
            "mediaType": BUNDLE,
            "verificationMaterial": {"publicKey": {"hint": key.ssh_fingerprint}},
            "dsseEnvelope": replace(envelope, signatures=(renamed,)).to_json(),
        }
    )
