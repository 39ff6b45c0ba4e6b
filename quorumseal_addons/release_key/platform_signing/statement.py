# SPDX-License-Identifier: Apache-2.0
"""The release key's word that files are shipped, and made from approved ones.  Format 1 does not know it."""

from collections.abc import Sequence

from quorumseal.errors import UserFacingError
from quorumseal.kernel.documents import (
    MAX_DOCUMENT_BYTES,
    Predicate,
    Subject,
    check_spelling,
    read_payload_about,
    write_payload,
)
from quorumseal.kernel.policy import Action
from quorumseal.kernel.signers import load_key
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerifiedRelease
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.strict_json.document import canonical_json, read_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import Digest
from quorumseal.rules.images import files_in


class DerivationStatement(Predicate, kw_only=True):
    """Its subjects are what is shipped."""

    TYPE = "https://quorumseal.dev/derivation/v1"

    request: Digest
    approved: tuple[Subject, ...]


def write_statement(request: Request, shipped: Sequence[Subject], key: PrivateKey) -> bytes:
    said = DerivationStatement(request=request.digest, approved=files_in(request.artifacts))
    return canonical_json(sign_payload(write_payload(said, shipped), key).to_json())


def open_statement(data: bytes, release: VerifiedRelease) -> tuple[PublicKey, tuple[Subject, ...]]:
    """Return today's release key of the product, and what it says was made of a release."""
    request = release.commit.ceremony.request
    keys = [key.key for key in release.newest_policy.release_keys if request.product in key.products]
    envelope = Envelope.read(FieldReader(read_json(data, max_bytes=MAX_DOCUMENT_BYTES)))
    check_spelling(envelope.to_json(), data)
    key = next((key for key in map(load_key, keys) if key and envelope.is_signed_by(key)), None)
    if key is None:
        reason = f"no release key of {request.product} vouches for the copies"
        next_step = (
            "The key may be newer than the bundle, or replaced. Add --status with the newest status.json."
        )
        raise UserFacingError("copies.signature", reason, next_step)
    subjects = FieldReader(read_json(envelope.payload, max_bytes=MAX_DOCUMENT_BYTES)).objects("subject")
    shipped = tuple(map(Subject.read, subjects))
    said = read_payload_about(envelope.payload, {DerivationStatement: shipped})
    is_about_it = (said.request, said.approved) == (request.digest, files_in(request.artifacts))
    # Or the key alone could drop a file, and the unchanged rest would pass as the quorum's whole release.
    is_whole = {subject.name for subject in said.approved} <= {subject.name for subject in files_in(shipped)}
    if not is_about_it or not is_whole or request.action is not Action.RELEASE:
        reason = "the copies are not of the whole release in the bundle, or that is a break-glass"
        raise UserFacingError("copies.other", reason, "Download all of the release again.")
    return key, shipped
