# SPDX-License-Identifier: Apache-2.0
"""The cosign commands that check one approval of a release, with the files beside its bundle."""

from typing import Final

from quorumseal.artifacts.images.reference import images_of
from quorumseal.proofs.signatures.sigstore import BUNDLE_SUFFIX
from quorumseal.rules.releases.bundle_names import BUNDLE_FILE_SUFFIX
from quorumseal.rules.statements.document import predicate_type
from quorumseal.rules.statements.statements import Choice, Request

APPROVALS: Final = "@approvals"
"""Ends the name of the folder with a release's approvals."""
_LARGE_FILES: Final = ("env", "COSIGN_MAX_ATTACHMENT_SIZE=8GB")
"""Without it, cosign reads no file of more than 128 MB."""


def approval_path(signer: str, bundle: str) -> str:
    """Return the path, without suffix, of an approval's files beside a bundle."""
    return f"{bundle.removesuffix(BUNDLE_FILE_SUFFIX)}{APPROVALS}/{signer}"


def cosign_command(base: str, request: Request) -> list[str]:
    """Return the cosign command that checks an approval of a release's first artifact."""
    key = ["--key", f"{base}.pub", "--insecure-ignore-tlog"]
    for image in images_of(request):
        return ["cosign", "verify", *key, image.pinned]
    said = ["--type", predicate_type(Choice.APPROVAL), "--bundle", f"{base}{BUNDLE_SUFFIX}"]
    return [*_LARGE_FILES, "cosign", "verify-blob-attestation", *key, *said, request.subjects[0].name]
