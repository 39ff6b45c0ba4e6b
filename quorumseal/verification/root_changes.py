# SPDX-License-Identifier: Apache-2.0
"""Decides whether the keys of a retired root of trust could forge a release for this consumer.

A consumer who pins an old root accepts any chain of roots that branches off from it. That is dangerous only
if someone could fill an old root's quorum with keys that are no longer looked after. One replaced key of a
2-of-3 root cannot. A saved status file also rules out every branch before its own root (specification rule
S4).
"""

from itertools import pairwise

from quorumseal.kernel.documents import read_file, read_payload
from quorumseal.kernel.policy import Root
from quorumseal.kernel.quorum import count_seats, fill_seats
from quorumseal.kernel.status_file import StatusFile
from quorumseal.kernel.verifier import Bundle, VerifiedRelease
from quorumseal.verification.trust_context import TrustContext


def has_dangerous_root(release: VerifiedRelease, bundle: bytes, context: TrustContext) -> bool:
    """Return whether the consumer still accepts a retired root whose former keys could forge a release."""
    oldest = context.saved_root or context.trust.root
    newest = release.newest_policy.root
    if oldest == newest:
        return False

    # The kernel has verified the roots of whichever file has the newest root, but not those of the other.
    with_newest_root = [data for data, status in context.status_files.items() if status.policy.root == newest]
    if with_newest_root:
        signed = read_file(with_newest_root[0], StatusFile).signed
    else:
        signed = read_file(bundle, Bundle).signed
    if oldest not in signed.root_digests:
        return True

    start = signed.root_digests.index(oldest)
    roots = [read_payload(envelope.payload, Root) for envelope in signed.roots[start:]]
    for old, new in pairwise(roots):
        # An organization renews a root unchanged to abandon a successor that was signed but never adopted.
        is_unchanged = old.signers == new.signers and old.quorum == new.quorum
        if is_unchanged or _has_retired_quorum(old, roots[-1]):
            return True
    return False


def _has_retired_quorum(old: Root, newest: Root) -> bool:
    current = {key.id for key in newest.keys}
    holders = (signer for signer in old.signers if any(key.id not in current for key in signer.keys))
    seats = fill_seats(old.quorum, {signer.name: signer.roles for signer in holders})
    return len(seats) == count_seats(old.quorum)
