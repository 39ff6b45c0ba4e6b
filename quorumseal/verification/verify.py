# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal.verify()``: hashes files, finds their bundle, and has the kernel verify the bundle.

The code for images and platform-signed files is imported only when it is needed, so that verifying an
ordinary file starts quickly.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime

from quorumseal.artifacts.digests import find_files, hash_files
from quorumseal.errors import ExitCode, UserFacingError, exit_code_of
from quorumseal.terminal.screen import Progress, no_progress
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.verification.bundle_discovery import find_platform_signing_statements
from quorumseal.verification.hashed_files import directory_of, verify_hashed_files
from quorumseal.verification.result import VerificationResult, Verified, VerifyOptions
from quorumseal.verification.trust_context import TrustContext, add_adjacent_status, load_trust_context
from quorumseal.verification.trust_location import note_trust_location

type AnyPath = str | os.PathLike[str]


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
    platform_signed: bool = False,
    at: datetime | None = None,
) -> Verified:
    """Verify that files belong to a release that a quorum approved, like ``quorumseal verify`` but silently.

    Args:
        paths: The files to verify, or a directory that contains the whole release.
        trust: The vendor's trust file.
        bundle: The release's bundle. By default, it is searched for next to the first path.
        status: A status file, which lists revocations. By default, it is downloaded from the trust file's
            ``status_url``. If there is no such URL, ``status.json`` next to the first path is used. That file
            can always refuse a release.
        product: The expected product. By default, any product is accepted.
        version: The expected version. By default, any version is accepted, including an older one.
        renamed: Whether to accept files and bundles that have been renamed.
        allow_break_glass: Whether to accept a release that has only an emergency approval.
        allow_demo: Whether to accept a release that was made by ``quorumseal try``.
        offline: Whether to ignore the trust file's ``status_url``.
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
        platform_signed=platform_signed,
        at=at or datetime.now(UTC),
    )
    result = verify_paths([os.fspath(path) for path in paths], os.fspath(trust), options, no_progress)
    return Verified.of(result)


def verify_paths(
    paths: Sequence[str], trust: str, options: VerifyOptions, progress: Progress
) -> VerificationResult:
    """Verify files or directories against the trust file at ``trust``, reporting the progress of hashing."""
    if not paths:
        raise UserFacingError("usage.arguments", "No path was specified", "Specify a file or a directory.")

    excluded = [path for path in (trust, options.bundle, options.status) if path is not None]
    directory = directory_of(paths[0])
    with _prefix_errors(describe_paths(paths)):
        context = load_trust_context(trust, options.status, offline=options.offline)
        context = add_adjacent_status(context, directory)
        if options.platform_signed:
            from quorumseal.verification.platform_signed import verify_platform_signed_files

            verified = verify_platform_signed_files(paths, excluded, context, options, progress)
            return note_trust_location(verified, trust, bundle=verified.bundle, paths=paths)

        try:
            files = hash_files(find_files(paths, excluded=excluded), progress)
            verified = verify_hashed_files(files, directory, context, options)
        except UserFacingError as error:
            may_be_platform_signed = error.code in ("artifact.other", "bundle.missing")
            if may_be_platform_signed and any(map(find_platform_signing_statements, (paths[0], directory))):
                error.command = ""
                error.next_step = (
                    "This may be a platform-signed file, which only the release key vouches for. "
                    "To accept such files, add --platform-signed."
                )
            raise

    local_bundle = None if options.fetch else verified.bundle
    return note_trust_location(verified, trust, bundle=local_bundle, paths=paths)


def verify_image(address: str, trust: str, options: VerifyOptions) -> VerificationResult:
    """Verify a container image in its registry. No local directory is searched for a status file."""
    with _prefix_errors(shell_quote(address)):
        context = load_trust_context(trust, options.status, offline=options.offline)
        verified = judge_image(address, context, options)
    return note_trust_location(verified, trust, bundle=options.bundle)


def judge_image(address: str, context: TrustContext, options: VerifyOptions) -> VerificationResult:
    """Verify a container image with a trust context that has already been loaded."""
    from quorumseal.verification.images import verify_image_reference

    try:
        return verify_image_reference(address, context, options)
    except UserFacingError as error:
        error.warnings += context.warnings
        raise


def describe_paths(paths: Sequence[str]) -> str:
    """Return a phrase that refers to the paths in a message: the only path, or "these files"."""
    return shell_quote(paths[0]) if len(paths) == 1 else "these files"


@contextmanager
def _prefix_errors(subject: str) -> Iterator[None]:
    """Prefix any error raised in the block with its consequence, such as "Do not use widget.tar.gz"."""
    try:
        yield
    except UserFacingError as error:
        match exit_code_of(error.code):
            case ExitCode.USAGE:
                error.lead = ""
            case ExitCode.CANNOT_TELL:
                error.lead = f"Cannot determine whether {subject} may be used"
            case _:
                error.lead = f"Do not use {subject}"
        raise
