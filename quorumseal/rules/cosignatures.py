# SPDX-License-Identifier: Apache-2.0
"""Which commits and status entries still need a witness.

A cosignature counts only if the bundle or status file that has it will verify (V5, S1).
"""

from datetime import datetime

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.entries import Entry, read_body
from quorumseal.kernel.log_proofs import load_note_key
from quorumseal.kernel.policy import LogConfig
from quorumseal.kernel.signers import Key
from quorumseal.proofs.log.cosignature import Cosigner, read_cosignatures
from quorumseal.proofs.log.signed_note import Checkpoint, open_checkpoint, split_note
from quorumseal.proofs.strict_json.objects import Digest, JsonObject, Origin, Utf8


class CosignatureNote(JsonObject):
    """The body of a ``note`` entry."""

    cosigned: Utf8
    """A checkpoint with two lines: the log's, and one witness's."""


class VerifiedCosignature(Frozen):
    """One witness's verified word that it saw a tree."""

    witness: str
    key: Key
    at: datetime
    checkpoint: Checkpoint
    note: bytes


def open_sighting(entry: Entry, log: LogConfig) -> VerifiedCosignature:
    note, log_key = read_body(entry, CosignatureNote).cosigned, load_note_key(log.key)
    names = [name for name, _ in split_note(note)[1]]
    witness = next((witness for witness in log.witnesses if names == [log.origin, witness.name]), None)
    key = load_note_key(witness.key) if witness else None
    if witness is None or key is None or log_key is None:
        raise QuorumsealError("cosignature.unlisted")
    checkpoint = open_checkpoint(note, log.origin, [log_key])
    found = read_cosignatures(note, [Cosigner(witness.name, key)])
    require(bool(found), "cosignature.unlisted")
    return VerifiedCosignature(
        witness=witness.name, key=witness.key, at=found[0].at, checkpoint=checkpoint, note=note
    )


class UnwitnessedCommit(JsonObject):
    """A commit that can still get a bundle."""

    position: int
    request: Digest
    until: datetime
    missing: int
    witnesses: frozenset[Origin]
    """Who can still help."""

    def awaits(self, witness: str, at: datetime) -> bool:
        return witness in self.witnesses and at < self.until


class CosignedStatus(JsonObject):
    """The newest status entry that a witness has cosigned."""

    witness: Origin
    status: int
    note: int
    """Both are positions."""


class CosignatureTracker(JsonObject):
    """A cosignature covers all earlier status entries, so one position for each witness is enough."""

    commits: tuple[UnwitnessedCommit, ...] = ()
    last_status: int | None = None
    """The position of the newest under this policy."""
    last_status_at: datetime | None = None
    ahead: tuple[CosignedStatus, ...] = ()
    """Fewer than the threshold, and beyond the witnessed status."""
    proving: tuple[CosignedStatus, ...] = ()
    """Those that make the witnessed status, which may be of an earlier policy."""

    @property
    def witnessed_status(self) -> int:
        """Its position, or -1."""
        return min((cosigned_status.status for cosigned_status in self.proving), default=-1)

    @property
    def is_waiting(self) -> bool:
        return bool(self.commits) or (self.last_status or -1) > self.witnessed_status

    def lacks_status(self, witness: str, position: int | None) -> bool:
        own = (cosigned_status.status for cosigned_status in self.ahead if cosigned_status.witness == witness)
        return position is not None and position > max(own, default=self.witnessed_status)

    def with_commit(self, position: int, ceremony: Ceremony, at: datetime) -> "CosignatureTracker":
        request, policy = ceremony.request, ceremony.policy
        commit = UnwitnessedCommit(
            position=position,
            request=request.digest,
            until=min(request.expires, policy.expires) if request.action.releases else request.expires,
            missing=policy.log.threshold,
            witnesses=frozenset(witness.name for witness in policy.log.witnesses),
        )
        return replace(
            self,
            commits=tuple(
                unwitnessed_commit
                for unwitnessed_commit in (*self.commits, commit)
                if at < unwitnessed_commit.until
            ),
        )

    def with_status(self, position: int, at: datetime) -> "CosignatureTracker":
        commits = tuple(commit for commit in self.commits if at < commit.until)
        return replace(self, commits=commits, last_status=position, last_status_at=at)

    def with_log(self, old: LogConfig, new: LogConfig) -> "CosignatureTracker":
        """A bundle is judged by its own policy, so only what both policies list can still help it."""
        if (old.origin, old.key) != (new.origin, new.key):
            return CosignatureTracker()
        kept = {witness.name for witness in new.witnesses if witness in old.witnesses}
        commits = (replace(commit, witnesses=commit.witnesses & kept) for commit in self.commits)
        possible = tuple(commit for commit in commits if len(commit.witnesses) >= commit.missing)
        return CosignatureTracker(commits=possible, proving=self.proving)

    def with_commits_seen(self, witness: str, seen: frozenset[str]) -> "CosignatureTracker":
        commits = (
            replace(commit, missing=commit.missing - 1, witnesses=commit.witnesses - {witness})
            if commit.request in seen
            else commit
            for commit in self.commits
        )
        return replace(self, commits=tuple(commit for commit in commits if commit.missing))

    def with_status_seen(self, seen: CosignedStatus, threshold: int) -> "CosignatureTracker":
        ahead = (
            *(cosigned_status for cosigned_status in self.ahead if cosigned_status.witness != seen.witness),
            seen,
        )
        if len(ahead) < threshold:
            return replace(self, ahead=ahead)
        witnessed = min(cosigned_status.status for cosigned_status in ahead)
        return replace(
            self,
            ahead=tuple(cosigned_status for cosigned_status in ahead if cosigned_status.status > witnessed),
            proving=ahead,
        )
