# SPDX-License-Identifier: Apache-2.0
"""Derives from a release request the messages that a release key signs, and the files that are published.

Signing has three steps. ``messages_of`` lists the messages, a signing host or a threshold key signs them, and
``files_of`` assembles the files from the signatures. The messages depend only on the organization, the
request, and the public key, so each party computes them itself instead of trusting another party's list.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from quorumseal.frozen import Frozen
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.rules.file_names import check_names
from quorumseal.rules.images import files_in
from quorumseal_addons.release_key.attestations import attest_files, sign_images, verification_summary
from quorumseal_addons.release_key.openpgp import openpgp_certificate, openpgp_signature
from quorumseal_addons.release_key.openssh import allowed_signer, ssh_signature

_PLACEHOLDER_SIGNATURE: Final = bytes.fromhex("3006020101020101")


class _DelegatingKey(Frozen, kw_only=False, eq=False):
    """A substitute for a private key that is held elsewhere. It delegates signing to a callback."""

    public: PublicKey
    callback: Callable[[bytes], bytes]

    def sign(self, message: bytes) -> bytes:
        return self.callback(message)


def messages_of(organisation: str, request: Request, key: PublicKey) -> tuple[bytes, ...]:
    """Return the distinct messages that a key signs for a release, in a deterministic order."""
    messages: dict[bytes, bytes] = {}
    recorder = _DelegatingKey(key, lambda message: messages.setdefault(message, _PLACEHOLDER_SIGNATURE))
    dict(_write(organisation, request, recorder))
    return tuple(messages)


def files_of(
    organisation: str, request: Request, key: PublicKey, signatures: Mapping[bytes, bytes]
) -> dict[str, bytes]:
    """Return the files to publish for a release, by name, given a mapping from messages to signatures.

    Raises:
        BadSignatureError: The signature of a message is missing or was not made by ``key``.
    """

    def look_up(message: bytes) -> bytes:
        key.verify(signatures.get(message, b""), message)
        return signatures[message]

    return dict(_write(organisation, request, _DelegatingKey(key, look_up)))


def public_files(organisation: str, key: PrivateKey) -> Iterator[tuple[str, bytes]]:
    """Yield the file name and content of the public key in the PEM, OpenSSH, and OpenPGP formats."""
    yield "release-key.pem", key.public.to_pem()
    yield "release-key.ssh", allowed_signer(key.public, organisation)
    yield "release-key.asc", openpgp_certificate(key, f"{organisation} releases")


def _write(organisation: str, request: Request, key: PrivateKey) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of each published file, signing with ``key``.

    The key never signs the content of an artifact directly. Otherwise, an attacker could submit an artifact
    that looks like one of these files, such as SHA256SUMS, and obtain a valid signature for it (A10).
    """
    yield from public_files(organisation, key)
    yield "vsa.intoto.jsonl", verification_summary(organisation, request, key)
    if images := sign_images(organisation, request, key):
        yield "images.json", canonical_json({"images": images})
    if files := files_in(request.artifacts):
        # A file name must not be able to inject a line into SHA256SUMS, or be read as a command-line option.
        check_names([subject.name for subject in files])
        sums = "".join(f"{subject.digest.sha256.hex()}  {subject.name}\n" for subject in files).encode()
        yield "SHA256SUMS", sums
        yield "SHA256SUMS.sig", key.sign(sums)
        yield "SHA256SUMS.ssh.sig", ssh_signature(sums, key)
        yield "SHA256SUMS.asc", openpgp_signature(sums, key, request.signed_at)
        yield "files.sigstore.json", attest_files(organisation, request, files, key)
