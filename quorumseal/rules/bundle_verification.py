# SPDX-License-Identifier: Apache-2.0
"""Verifies the bundle of a whole release, for callers that vouch for a release without its files.

``tests/rules/test_release_validity.py`` tests the check for revoked files, and
``tests/release_key/test_signing_host.py`` tests that a break-glass release is refused.
"""

from datetime import datetime

from quorumseal.kernel.approval_checks import Commit
from quorumseal.kernel.status_file import VerifiedStatus
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import VerificationInput, check_not_revoked, verify


def verify_whole_release(
    bundle: bytes, trust: TrustFile, *, status: VerifiedStatus | None, at: datetime
) -> Commit:
    """Verify a bundle without the release's files, and return its commit.

    This is for callers that vouch for all artifacts of a release without having them. The hash of every
    artifact in the request is checked against the known revocations (specification rule V6).
    """
    inputs = VerificationInput(files=(), needs_files=False, allow_break_glass=False)
    commit = verify(bundle, trust, inputs, status=status, at=at).commit
    request = commit.ceremony.request
    check_not_revoked(request, {subject.digest.sha256 for subject in request.artifacts}, trust, status, at)
    return commit
