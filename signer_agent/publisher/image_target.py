# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal-target image``, with which a publisher delivers or withdraws a container image.

A delivery copies the approved image from the target's staging repository, attaches the release key's
signatures, the bundle, and the release's SBOMs, and sets the tags last. Every step is idempotent.

CI can write to the staging repository, so an attacker controls its tags, attachments, and other images. This
module reads from there only by digest, starting with the approved digest, and checks each manifest and blob
against its digest. To keep a requester from directing the publisher's credentials, both repositories come
from the policy, the operator's command must name the same destination, and the tag comes from the version.

Only the raw signatures come from the coordinator. Everything else is rebuilt from the verified request, and
checked against the key in the newest policy. A withdrawal takes the digests from the publisher's own log.
"""

import os
import sys
from argparse import ArgumentParser
from collections.abc import Callable
from datetime import UTC, datetime
from mmap import mmap
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Subject
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status_file import VerifiedStatus, open_status
from quorumseal.kernel.trust_file import read_trust
from quorumseal.kernel.verifier import VerificationInput, VerifiedRelease, verify
from quorumseal.messages.errors import explain_to_member
from quorumseal.oci import referrers
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.oci.errors import ImageError
from quorumseal.oci.image import inspect_image
from quorumseal.oci.manifests import INDEXES, objects_in, read_descriptor
from quorumseal.oci.reference import read_reference
from quorumseal.oci.registry import Allowlist, FetchedManifest, Repository
from quorumseal.oci.withdrawal import remove_marked
from quorumseal.proofs.signatures.sigstore_export import BUNDLE
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import read_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.signatures import IMAGE_SIGNATURES, RAW_SIGNATURES, open_release_key_file
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.statements.image_file_split import IMAGE_SCHEME, RequestedImage, digest_text
from quorumseal.statements.policy_settings import published_images, require_settings
from quorumseal.statements.sbom_files import MAX_SBOM_BYTES, sbom_media_type, sboms_in
from quorumseal.system.files import read_bytes
from quorumseal.terminal.error_screen import draw_error
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from quorumseal.verification.bundle_discovery import SUFFIX
from quorumseal.verification.image_sboms import fetch_sbom
from quorumseal.verification.images import BUNDLE_TYPE

MAX_DELIVERY_SECONDS: Final = 1500.0
"""The time budget for registry requests, which ends before the publisher would kill the command."""
REFUSED: Final = 65
"""The exit code that tells the publisher that nothing changed, and that a retry cannot help."""
_SIMPLE: Final = "application/vnd.dev.cosign.simplesigning.v1+json"
_SIGNATURE: Final = "dev.cosignproject.cosign/signature"
_CONTENT: Final = {"dev.sigstore.bundle.content": "dsse-envelope"}
type Connect = Callable[[str, bool], Repository]
"""Returns a client for the repository with this address. The flag says whether the client may write."""


def deliver(connect: Connect, address: str, *, is_latest: bool) -> None:
    """Copy the release's image to the repository ``address``, attach its proofs, and tag it.

    A break-glass release gets no signatures, because other tools treat a signature as permanent.
    """
    bundle = _read("QUORUMSEAL_BUNDLE")
    trust = read_trust(_read("QUORUMSEAL_TRUST"))
    inputs = VerificationInput(files=(), needs_files=False, allow_break_glass=True)
    status = open_status(_read("QUORUMSEAL_STATUS"), trust)
    release = verify(bundle, trust, inputs, status=status, at=datetime.now(UTC))

    ceremony = release.commit.ceremony
    image, staging = _select_image(ceremony, address)
    is_permanent = ceremony.until is None
    signed = _open_signatures(release, trust.organization, image) if is_permanent else []

    record = _record(address, ceremony.request.product, ceremony.request.version)
    repository = connect(address, True)
    _check_tag(repository, image, ceremony.request, status)
    sboms = {sbom.name: _load_sbom(sbom, repository) for sbom in sboms_in(ceremony.request.artifacts)}
    manifest = _copy_image(image, connect(staging, False), repository)

    marker = _marker(ceremony.request.product, ceremony.request.version)
    tags = [read_reference(image.address).tag]
    if is_latest:
        tags.append("latest")

    public = f"{image.pinned}, and may be signed"
    try:
        if repository.referrers(image.digest, BUNDLE_TYPE) is not None:
            record.expect_referrers_api()
        for signatures in signed:
            _attach_signatures(repository, image, signatures, marker, record)
        for digest in map(digest_text, image.subjects):  # A user may know only one platform's digest.
            referrers.push_attachment(
                repository, digest, BUNDLE_TYPE, bundle, annotations=marker, record=record
            )
        for name, sbom in sboms.items():
            referrers.push_attachment(
                repository, image.digest, sbom_media_type(name), sbom, annotations=marker, record=record
            )

        for tag in tags:
            _set_tag(repository, tag, manifest)
            public = f"{repository}:{tag}, with all of its proofs"
            sys.stdout.write(f"Delivered {repository}:{tag}@{image.digest}.\n")
    except UserFacingError as error:
        error.warnings += (f"The image is already public as {public}.",)
        raise


def withdraw(connect: Connect, address: str, *, moves_latest: bool) -> None:
    """Remove the release's attachments, and move ``latest`` away from it. The image and its version tag stay.

    The digests come from the publisher's own copy of the log, so the coordinator cannot hold up a withdrawal.
    Every step is attempted before the first error is raised, so that as little as possible stays signed.
    """
    repository = connect(address, True)
    product = _variable("QUORUMSEAL_PRODUCT")
    version = _variable("QUORUMSEAL_VERSION")
    marker = _marker(product, version)
    record = _record(address, product, version)

    digests = _variable("QUORUMSEAL_IMAGES").split()
    failures = []
    for digest in digests:
        try:
            remove_marked(repository, digest, marker, record)
        except UserFacingError as failure:
            failures.append(failure)

    if not failures:
        sys.stdout.write(f"Removed what this publisher had attached for the release in {repository}.\n")

    # This comes last, so that a registry that hangs on the tag cannot keep the image signed.
    if moves_latest:
        try:
            _move_latest(repository, revoked=digests)
        except UserFacingError as failure:
            failure.lead = f"The tag {repository}:latest was not moved"
            failure.next_step = "Move or delete that tag with the registry's own tools."
            failures.append(failure)

    if failures:
        raise failures[0]


def _move_latest(repository: Repository, *, revoked: list[str]) -> None:
    """Move ``latest`` from a revoked image to the fallback, if any. Not every registry can delete a tag."""
    fallback = os.getenv("QUORUMSEAL_FALLBACK_IMAGE")
    if fallback and _may_be_latest(repository, revoked):
        _set_tag(repository, "latest", repository.fetch_manifest(fallback))
        sys.stdout.write(f"Moved {repository}:latest back to {fallback}.\n")


def _may_be_latest(repository: Repository, digests: list[str]) -> bool:
    try:
        latest = repository.find_manifest("latest")
    except ImageError as error:
        if error.code == "image.blocked":
            return True  # Harbor hides which image a tag names once that image has lost its signatures.
        raise
    return latest is not None and latest.digest in digests


def _check_location(address: str) -> None:
    """Refuse a repository that is not the target's location, because the receipt is about that location.

    A publisher always sets the variable. An operator who attaches new proofs by hand signs no receipt.
    """
    location = os.getenv("QUORUMSEAL_LOCATION")
    if location is not None and location != f"oci:{address}":
        reason = (
            f"The command names oci:{address}, but the target's location in the policy is "
            f"{location or 'missing'}"
        )
        raise ImageError("image.no_target", reason, "Correct the target's commands in agent.toml.")


def _marker(product: str, version: str) -> dict[str, str]:
    """Return the annotation of a release's attachments, which a withdrawal uses to spare all others."""
    return {"dev.quorumseal.release": f"{product}@{version}"}


def _record(address: str, product: str, version: str) -> AttachmentRecord:
    path = Path(_variable("QUORUMSEAL_ATTACHMENTS"))
    return AttachmentRecord(path, f"oci:{address}", f"{product}@{version}")


def _variable(name: str) -> str:
    if not os.getenv(name):
        raise UserFacingError("usage.arguments", f"{name} is not set", "Have a publisher run this command.")
    return os.environ[name]


def _read(variable: str) -> bytes:
    return read_bytes(_variable(variable), MAX_DOCUMENT_BYTES)


def _load_sbom(sbom: Subject, destination: Repository) -> bytes:
    """Return an approved SBOM. An operator who attaches new proofs by hand needs no local copy of it."""
    directory = os.getenv("QUORUMSEAL_FILES")
    if not directory:
        return fetch_sbom(destination, sbom)

    content = read_bytes(f"{directory}/{sbom.name}", MAX_SBOM_BYTES)
    if digest_of(content) != digest_text(sbom):
        reason = f"The file {quote_untrusted_name(sbom.name)} is not the approved SBOM"
        raise ImageError("image.no_sbom", reason, "Check the directory in QUORUMSEAL_FILES.")
    return content


def _select_image(ceremony: Ceremony, address: str) -> tuple[RequestedImage, str]:
    """Return the release's only image for the repository ``address``, and the image's staging repository."""
    request = ceremony.request
    candidates = set[tuple[RequestedImage, str]]()
    for target in require_settings(ceremony.policy).targets_of(request.product):
        for image in published_images(request, ceremony.policy):
            is_for_address = target.location == f"oci:{address}" and image.repository == address
            if not target.staging or not is_for_address:
                continue
            if image.subjects[0] in target.matches(request)[target.staging]:
                candidates.add((image, target.staging))

    if len(candidates) != 1:
        reason = f"Under the policy that approved it, the release has {len(candidates)} images for {address}"
        next_step = "Check that a target has this location, and that a release has one image in its staging."
        raise ImageError("image.no_target", reason, next_step)
    return candidates.pop()


def _check_tag(
    repository: Repository, image: RequestedImage, request: Request, status: VerifiedStatus
) -> None:
    """Refuse a version whose tag is reserved, or names an image that was not revoked as this version.

    The requester chooses the version, and could otherwise replace what users pull as ``latest`` or
    ``stable``, or the signatures that are stored under a tag such as ``sha256-….sig``.
    """
    tag = read_reference(image.address).tag
    replaceable = {image.digest}
    revocations = [outcome.revocation for outcome in status.revocations if outcome.revocation]
    for revocation in revocations:
        is_same_version = (revocation.product, revocation.version) == (request.product, request.version)
        if is_same_version and revocation.until is None:
            replaceable |= {f"sha256:{sha256.hex()}" for sha256 in revocation.artifacts}

    if tag == "latest" or tag.startswith("sha256-"):
        reason = f"The tag {repository}:{tag} is reserved"
        raise ImageError("image.tag_taken", reason, "Release the image under another version.")

    next_step = "Find out who pushed it. Then decide whether to delete the tag, or to use another version."
    try:
        existing = repository.find_manifest(tag)
    except ImageError as error:
        if error.code == "image.blocked":
            error.lead = f"The tag {tag} already exists, and cannot be checked"
            error.next_step = next_step
        raise

    if existing and existing.digest not in replaceable:
        reason = f"The tag {repository}:{tag} already names {existing.digest}, and not {image.digest}"
        raise ImageError("image.tag_taken", reason, next_step)


def _set_tag(repository: Repository, tag: str, manifest: FetchedManifest) -> None:
    # A registry with immutable tags refuses even a push that would change nothing.
    if repository.find_served_manifest(tag) == manifest:
        return

    repository.push_manifest(tag, manifest)
    if repository.fetch_manifest(tag).digest != manifest.digest:
        raise ImageError("image.mismatch", f"{repository} serves another image under the tag {tag}")


def _open_signatures(release: VerifiedRelease, organization: str, image: RequestedImage) -> list[FieldReader]:
    """Return the release key's verified signatures of an image, or none if there is no release key.

    The publisher saves the signatures next to the bundle, as ``quorumseal fetch`` does.
    """
    ceremony = release.commit.ceremony
    newest = release.newest_policy
    if find_release_key(newest, ceremony.request.product) is None:
        return []

    path = f"{_variable('QUORUMSEAL_BUNDLE').removesuffix(SUFFIX)}.signatures/{RAW_SIGNATURES}"
    try:
        files = open_release_key_file(read_bytes(path, MAX_DOCUMENT_BYTES), organization, ceremony, newest)
    except QuorumsealError:
        reason = "The coordinator has not provided valid signatures by the release key for this image"
        next_step = 'Ask the coordinator\'s operator to run "quorumseal doctor".'
        raise ImageError("image.unsigned", reason, next_step) from None

    signed = FieldReader(read_json(files[IMAGE_SIGNATURES], max_bytes=MAX_DOCUMENT_BYTES)).objects("images")
    return [signatures for signatures in signed if signatures.text("uri") == image.uri]


def _attach_signatures(
    repository: Repository,
    image: RequestedImage,
    signatures: FieldReader,
    marker: dict[str, str],
    record: AttachmentRecord,
) -> None:
    """Attach the release key's signatures, both as a Sigstore bundle and in the simple signing format."""
    # These come first, because an attachment needs to read the image, which Harbor may block until then.
    for simple in signatures.objects("signatures"):
        annotations = marker | {_SIGNATURE: simple.text("signature")}
        digest = simple.text("digest")
        payload = simple.text("payload").encode()
        referrers.add_signature(repository, digest, _SIMPLE, payload, annotations, record=record)

    bundle = signatures.text("bundle").encode()
    referrers.push_attachment(
        repository, image.digest, BUNDLE, bundle, annotations=_CONTENT | marker, record=record
    )


def _copy_image(image: RequestedImage, staging: Repository, destination: Repository) -> FetchedManifest:
    """Copy an image unless the destination serves all of it, and return its manifest or index."""
    try:
        _check_platforms(image, destination)
        return destination.fetch_manifest(image.digest)
    except ImageError as error:
        if error.code not in ("image.unknown", "image.blocked"):
            raise

    _check_platforms(image, staging)
    try:
        return _copy_manifest(image.digest, staging, destination)
    except UserFacingError as error:
        error.warnings += (f"All or part of the image may already be public in {destination}, by digest.",)
        raise


def _check_platforms(image: RequestedImage, repository: Repository) -> None:
    """Check an image as in a review.

    People can approve while the registry is unreachable, and a requester could use that to have an unrelated
    digest signed as one of the image's platforms.
    """
    inspected = inspect_image(repository, image.digest)
    digests = {inspected.digest, *(platform.digest for platform in inspected.platforms)}
    if digests != set(map(digest_text, image.subjects)):
        raise ImageError("image.malformed", "The image has other platforms than the release lists")


def _copy_manifest(digest: str, staging: Repository, destination: Repository) -> FetchedManifest:
    """Copy a manifest or an index after everything that it lists, so that it is complete if it exists."""
    manifest = staging.fetch_manifest(digest)
    fields = manifest.read()
    if manifest.media_type in INDEXES:
        for entry in map(read_descriptor, objects_in(fields, "manifests")):
            _copy_manifest(entry.digest, staging, destination)
    else:
        for blob in map(read_descriptor, [fields.get("config"), *objects_in(fields, "layers")]):
            if not destination.has_blob(blob.digest):
                _copy_blob(blob.digest, blob.size, staging, destination)

    destination.push_manifest(digest, manifest)
    return manifest


def _copy_blob(digest: str, size: int, staging: Repository, destination: Repository) -> None:
    with TemporaryFile() as file:  # No byte is uploaded before the whole blob has been checked.
        staging.copy_layer(digest, size, file.write)
        file.flush()
        content = mmap(file.fileno(), 0) if size else b""  # An empty file cannot be mapped.
        destination.push_blob(memoryview(content))


def main(arguments: list[str]) -> int:
    """Deliver or withdraw the release in the publisher's environment variables, and return the exit code."""
    parser = ArgumentParser(prog="quorumseal-target image", allow_abbrev=False)
    parser.add_argument("--withdraw", action="store_true", help="remove the release's proofs")
    parser.add_argument("--no-latest", action="store_true", help="never set or move the tag latest")
    parser.add_argument(
        "--allow", action="append", default=[], metavar="URL", help="trust an internal server"
    )
    parser.add_argument("repository", metavar="HOST/NAME", help="the target's location, without oci:")
    options = parser.parse_args(arguments)

    def connect(address: str, push: bool) -> Repository:
        advice = "If you trust that server, add --allow {url} to the target's commands in agent.toml."
        allowlist = Allowlist(prefixes=(IMAGE_SCHEME + address, *options.allow), advice=advice)
        return Repository(
            read_reference(address), allowlist=allowlist, push=push, seconds=MAX_DELIVERY_SECONDS
        )

    try:
        _check_location(options.repository)
        if options.withdraw:
            withdraw(connect, options.repository, moves_latest=not options.no_latest)
        else:
            is_latest = bool(os.getenv("QUORUMSEAL_LATEST")) and not options.no_latest
            deliver(connect, options.repository, is_latest=is_latest)
    except QuorumsealError as error:
        is_refusal = error.code in ("image.no_target", "image.tag_taken")
        # The publisher quotes only the output that follows one of these labels.
        if is_refusal:
            sys.stderr.write("Refused: Nothing was changed.\n")
        else:
            sys.stderr.write("Failed: The command did not finish.\n")
        draw_error(error if isinstance(error, UserFacingError) else explain_to_member(error, ""))
        return REFUSED if is_refusal else 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
