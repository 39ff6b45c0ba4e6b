# SPDX-License-Identifier: Apache-2.0
"""Converts approvals to the files that cosign, openssl, and ssh-keygen can verify."""

from collections.abc import Iterable

from quorumseal.proofs.signatures.authenticators import STATEMENT_NAMESPACE, write_ssh_signature
from quorumseal.proofs.signatures.dsse import PAYLOAD_TYPE, pre_authentication_encoding
from quorumseal_addons.images.approvals import SignedApproval


def files_for_cosign(approvals: Iterable[SignedApproval]) -> dict[str, bytes]:
    """Return a Sigstore bundle and a public key for each approval, by file name.

    Approvals that were signed with a security key or passkey are omitted, because cosign cannot verify them.
    """
    return {
        f"{approval.signer}.{suffix}": data
        for approval in approvals
        if approval.key.is_plain
        for suffix, data in (("sigstore.json", approval.bundle), ("pub", approval.key.to_pem()))
    }


def detached_signature_files(approval: SignedApproval) -> dict[str, bytes]:
    """Return an approval's signed bytes and detached signature, by file name.

    A signature from a security key or passkey is written in OpenSSH's format, with an allowed signers file,
    because only ssh-keygen can verify such a signature.
    """
    name, key, envelope = approval.signer, approval.key, approval.envelope
    signature = next(signature.sig for signature in envelope.signatures if signature.keyid == key.id)
    files = {f"{name}.signed": pre_authentication_encoding(PAYLOAD_TYPE, envelope.payload)}
    if key.is_plain:
        return files | {f"{name}.sig": signature}
    armored = write_ssh_signature(key.ssh_blob, STATEMENT_NAMESPACE, signature)
    allowed = f'{name} namespaces="{STATEMENT_NAMESPACE}" {key.ssh_line}\n'
    return files | {f"{name}.sig": armored, f"{name}.signers": allowed.encode()}
