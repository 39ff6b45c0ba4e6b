# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal verify --image``, which verifies an image with the bundle in its registry.

The kernel knows nothing about registries. It first verifies the release without files. This module then
matches the image's digest and name, and has the kernel apply rule V6 to the image's bytes. No conformance
case covers that matching.
"""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, exit_code_of, require
from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Subject, read_payload
from quorumseal.kernel.statements import Request
from quorumseal.oci.errors import ImageError
from quorumseal.oci.reference import ImageReference, find_reference, read_reference, tag_fits
from quorumseal.oci.referrers import fetch_attachments
from quorumseal.oci.registry import Repository
from quorumseal.statements.image_file_split import RequestedImage, digest_text
from quorumseal.statements.policy_settings import published_images
from quorumseal.system.files import read_bytes
from quorumseal.verification.bundle_discovery import check_bundle_name, read_request_payload
from quorumseal.verification.error_messages import explain, explaining
from quorumseal.verification.hashed_files import explaining_bundle
from quorumseal.verification.result import VerificationResult, VerifyOptions
from quorumseal.verification.root_changes import has_dangerous_root
from quorumseal.verification.trust_context import TrustContext

BUNDLE_TYPE: Final = "application/vnd.quorumseal.bundle.v1+json"
MAX_VERIFICATION_SECONDS: Final = 20.0
"""The time budget for all registry requests about one image."""
_IN_REGISTRY: Final = "the bundle in the registry"
_NO_BUNDLE: Final = (
    "no bundle for it was found in its registry",
    "The image may be unreleased or revoked. If you have its bundle, specify the file with --bundle.",
)
_BUNDLE_IS_GONE: Final = (
    "its registry lists a bundle for it, but that bundle is gone",
    'After a cleanup of the registry, an approver of the release can restore it with "quorumseal publish".',
)

type _ApprovedImage = tuple[RequestedImage, ImageReference]


def verify_image_reference(address: str, context: TrustContext, options: VerifyOptions) -> VerificationResult:
    """Verify that the image reference ``address`` belongs to an approved release."""
    reference = read_reference(address)
    repository = Repository(reference, allowlist=None, seconds=MAX_VERIFICATION_SECONDS)

    digest = reference.digest
    try:
        digest = repository.fetch_manifest(reference.tag_or_digest).digest
        if options.allow_break_glass:
            # A ratified image still has its emergency's bundle, which must not hide the permanent one.
            with suppress(UserFacingError):
                regular_only = replace(options, allow_break_glass=False)
                return _verify_with_any_bundle(repository, address, digest, context, regular_only)
        return _verify_with_any_bundle(repository, address, digest, context, options)
    except UserFacingError as error:
        # A withdrawal removes the bundle, and anyone who can push can cause any other error, so only the
        # status file can say why the image is refused.
        if error.code != "release.revoked":
            _check_not_revoked(digest, context, options.product)
        raise


def _check_not_revoked(digest: str, context: TrustContext, product: str | None) -> None:
    """Name the revocation that lists a refused image's digest, if there is one."""
    for revocation in context.list_revocations():
        digests = {f"sha256:{sha256.hex()}" for sha256 in revocation.artifacts}
        if digest in digests and product in (None, revocation.product):
            release = f"{revocation.product} {revocation.version}"
            error = QuorumsealError("release.revoked", release=release, digest=digest)
            raise explain(error, organization=context.trust.organization) from None


def _verify_with_any_bundle(
    repository: Repository, address: str, digest: str, context: TrustContext, options: VerifyOptions
) -> VerificationResult:
    """Verify an image with the first attached bundle that passes, or else only with ``options.bundle``.

    Anyone with push access can attach arbitrary data to an image, so each bundle is verified separately.
    """
    attached = fetch_attachments(repository, digest, BUNDLE_TYPE)
    bundles: Iterable[bytes] = (data for data in attached if _may_list(data, digest))
    if options.bundle is not None:
        with explaining(organization=context.trust.organization, document=options.bundle):
            bundles = [read_bytes(options.bundle, MAX_DOCUMENT_BYTES)]

    failures = list[UserFacingError]()
    try:
        for data in bundles:
            try:
                return _verify_with_bundle(data, address, digest, context, options)
            except UserFacingError as failure:
                failures.append(failure)
    except ImageError as error:
        if error.code != "image.unknown":
            raise
        failures.append(ImageError("bundle.missing", *_BUNDLE_IS_GONE))

    raise max(reversed(failures), key=_relevance, default=ImageError("bundle.missing", *_NO_BUNDLE))


def _relevance(error: UserFacingError) -> int:
    """Rank an error, so that neither an invalid attachment nor another version's bundle hides the cause."""
    if exit_code_of(error.code) is ExitCode.REVOKED:
        return 4
    if error.code == "release.other":
        return 1
    if error.code.startswith("release."):
        return 3
    return 2 if error.code == "bundle.missing" else 0


def _verify_with_bundle(
    data: bytes, address: str, digest: str, context: TrustContext, options: VerifyOptions
) -> VerificationResult:
    at = options.at
    inputs = options.inputs_for((), needs_files=False)
    with explaining_bundle(options.bundle or "bundle", inputs, context, at):
        release = context.verify(data, inputs, at)
        ceremony = release.commit.ceremony

        image, artifact = _match(ceremony, read_reference(address), digest, renamed=options.renamed)
        digests = {subject.digest.sha256 for subject in image.subjects}
        context.check_not_revoked(ceremony.request, digests, at)
        if options.bundle is not None and not options.renamed:
            check_bundle_name(options.bundle, ceremony.request)

        verified = VerificationResult(
            files=(ArtifactFile(path=address, sha256=artifact.digest.sha256),),
            bundle=options.bundle or _IN_REGISTRY,
            release=replace(release, artifacts=(artifact,)),
            trust_context=context,
            revocations_known_until=context.revocations_until(release.commit.entry.digest, at),
            has_dangerous_root=has_dangerous_root(release, data, context),
        )
        require(options.allow_demo or not verified.is_demo, "release.demo")
    return verified


def _may_list(bundle: bytes, digest: str) -> bool:
    """Return false for the bundle of other images, whose errors would be mistaken for this image's."""
    try:
        request = read_payload(read_request_payload(bundle), Request)
    except QuorumsealError, ValueError:
        return True  # The kernel says what is wrong with it.
    return digest in map(digest_text, request.artifacts)


def _match(
    ceremony: Ceremony, requested: ImageReference, digest: str, *, renamed: bool
) -> tuple[RequestedImage, Subject]:
    """Return the approved image and the subject that have ``digest``.

    Unless ``renamed`` is set, the repository name and tag must also match. Checking the name and the tag
    prevents an attacker from serving one approved image under the name of another, or an old image under a
    newer version's tag.
    """
    request = ceremony.request
    release = f"{request.product} {request.version}"
    published = published_images(request, ceremony.policy)
    images = [(image, reference) for image in published if (reference := find_reference(image))]

    best_matches = _find_best_matches(requested, images)
    is_unambiguous = len({image.digest for image, _ in best_matches}) == 1

    for image, approved in (*best_matches, *images):
        artifact = next((subject for subject in image.subjects if digest_text(subject) == digest), None)
        if artifact is None:
            continue

        is_best_match = is_unambiguous and (image, approved) in best_matches
        has_right_tag = requested.tag == approved.tag or tag_fits(requested.tag, request.version)
        is_consistent = is_best_match and has_right_tag
        require(renamed or is_consistent, "artifact.renamed", release=release, name=image.address)
        return image, artifact

    raise QuorumsealError("artifact.other", release=release)


def _find_best_matches(requested: ImageReference, images: list[_ApprovedImage]) -> list[_ApprovedImage]:
    """Return the images that are most similar to a reference, among those with the same last path part."""
    name = _last_part(requested)
    same_name = [(image, approved) for image, approved in images if _last_part(approved) == name]
    best = max((_similarity(requested, approved) for _, approved in same_name), default=None)
    return [(image, approved) for image, approved in same_name if _similarity(requested, approved) == best]


def _last_part(reference: ImageReference) -> str:
    return reference.repository.rpartition("/")[2]


def _similarity(requested: ImageReference, approved: ImageReference) -> tuple[bool, int, bool]:
    """Return a sort key that ranks how closely a reference matches an approved reference.

    As in the specification's rules for matching artifacts (A), the longest matching path suffix wins, because
    a mirror adds its own prefix.
    """
    is_suffix = f"/{requested.repository}".endswith(f"/{approved.repository}")
    is_same_repository = requested.repository_address == approved.repository_address
    suffix_length = len(approved.repository) if is_suffix else 0
    return is_same_repository, suffix_length, requested.tag == approved.tag
