# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal verify --image --save-sbom``, which saves the SBOMs of a verified image's release.

Anyone with push access can attach an SBOM to an image, so the list of attachments is never consulted. Each
SBOM is downloaded by the digest that the quorum approved, and is checked against that digest.
"""

import os

from quorumseal.kernel.documents import Subject
from quorumseal.oci.errors import ImageError
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import Repository
from quorumseal.statements.image_file_split import digest_text
from quorumseal.statements.sbom_files import MAX_SBOM_BYTES, sboms_in
from quorumseal.system.files import check_usable_names, on_os_error, replace_file
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote
from quorumseal.verification.hashed_files import explaining_bundle
from quorumseal.verification.result import VerificationResult, VerifyOptions


def save_sboms(
    address: str, verified: VerificationResult, directory: str, options: VerifyOptions
) -> list[str]:
    """Save the release's SBOMs under their approved names once all are checked, and return their paths."""
    sboms = sboms_in(verified.request.artifacts)
    if not sboms:
        reason = f"{verified.product} {verified.version} was approved without an SBOM"
        raise ImageError("image.no_sbom", reason, "To verify only the image, remove --save-sbom.")
    check_usable_names([sbom.name for sbom in sboms])

    context = verified.trust_context
    digests = {sbom.digest.sha256 for sbom in sboms}
    with explaining_bundle(verified.bundle, options.inputs_for((), needs_files=False), context, options.at):
        context.check_not_revoked(verified.request, digests, options.at)

    repository = Repository(read_reference(address), allowlist=None)
    contents = {}
    for sbom in sboms:
        # The format forbids names that leave a directory.
        contents[os.path.join(directory, sbom.name)] = fetch_sbom(repository, sbom)

    for path, content in contents.items():
        with on_os_error(f"{shell_quote(path)} cannot be written", "Specify another directory."):
            os.makedirs(os.path.dirname(os.path.abspath(path)), exist_ok=True)
        replace_file(path, content)
    return list(contents)


def fetch_sbom(repository: Repository, sbom: Subject) -> bytes:
    """Download an approved SBOM from an image's repository, and check it against the approved digest."""
    try:
        return repository.fetch_blob(digest_text(sbom), MAX_SBOM_BYTES)
    except ImageError as error:
        if error.code != "image.unknown":
            raise
        reason = f"{repository} does not have the approved SBOM {quote_untrusted_name(sbom.name)}"
        next_step = 'Get the file from the vendor, and check it with "quorumseal verify".'
        raise ImageError("image.no_sbom", reason, next_step) from None
