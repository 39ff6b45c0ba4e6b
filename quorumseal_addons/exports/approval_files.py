# SPDX-License-Identifier: Apache-2.0
"""Each approval as the files that cosign, openssl and ssh-keygen read."""

from collections.abc import Iterable

from quorumseal.proofs.signatures.authenticators import STATEMENT_NAMESPACE, write_ssh_signature
from quorumseal.proofs.signatures.dsse import PAYLOAD_TYPE, pre_authentication_encoding
from quorumseal_addons.images.approvals import SignedApproval


def files_for_cosign(approvals: Iterable[SignedApproval]) -> dict[str, bytes]:
    return {
        f"{approval.signer}.{suffix}": data
        for approval in approvals
        if approval.key.is_plain
        for suffix, data in (("sigstore.json", approval.bundle), ("pub", approval.key.to_pem()))
    }


def bare_files(approval: SignedApproval) -> dict[str, bytes]:
    """Return the signed bytes and their signature.  Only ssh-keygen reads that of an authenticator."""
    name, key, envelope = approval.signer, approval.key, approval.envelope
    signature = next(signature.sig for signature in envelope.signatures if signature.keyid == key.id)
    files = {f"{name}.signed": pre_authentication_encoding(PAYLOAD_TYPE, envelope.payload)}
    if key.is_plain:
        return files | {f"{name}.sig": signature}
    armoured = write_ssh_signature(key.ssh_blob, STATEMENT_NAMESPACE, signature)
    allowed = f'{name} namespaces="{STATEMENT_NAMESPACE}" {key.ssh_line}\n'
    return files | {f"{name}.sig": armoured, f"{name}.signers": allowed.encode()}
