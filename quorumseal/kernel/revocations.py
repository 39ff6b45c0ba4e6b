# SPDX-License-Identifier: Apache-2.0
"""Decides whether a revocation or a hold applies to a release (specification rule V6).

This is separate from ``verifier``, so that the process that signs an approval need not load the verifier.
"""

from collections.abc import Set
from datetime import datetime

from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.statements import Request


def revocation_applies(outcome: Outcome, request: Request, hashes: Set[bytes], *, at: datetime) -> bool:
    """Return whether an outcome revokes or holds a request's version, or a file with one of these hashes.

    The coordinator's rules and a signer's review call this too, so that they agree with the verifier (V6).
    """
    revocation = outcome.revocation
    if revocation is None or revocation.product != request.product:
        return False
    # A quorum can release a version again with a request that names the revocations that it lifts.
    if outcome.commit in request.lifts or not revocation.is_active_at(at):
        return False
    return revocation.version == request.version or bool(revocation.artifacts & hashes)
