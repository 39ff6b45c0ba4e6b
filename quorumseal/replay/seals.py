# SPDX-License-Identifier: Apache-2.0
"""A new log seals the log before it, so that an organization has exactly one history (ADR 60).

The log's key can sign a checkpoint of any size. If nothing else fixed the end of a finished log, a malicious
coordinator could cut a veto from it, or add entries with keys that were retired long ago. It could also
present a new log that the administrators signed before a veto as if it followed that veto.

The first policy of a new log therefore has the setting ``seal``, which the administrators sign. The seal is
the digest of the previous log's checkpoint after its last *effective* entry. Every reader starts at the
organization's first log, tracks this value, and refuses a new log that has another seal.

Status entries and cosignatures are not effective. They decide nothing, and they arrive all the time, so a
proposal would otherwise be out of date before the administrators could sign it.
"""

from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.policy import Policy
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.strict_json.values import digest_of


def is_cosignature(entry: Entry) -> bool:
    """Return whether an entry claims to be a cosignature. Such an entry is never read as anything else."""
    return entry.type is EntryType.NOTE and "cosigned" in (entry.body or {})


def is_effective(entry: Entry) -> bool:
    """Return whether a seal must cover an entry. Unknown notes count, so that all versions agree."""
    return entry.type is not EntryType.STATUS and not is_cosignature(entry)


def seal_at(checkpoint: Checkpoint) -> str:
    """Return the seal of a log whose last effective entry is the last entry that a checkpoint covers."""
    return digest_of(checkpoint.text.encode())


def has_seal(policy: Policy, seal: str | None) -> bool:
    """Return whether a policy states a seal, or none. This works even if other settings are unreadable."""
    return (policy.notes or {}).get("seal") == seal
