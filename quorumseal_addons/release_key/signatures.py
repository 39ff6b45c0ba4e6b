# SPDX-License-Identifier: Apache-2.0
"""What a release key signs of a release, and the files that it makes.  All follows from the request.

One key and a key in shares differ only in who turns ``messages_of`` into the signatures for ``files_of``.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.rules.file_names import check_names
from quorumseal.rules.images import files_in
from quorumseal_addons.release_key.attestations import attest_files, sign_images, summarise
from quorumseal_addons.release_key.openpgp import openpgp_certificate, openpgp_signature
from quorumseal_addons.release_key.openssh import allowed_signer, ssh_signature

_ANY_SIGNATURE: Final = bytes.fromhex("3006020101020101")


class _StandIn(Frozen, kw_only=False, eq=False):
    """In the place of the key, which is elsewhere."""

    public: PublicKey
    answer: Callable[[bytes], bytes]

    def sign(self, message: bytes) -> bytes:
        return self.answer(message)


def messages_of(organisation: str, request: Request, key: PublicKey) -> tuple[bytes, ...]:
    """Return all that a key signs for a release, each once, and always in this order."""
    messages: dict[bytes, bytes] = {}
    stand_in = _StandIn(key, lambda message: messages.setdefault(message, _ANY_SIGNATURE))
    dict(_write(organisation, request, stand_in))
    return tuple(messages)


def files_of(
    organisation: str, request: Request, key: PublicKey, signatures: Mapping[bytes, bytes]
) -> dict[str, bytes]:
    """Return the files by name; raise ``BadSignatureError`` if a message lacks the key's signature."""

    def look_up(message: bytes) -> bytes:
        key.verify(signatures.get(message, b""), message)
        return signatures[message]

    return dict(_write(organisation, request, _StandIn(key, look_up)))


def public_files(organisation: str, key: PrivateKey) -> Iterator[tuple[str, bytes]]:
    """Yield the key as each tool reads it."""
    yield "release-key.pem", key.public.to_pem()
    yield "release-key.ssh", allowed_signer(key.public, organisation)
    yield "release-key.asc", openpgp_certificate(key, f"{organisation} releases")


def _write(organisation: str, request: Request, key: PrivateKey) -> Iterator[tuple[str, bytes]]:
    """The key never signs an artifact's own bytes: those could pass for any of these files (A10)."""
    yield from public_files(organisation, key)
    yield "vsa.intoto.jsonl", summarise(organisation, request, key)
    if images := sign_images(organisation, request, key):
        yield "images.json", canonical_json({"images": images})
    if files := files_in(request.artifacts):
        check_names([subject.name for subject in files])  # no name may add a line, or be an option
        sums = "".join(f"{subject.digest.sha256.hex()}  {subject.name}\n" for subject in files).encode()
        yield "SHA256SUMS", sums
        yield "SHA256SUMS.sig", key.sign(sums)
        yield "SHA256SUMS.ssh.sig", ssh_signature(sums, key)
        yield "SHA256SUMS.asc", openpgp_signature(sums, key, request.signed_at)
        yield "files.sigstore.json", attest_files(organisation, request, files, key)
