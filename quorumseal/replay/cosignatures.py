# SPDX-License-Identifier: Apache-2.0
"""Verifies witnesses' cosignatures, and tracks which commit and status entries still need them.

A cosignature is counted only if a bundle or status file that includes it would pass verification
(specification rules V5 and S1).
"""

from datetime import datetime
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.entries import Entry, read_body
from quorumseal.kernel.log_proofs import load_note_key
from quorumseal.kernel.policy import LogConfig, Witness
from quorumseal.kernel.signers import Key
from quorumseal.proofs.log.cosignature import HYBRID_LINES, WITNESS_HEADER, Cosigner, read_cosignatures
from quorumseal.proofs.log.signed_note import Checkpoint, open_checkpoint, split_note
from quorumseal.proofs.strict_json.objects import Digest, JsonObject, Origin, Utf8

_CONFIRMATION_HEADER: Final = "quorumseal.dev/confirmation/v1"


class CosignatureNote(JsonObject):
    """The body of a note entry that records a cosignature."""

    cosigned: Utf8
    """A signed checkpoint with the log's signature line, followed by exactly the lines of one witness."""


class VerifiedCosignature(Frozen):
    """A witness's cosignature on a checkpoint, after its signature has been verified."""

    witness: str
    key: Key
    at: datetime
    checkpoint: Checkpoint
    note: bytes


def header_for(name: str, log: LogConfig) -> str:
    """Return the first line of the message that the agent with this name cosigns.

    Only a witness signs the message that verifiers accept. An Ed25519 cosignature does not cover the name, so
    the coordinator could otherwise relabel a publisher's for a policy in which that publisher is a witness.
    """
    if any(witness.name == name for witness in log.witnesses):
        return WITNESS_HEADER
    return _CONFIRMATION_HEADER


def open_cosignature(entry: Entry, log: LogConfig, cosigners: LogConfig | None = None) -> VerifiedCosignature:
    """Verify the cosignature in a note entry against the log's key and its list of witnesses.

    Args:
        cosigners: The result of ``cosigners_of``, to also accept the agents that only confirm stops.
    """
    note = read_body(entry, CosignatureNote).cosigned
    log_key = load_note_key(log.key)
    witness = _named_witness(note, cosigners or log)
    key = load_note_key(witness.key)
    if key is None or log_key is None:
        raise QuorumsealError("cosignature.unlisted")

    checkpoint = open_checkpoint(note, log.origin, [log_key])
    cosignatures = read_cosignatures(
        note, [Cosigner(witness.name, key)], header=header_for(witness.name, log)
    )
    require(bool(cosignatures), "cosignature.unlisted")

    return VerifiedCosignature(
        witness=witness.name, key=witness.key, at=cosignatures[0].at, checkpoint=checkpoint, note=note
    )


def _named_witness(note: bytes, log: LogConfig) -> Witness:
    """Return the witness whose lines, and no others, follow the log's line. This verifies no signature."""
    _, signature_lines = split_note(note)
    names = [name for name, _ in signature_lines]

    for witness in log.witnesses:
        if witness.name == names[-1] and names == _line_names(log, witness):
            return witness
    raise QuorumsealError("cosignature.unlisted")


def _line_names(log: LogConfig, witness: Witness) -> list[str]:
    witness_lines = HYBRID_LINES if witness.key.is_hybrid else 1
    return [log.origin] + [witness.name] * witness_lines


class UnwitnessedCommit(JsonObject):
    """A commit that does not have enough cosignatures for a bundle yet, but can still get them."""

    position: int
    request: Digest
    until: datetime
    """The time from which a cosignature comes too late, because the request or the policy has expired."""
    missing: int
    """The number of cosignatures that are still needed."""
    witnesses: frozenset[Origin]
    """The witnesses who have not cosigned yet and whose cosignature would count."""

    def awaits(self, witness: str, at: datetime) -> bool:
        """Return whether a cosignature by this witness at this time would count for the commit."""
        return witness in self.witnesses and at < self.until


class CosignedStatus(JsonObject):
    """The newest status entry that a witness has cosigned."""

    witness: Origin
    status: int
    """The position of the status entry."""
    note: int
    """The position of the note entry that contains the cosignature."""


class CosignatureTracker(JsonObject):
    """Tracks the commit and status entries that are waiting for cosignatures.

    A cosignature covers all earlier entries, so it is enough to remember one status entry per witness. The
    tracker is immutable, and each ``with_`` method returns an updated copy.
    """

    commits: tuple[UnwitnessedCommit, ...] = ()
    last_status: int | None = None
    """The position of the newest status entry under the active policy."""
    last_status_at: datetime | None = None
    ahead: tuple[CosignedStatus, ...] = ()
    """The cosignatures on entries newer than ``witnessed_status``. There are fewer than the threshold."""
    proving: tuple[CosignedStatus, ...] = ()
    """The cosignatures that prove ``witnessed_status``, which may belong to an earlier policy."""

    @property
    def witnessed_status(self) -> int:
        """The position of the newest status entry that has enough cosignatures, or -1 if there is none."""
        return min((cosigned_status.status for cosigned_status in self.proving), default=-1)

    @property
    def is_waiting(self) -> bool:
        """Whether any commit or status entry still needs a cosignature."""
        return bool(self.commits) or (self.last_status or -1) > self.witnessed_status

    def lacks_status(self, witness: str, position: int | None) -> bool:
        """Return whether the status entry at ``position`` still needs a cosignature from this witness."""
        own_positions = (cosigned.status for cosigned in self.ahead if cosigned.witness == witness)
        return position is not None and position > max(own_positions, default=self.witnessed_status)

    def with_commit(self, position: int, ceremony: Ceremony, at: datetime) -> CosignatureTracker:
        """Start tracking a new commit entry, and drop the commits whose time has run out."""
        request = ceremony.request
        policy = ceremony.policy
        commit = UnwitnessedCommit(
            position=position,
            request=request.digest,
            until=min(request.expires, policy.expires) if request.action.releases else request.expires,
            missing=policy.log.threshold,
            witnesses=frozenset(witness.name for witness in policy.log.witnesses),
        )

        unexpired = tuple(tracked for tracked in (*self.commits, commit) if at < tracked.until)
        return replace(self, commits=unexpired)

    def with_status(self, position: int, at: datetime) -> CosignatureTracker:
        """Record a new status entry, and drop the commits whose time has run out."""
        commits = tuple(commit for commit in self.commits if at < commit.until)
        return replace(self, commits=commits, last_status=position, last_status_at=at)

    def with_log(self, old: LogConfig, new: LogConfig) -> CosignatureTracker:
        """Apply a policy change.

        A bundle is verified against the policy of its request, so a waiting commit can now get cosignatures
        only from witnesses that both policies list. Commits that can no longer get enough are dropped.
        """
        if (old.origin, old.key) != (new.origin, new.key):
            return CosignatureTracker()

        remaining = {witness.name for witness in new.witnesses if witness in old.witnesses}
        commits = (replace(commit, witnesses=commit.witnesses & remaining) for commit in self.commits)
        possible = tuple(commit for commit in commits if len(commit.witnesses) >= commit.missing)
        return CosignatureTracker(commits=possible, proving=self.proving)

    def with_commits_seen(self, witness: str, requests: frozenset[str]) -> CosignatureTracker:
        """Record that a witness has cosigned the commits of the requests with the given digests."""
        waiting = []
        for commit in self.commits:
            if commit.request in requests:
                commit = replace(commit, missing=commit.missing - 1, witnesses=commit.witnesses - {witness})
            if commit.missing:
                waiting.append(commit)
        return replace(self, commits=tuple(waiting))

    def with_status_seen(self, cosigned: CosignedStatus, threshold: int) -> CosignatureTracker:
        """Record a cosignature on a status entry, and advance ``witnessed_status`` if there are enough."""
        others = (other for other in self.ahead if other.witness != cosigned.witness)
        ahead = (*others, cosigned)
        if len(ahead) < threshold:
            return replace(self, ahead=ahead)

        witnessed = min(cosigned_status.status for cosigned_status in ahead)
        still_ahead = tuple(cosigned for cosigned in ahead if cosigned.status > witnessed)
        return replace(self, ahead=still_ahead, proving=ahead)
