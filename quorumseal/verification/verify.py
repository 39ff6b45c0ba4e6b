# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal.verify()``: hashes files, finds their bundle, and has the kernel verify the bundle.

The command line, manifests, and add-ons use the lower-level functions in this module.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from typing import Final, TypeAlias

from quorumseal.addon_api.hooks import IMAGE_VERIFIER, PLATFORM_SIGNATURE_VERIFIER, TIMESTAMP_VERIFIER
from quorumseal.artifacts.digests import find_files, hash_files
from quorumseal.errors import ExitCode, UserFacingError, exit_code_of, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel import verifier
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.statements import Request
from quorumseal.kernel.verifier import VerificationInput, VerifiedRelease
from quorumseal.system.files import read_bytes
from quorumseal.terminal.screen import Progress, no_progress
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.verification.bundle_discovery import (
    check_bundle_name,
    find_bundles,
    find_platform_signing_statements,
)
from quorumseal.verification.error_messages import explaining
from quorumseal.verification.trust_context import TrustContext, add_adjacent_status, load_trust_context

AnyPath: TypeAlias = str | os.PathLike[str]
_RETIRED_ROOT: Final = (
    "Your trust file pins a retired root of trust, whose old keys could be used to forge a release. Get a new"
    ' trust file, or run "quorumseal trust update" with a status file from a source that you trust.'
)


class VerifyOptions(Frozen):
    """The options of ``quorumseal verify``, except for the trust file. ``verify()`` describes them."""

    bundle: str | None
    status: str | None
    product: str | None
    version: str | None
    renamed: bool
    allow_break_glass: bool
    allow_demo: bool
    offline: bool
    at: datetime
    require_timestamp: str | None = None
    """The path of the root certificate of the timestamp authority whose timestamp is required."""
    platform_signed: bool = False

    def __post_init__(self) -> None:
        if "" in (self.product, self.version):
            next_step = "If the value comes from a shell variable, check that the variable is set."
            raise UserFacingError("usage.arguments", "The expected product or version is empty", next_step)


class VerificationResult(Frozen):
    """The result of a successful verification: the files, and the approved release that they belong to."""

    files: tuple[ArtifactFile, ...]
    bundle: str
    """The path of the bundle that proved the release."""
    release: VerifiedRelease
    trust_context: TrustContext
    """The trust file and the status that the verification used."""
    revocations_known_until: datetime | None
    """The time up to which witnesses confirm that the release was not revoked, or None if that is unknown."""
    timestamped_at: datetime | None = None
    """The time by which the release was approved, according to a timestamp authority, if one was required."""
    copied_by: str | None = None
    """The release key that vouches for the platform-signed files, or None without ``--platform-signed``."""

    @property
    def platform_signed(self) -> tuple[str, ...]:
        """The paths of the files that no quorum approved, and that only the release key vouches for."""
        approved, pairs = set(self.request.artifacts), zip(self.files, self.release.artifacts, strict=True)
        unapproved = (file.path for file, subject in pairs if subject not in approved)
        return tuple(unapproved) if self.copied_by else ()

    @property
    def post_quantum(self) -> bool:
        """Whether the proof holds even if an attacker can forge Ed25519 and P-256 signatures (rule V8).

        It is always false with ``--platform-signed``, because release keys are classical.
        """
        return self.release.is_post_quantum and self.copied_by is None

    @property
    def request(self) -> Request:
        """The signed request that the quorum approved."""
        return self.release.commit.ceremony.request

    @property
    def product(self) -> str:
        return self.request.product

    @property
    def version(self) -> str:
        return self.request.version

    @property
    def provisional_until(self) -> datetime | None:
        """When the emergency (break-glass) approval expires, or None for a fully approved release."""
        return self.release.commit.ceremony.until

    @property
    def is_demo(self) -> bool:
        """Whether the policy is marked as a demo, in which one person holds all the keys.

        The mark is in the policy's free-form notes, because the signed format has no concept of a demo.
        """
        return (self.release.commit.ceremony.policy.notes or {}).get("drill") is True

    @property
    def warnings(self) -> tuple[str, ...]:
        """Sentences that the consumer should read even though verification succeeded."""
        demo = ("This is a demo release. One person holds all the keys.",) if self.is_demo else ()
        is_retired = self.release.newest_policy.root != self.trust_context.trust.root
        return (*demo, *([_RETIRED_ROOT] if is_retired else []), *self.trust_context.warnings)


def verify(
    *paths: AnyPath,
    trust: AnyPath,
    bundle: AnyPath | None = None,
    status: AnyPath | None = None,
    product: str | None = None,
    version: str | None = None,
    renamed: bool = False,
    allow_break_glass: bool = False,
    allow_demo: bool = False,
    offline: bool = False,
    require_timestamp: AnyPath | None = None,
    platform_signed: bool = False,
    at: datetime | None = None,
) -> VerificationResult:
    """Verify that files belong to a release that a quorum approved, like ``quorumseal verify`` but silently.

    Args:
        paths: The files to verify, or a directory that contains the whole release.
        trust: The publisher's trust file.
        bundle: The release's bundle. By default, it is searched for next to the first path.
        status: A status file, which lists revocations. By default, it is downloaded from the trust file's
            ``status_url``. If there is no such URL, ``status.json`` next to the first path is used.
        product: The expected product. By default, any product is accepted.
        version: The expected version. By default, any version is accepted, including an older one.
        renamed: Whether to accept files and bundles that have been renamed.
        allow_break_glass: Whether to accept a release that has only an emergency approval.
        allow_demo: Whether to accept a release that was made by ``quorumseal try``.
        offline: Whether to ignore the trust file's ``status_url``.
        require_timestamp: The root certificate of an authority that must have timestamped the release.
        platform_signed: Whether to accept platform-signed files that only the release key vouches for.
        at: The time at which the release must be valid. The default is the current time.

    Raises:
        quorumseal.QuorumsealError: If verification fails. The error has a stable ``code``.
        ValueError: If ``at`` has no time zone.
    """
    if at is not None and at.utcoffset() is None:
        raise ValueError("at must have a time zone")
    options = VerifyOptions(
        bundle=None if bundle is None else os.fspath(bundle),
        status=None if status is None else os.fspath(status),
        product=product,
        version=version,
        renamed=renamed,
        allow_break_glass=allow_break_glass,
        allow_demo=allow_demo,
        offline=offline,
        require_timestamp=None if require_timestamp is None else os.fspath(require_timestamp),
        platform_signed=platform_signed,
        at=at or datetime.now(UTC),
    )
    return verify_paths([os.fspath(path) for path in paths], os.fspath(trust), options, no_progress)


def verify_paths(
    paths: Sequence[str], trust: str, options: VerifyOptions, progress: Progress
) -> VerificationResult:
    """Verify files or directories against the trust file at ``trust``, reporting the progress of hashing."""
    if not paths:
        raise UserFacingError("usage.arguments", "No path was specified", "Specify a file or a directory.")
    excluded = [path for path in (trust, options.bundle, options.status) if path is not None]
    directory = directory_of(paths[0])
    with _prefix_errors(describe_paths(paths)):
        context = add_adjacent_status(
            load_trust_context(trust, options.status, offline=options.offline), directory
        )
        if options.platform_signed:
            return PLATFORM_SIGNATURE_VERIFIER.load().verify_platform_signed_files(
                paths, excluded, context, options, progress
            )
        try:
            return verify_hashed_files(
                hash_files(find_files(paths, excluded=excluded), progress), directory, context, options
            )
        except UserFacingError as error:
            may_be_platform_signed = error.code in ("artifact.other", "bundle.missing")
            if may_be_platform_signed and any(map(find_platform_signing_statements, (paths[0], directory))):
                error.next_step = (
                    "This may be a platform-signed file, which only the release key vouches for. "
                    "To accept such files, add --platform-signed."
                )
            raise


def verify_image(address: str, trust: str, options: VerifyOptions) -> VerificationResult:
    """Verify a container image in its registry. No local directory is searched for a status file."""
    with _prefix_errors(shell_quote(address)):
        return judge_image(
            address, load_trust_context(trust, options.status, offline=options.offline), options
        )


def judge_image(address: str, context: TrustContext, options: VerifyOptions) -> VerificationResult:
    """Verify a container image with a trust context that has already been loaded."""
    try:
        verified = IMAGE_VERIFIER.load().verify_image_reference(address, context, options)
        return _with_timestamp(verified, options)
    except UserFacingError as error:
        error.warnings += context.warnings
        raise


def verify_hashed_files(
    files: tuple[ArtifactFile, ...],
    directory: str,
    context: TrustContext,
    options: VerifyOptions,
    *,
    needs_files: bool = True,
) -> VerificationResult:
    """Verify hashed files against ``options.bundle``, or else against the bundles in ``directory``.

    If ``needs_files`` is false, ``files`` may be empty, and then only the bundle is verified.
    """
    inputs = VerificationInput(
        files=files,
        product=options.product,
        version=options.version,
        renamed=options.renamed,
        allow_break_glass=options.allow_break_glass,
        needs_files=needs_files,
    )
    try:
        with explaining(organisation=context.trust.organisation):
            bundles = find_bundles(directory, inputs) if options.bundle is None else [options.bundle]
            require(bool(bundles), "bundle.missing")
            verified = _try_bundles(bundles, inputs, context, options.at)
            require(options.allow_demo or not verified.is_demo, "release.demo")
        return _with_timestamp(verified, options)
    except UserFacingError as error:
        error.warnings += context.warnings
        raise


def _with_timestamp(verified: VerificationResult, options: VerifyOptions) -> VerificationResult:
    if options.require_timestamp is None:
        return verified
    at = TIMESTAMP_VERIFIER.load().open_timestamp(verified, options.require_timestamp)
    return replace(verified, timestamped_at=at)


def directory_of(path: str) -> str:
    """Return the parent directory of a path. The current directory is returned as an empty string."""
    directory = os.path.normpath(os.path.join(path, os.pardir))
    return "" if directory == os.curdir else directory


def describe_paths(paths: Sequence[str]) -> str:
    """Return a phrase that refers to the paths in a message: the only path, or "these files"."""
    return shell_quote(paths[0]) if len(paths) == 1 else "these files"


def _try_bundles(
    bundles: Sequence[str], inputs: VerificationInput, context: TrustContext, at: datetime
) -> VerificationResult:
    """Return the result of the first bundle that verifies.

    If no bundle verifies, raise the error of the bundle whose name sorts first, but prefer a revocation.
    Otherwise, a mirror could hide a revocation behind the error of a damaged copy of the bundle.
    """
    errors: dict[tuple[bool, bytes], UserFacingError] = {}
    for bundle in bundles:
        try:
            return _verify_with_bundle(bundle, inputs, context, at)
        except UserFacingError as error:
            errors[exit_code_of(error.code) is not ExitCode.REVOKED, os.fsencode(bundle)] = error
            errors = dict([min(errors.items())])  # Each error keeps its bundle in memory, so keep only one.
    raise errors[min(errors)]


def _verify_with_bundle(
    bundle: str, inputs: VerificationInput, context: TrustContext, at: datetime
) -> VerificationResult:
    is_one_file = len(inputs.files) == 1 and not inputs.files[0].in_directory
    with explaining(
        organisation=context.trust.organisation,
        document=bundle,
        kind="a bundle",
        now=at,
        wanted=describe_expected_release(inputs),
        **context.hints,
        **({"path": "it"} if is_one_file else {}),  # The message already starts with "Do not use FILE".
    ):
        data = read_bytes(bundle, MAX_DOCUMENT_BYTES)
        release = verifier.verify(data, context.trust, inputs, status=context.status, at=at)
        if not inputs.renamed:
            check_bundle_name(bundle, release.commit.ceremony.request)
    return VerificationResult(
        files=inputs.files,
        bundle=bundle,
        release=release,
        trust_context=context,
        revocations_known_until=context.revocations_until(at),
    )


def describe_expected_release(inputs: VerificationInput) -> str:
    """Describe the release that the consumer expects, such as "a release of widget 1.0", for a message."""
    if inputs.product is None:
        return f"version {inputs.version}" if inputs.version else "a release"
    return f"a release of {inputs.product} {inputs.version or ''}".rstrip()


@contextmanager
def _prefix_errors(subject: str) -> Iterator[None]:
    """Prefix any error raised in the block with its consequence, such as "Do not use widget.tar.gz"."""
    try:
        yield
    except UserFacingError as error:
        leads = {ExitCode.USAGE: "", ExitCode.CANNOT_TELL: f"Cannot determine whether {subject} may be used"}
        error.lead = leads.get(exit_code_of(error.code), f"Do not use {subject}")
        raise
