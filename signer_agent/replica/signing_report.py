# SPDX-License-Identifier: Apache-2.0
"""Asks the coordinator which signatures of release keys are missing, and which holders they are waiting for.

Nobody can verify the answer, so it is always shown as the coordinator's report. Only fixed texts and the
names of the policy's holders are shown, so a hostile coordinator cannot give instructions of its own.
"""

from collections.abc import Mapping

from quorumseal.frozen import Frozen, field
from quorumseal.kernel.policy import Policy
from quorumseal.record.awaited_holders import AwaitedHolder
from quorumseal.rpc.transport import ReleaseKeyStatus
from quorumseal.statements.policy_settings import threshold_keys_of


class SigningReport(Frozen):
    """The parts of a ``ReleaseKeyStatus`` that fit the active policy."""

    waiting: Mapping[str, tuple[AwaitedHolder, ...]] = field(default_factory=dict)
    unsigned: frozenset[str] = frozenset()


def has_release_key(policy: Policy, release: str) -> bool:
    """Return whether ``PRODUCT@VERSION`` has a release key or, for an empty name, whether any product has."""
    product, _, _ = release.partition("@")
    return any(not product or product in key.products for key in policy.release_keys)


def read_signing_report(status: ReleaseKeyStatus, policy: Policy, release: str) -> SigningReport:
    """Keep what a status says about real keys and holders, and only about ``release`` if one is named."""
    keys = threshold_keys_of(policy)
    waiting = {}
    for subject, holders in status.waiting.items():
        product, _, _ = subject.partition("@")
        key = keys.get(product)
        if key is None or release not in ("", subject):
            continue

        names = {holder.name for holder in holders}
        are_distinct = len(names) == len(holders)
        if are_distinct and names <= key.holders:
            waiting[subject] = tuple(holders)

    unsigned = (name for name in status.unsigned if release in ("", name) and has_release_key(policy, name))
    return SigningReport(waiting=waiting, unsigned=frozenset(unsigned))
