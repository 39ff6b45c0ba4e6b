# SPDX-License-Identifier: Apache-2.0
"""What every question looks at: a replayed log, a period, and the attachments that can be had."""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from datetime import datetime
from functools import cached_property
from itertools import islice
from typing import Final, TypeAlias

from quorumseal.governance.policy_config import witness_owner
from quorumseal.kernel.signers import Key
from quorumseal.record.attachments import AttachmentSet
from quorumseal.record.record import ReleaseRecord, digests_to_read, make_record
from quorumseal.rules import index_keys
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.cosignatures import open_sighting
from quorumseal.rules.policies import LoggedPolicy
from quorumseal.rules.policy_settings import agent_keys_of
from quorumseal.wire.transfer_files import SplitViewProof
from quorumseal_addons.audit.log_verification.coordinator_violations import Violation
from quorumseal_addons.audit.log_verification.period import Period
from quorumseal_addons.audit.log_verification.replay import Replay
from quorumseal_addons.audit.log_verification.temporary_store import AttachmentKind
from quorumseal_addons.audit.log_verification.trees import MerkleTreeCache

Fetcher: TypeAlias = Callable[[Collection[str]], Mapping[str, Attachment]]
_TEXTS_AT_ONCE: Final = 200


class AuditContext:
    """All is said as of the last entry, so the same log gives the same answers, on any day and machine."""

    def __init__(
        self, replay: Replay, period: Period, fetch: Fetcher | None = None, *, is_partial: bool = False
    ) -> None:
        self.replay, self.period, self.fetch = replay, period, fetch
        self.state, self.store, self.trees = replay.state, replay.store, MerkleTreeCache(replay)
        self.at = replay.state.witness_state.at
        self.breaches: list[Violation] = [
            violation for violation in replay.conduct.breaches if period.has(violation.at)
        ]
        self.forks: dict[str, SplitViewProof] = {}
        """Those that convict, by what they prove."""
        self.doubts: list[str] = [
            f"This version cannot read {content}, so the audit is incomplete. Upgrade Quorumseal"
            for content, times in replay.conduct.unreadable.items()
            if any(map(period.has, times))
        ]
        """Why the answer may be incomplete."""
        self.remarks: list[str] = [
            f"This version cannot read the notes of a rejection or block that {signer} signed"
            for signer, times in replay.conduct.unreadable_stops.items()
            if any(map(period.has, times))
        ]
        """Facts that do not affect the answer."""
        self._is_partial = is_partial
        """Whether it has only the attachments that some agent happened to read."""
        self.lacked_attachments = False
        self._unavailable: set[str] = set()

    def attachments(self, digests: Collection[str]) -> dict[str, Attachment]:
        self._fetch_missing(digests)
        self.lacked_attachments |= any(map(self.may_lack, digests))
        found = ((digest, self.store.use_attachment(digest)) for digest in digests)
        return {digest: attachment for digest, attachment in found if attachment is not None}

    def may_lack(self, digest: str | None) -> bool:
        """Whether an attachment is absent, and that says nothing."""
        return self._is_partial and bool(digest) and not self.store.has_attachment(digest or "")

    def fetch_texts(self) -> None:
        """Ask for the period's texts and findings in few calls, and not for each by itself."""
        named = (
            reference
            for reference in self.store.mentions()
            if reference.content is not AttachmentKind.EVIDENCE
        )
        digests = (
            reference.digest for reference in named if reference.digest and self.period.has(reference.at)
        )
        while self.fetch and (some := list(islice(digests, _TEXTS_AT_ONCE))):
            self._fetch_missing(some)

    def _fetch_missing(self, digests: Collection[str]) -> None:
        unasked = (digest for digest in digests if digest not in self._unavailable)
        if self.fetch and (missing := {each for each in unasked if not self.store.has_attachment(each)}):
            fetched = self.fetch(missing)
            for attachment in fetched.values():
                self.store.keep(attachment)
            self._unavailable |= missing - fetched.keys()

    def attached(self, ceremony_state: CeremonyState) -> AttachmentSet:
        return AttachmentSet(self.attachments(digests_to_read([ceremony_state])))

    def text(self, digest: str | None) -> str | None:
        return AttachmentSet(self.attachments([digest] if digest else [])).text(digest)

    def cases(self, label: str) -> Iterator[CeremonyState]:
        """Yield each case once that has an entry with this label."""
        return self.load(stored.entry.ceremony or "" for stored in self.store.scan(label))

    def load(self, requests: Iterable[str]) -> Iterator[CeremonyState]:
        return map(self.store.case, dict.fromkeys(requests))

    def committed(self, cases: Iterable[CeremonyState]) -> Iterator[CeremonyState]:
        """Yield those that were committed in the period."""
        return (
            ceremony_state
            for ceremony_state in cases
            if ceremony_state.is_committed and self.period.has(ceremony_state.chain[-1].entry.at)
        )

    def record(self, product: str, version: str) -> ReleaseRecord:
        cases = list(self.cases(index_keys.requests(product, version)))
        return make_record(
            cases, self.state, self.store, self.attachments(digests_to_read(cases)), at=self.at
        )

    def policies(self) -> Iterator[LoggedPolicy]:
        return (
            LoggedPolicy.of(stored.position, stored.entry) for stored in self.store.scan(index_keys.POLICIES)
        )

    @cached_property
    def owners(self) -> dict[str, tuple[str, Key]]:
        """Whose each key is or was, by its id.  A revoked key is in no present list, and still has a name."""
        found: dict[str, tuple[str, Key]] = {}
        for logged in self.policies():
            policy = logged.policy
            held = [
                *(
                    (signer.name, key)
                    for signer in (*policy.signers, *logged.root.signers)
                    for key in signer.keys
                ),
                *((key.name, key.key) for key in agent_keys_of(policy)),
                *((witness_owner(witness.name), witness.key) for witness in policy.log.witnesses),
                *(("the release key", key.key) for key in policy.release_keys),
                ("the coordinator", policy.log.key),
            ]
            for name, key in held:
                found.setdefault(key.id, (name, key))
        return found

    @cached_property
    def witnessed_until(self) -> datetime | None:
        """When a witness last cosigned.  What came later has only the log's key behind it."""
        for logged in self.store.find(index_keys.COSIGNATURES, newest=1):
            policy = next(
                policy.policy for policy in self.policies() if policy.policy.digest == logged.entry.policy
            )
            return open_sighting(logged.entry, policy.log).at
        return None
