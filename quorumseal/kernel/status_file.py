# SPDX-License-Identifier: Apache-2.0
"""Verifies status files (specification rules S1 to S4).

A status file tells a consumer about the newest policy and about revocations.

A status file lists the outcome of every committed ceremony, such as an approved release or a revocation.
Witnesses rebuild that list of outcomes from the log and cosign a hash of the whole list, called its head, so
the coordinator cannot omit a revocation that was logged before the status entry. The coordinator can still
serve an old status file, which is why a required status must also be fresh.
"""

from collections.abc import Sequence
from datetime import datetime
from typing import Annotated, Final

from quorumseal.errors import require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.approval_checks import read_commit
from quorumseal.kernel.documents import MAX_CLOCK_SKEW, Document, Predicate, read_file, read_payload
from quorumseal.kernel.entries import CeremonyEntries, Entry, Outcome, Outcomes, heads_of
from quorumseal.kernel.log_proofs import Proofs, check_witnessed
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.root_chain import SignedPolicy, open_chain
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Bounds, Inline, JsonObject

MAX_RECENT_CEREMONIES: Final = 100


class RecentCeremony(JsonObject):
    """A revocation or hold that is newer than the status entry, and is proven by its approvals alone."""

    entries: CeremonyEntries


class Status(Predicate, kw_only=True):
    """The outcomes of all committed ceremonies, with a witnessed log entry that records their hash.

    An outcome records one request that reached its quorum, such as a release, a revocation, or a hold.

    The log's key signs this document, but that signature adds only a date and the recent ceremonies to what
    the witnesses have confirmed.
    """

    TYPE = "https://quorumseal.dev/status/v1"

    signed_at: datetime
    outcomes: Outcomes
    entry: Entry
    proofs: Proofs
    recent: Annotated[tuple[RecentCeremony, ...], Bounds(0, MAX_RECENT_CEREMONIES)]


class StatusFile(Document):
    """An unverified status file: a signed status, and the policy that lists the log's key and witnesses."""

    TYPE = "https://quorumseal.dev/status-file/v1"

    signed: Inline[SignedPolicy]
    status: Envelope


class VerifiedStatus(Frozen):
    """The content of a verified status file. Its age has not been checked; see ``check_fresh``."""

    policy: Policy
    roots: tuple[str, ...]
    signed_at: datetime
    as_of: datetime
    """The time of the witnessed status entry."""
    commits: tuple[str, ...]
    heads: tuple[str, ...]
    """The hash of the list of outcomes before each commit in ``commits``, and then after the last commit."""
    revocations: frozenset[Outcome]
    is_post_quantum: bool = False
    """Whether the status would verify if only hybrid keys counted (specification rule V8)."""

    def follows(self, other: VerifiedStatus) -> bool:
        """Return whether this status has the same policy as ``other``, or a successor of that policy.

        The roots are compared too, because a retired root could copy a newer policy's history into its own.
        """
        return other.policy.digest in self.policy.lineage and other.policy.root in self.roots

    def heads_covering(self, commit: str) -> tuple[str, ...]:
        """Return the heads that cover a commit, or an empty tuple if the commit is not listed."""
        if commit not in self.commits:
            return ()
        return self.heads[self.commits.index(commit) + 1 :]


def open_status(data: bytes, trust: TrustFile) -> VerifiedStatus:
    """Verify a status file against the trust file's pinned root, without checking the file's age."""
    file = read_file(data, StatusFile)
    policy, is_chain_post_quantum = open_chain(file.signed, trust.root)

    # The log's key must have signed the status (S1).
    require(not policy.log.key.is_unknown, "format.unknown")  # U
    require(len(file.status.signatures) == 1, "status.signature")
    require(policy.log.key.has_signed(file.status), "status.signature")
    status = read_payload(file.status.payload, Status)

    # Witnesses must have cosigned the hash of its outcomes (S1).
    heads = heads_of(status.outcomes)
    require(status.entry.policy == policy.digest, "status.invalid")
    require(status.entry.records_head(heads[-1]), "status.invalid")
    require(policy.seen in heads, "status.invalid")
    witnessed = check_witnessed(status.entry, status.proofs, policy.log)

    # Each recent ceremony must be approved under the status's policy (S3).
    recent = [read_commit(policy, ceremony.entries).outcome for ceremony in status.recent]

    return VerifiedStatus(
        policy=policy,
        roots=file.signed.root_digests,
        signed_at=status.signed_at,
        as_of=status.entry.at,
        commits=tuple(outcome.commit for outcome in status.outcomes),
        heads=heads,
        revocations=frozenset(outcome for outcome in (*status.outcomes, *recent) if outcome.revocation),
        is_post_quantum=is_chain_post_quantum and witnessed.post_quantum_at is not None,
    )


def check_fresh(status: VerifiedStatus, trust: TrustFile, *, at: datetime) -> None:
    """Check that a status is recent enough for the trust file, and not postdated (specification rule S2).

    The policy must not have expired either. Otherwise, former witnesses could keep an old status fresh
    forever.
    """
    latest = max(status.signed_at, status.as_of)
    require(latest - MAX_CLOCK_SKEW <= at, "clock.behind", dated=latest)
    require(at <= status.signed_at + trust.max_signed_age, "status.stale", dated=status.signed_at)
    require(at <= status.as_of + trust.max_witnessed_age, "status.stale", dated=status.as_of)
    require(at < status.policy.expires, "policy.expired", expired=status.policy.expires)


def merge_statuses(statuses: Sequence[VerifiedStatus]) -> VerifiedStatus:
    """Return the newest status, extended with the revocations of all the others (specification rule S4).

    Keeping all revocations means that no status file can make a consumer forget a revocation.

    Raises:
        QuorumsealError: ``policy.fork`` or ``log.fork``, if the statuses contradict each other (a split
            view).
    """
    newest = max(statuses, key=_recency)
    require(all(newest.follows(status) for status in statuses), "policy.fork")

    under_newest_policy = [status for status in statuses if status.policy.digest == newest.policy.digest]
    require(all(status.heads[-1] in newest.heads for status in under_newest_policy), "log.fork")

    revocations = newest.revocations.union(*(status.revocations for status in statuses))
    return replace(newest, revocations=revocations)


def _recency(status: VerifiedStatus) -> tuple[int, int, datetime, datetime, bool]:
    return (
        len(status.policy.lineage),
        len(status.commits),
        status.as_of,
        status.signed_at,
        status.is_post_quantum,
    )
