# SPDX-License-Identifier: Apache-2.0
"""What the lists say of each ceremony, and the status of each release; both derived from the log."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

from coordinator.log.policies import Policies
from coordinator.storage import CeremonyRow, EntryRow, OpenedCeremony, Storage
from quorumseal.audit.overview.releases import ReleaseList, releases_in
from quorumseal.audit.replay.population import Period
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.ceremony.rules import next_due
from quorumseal.rules.declarations.revocation import RevokedKey
from quorumseal.rules.entries.chain import Chain
from quorumseal.rules.entries.entries import CONCLUSIONS, EntryType, read_entry
from quorumseal.rules.releases.admission import EarlierCeremony
from quorumseal.rules.releases.ceremony_outline import CeremonyOutline, add_approvals, outline_of
from quorumseal.rules.releases.emergency_limits import PastEmergency
from quorumseal.rules.releases.release_status import Release, status_of
from quorumseal.rules.releases.revoked_approvals import missing_after_revocations
from quorumseal.rules.statements.document import read_statement
from quorumseal.rules.statements.statements import Request
from quorumseal.value import replace

MAX_CEREMONIES_PER_MONTH: Final = 10_000
_MAX_CACHED_OUTLINES: Final = 2 * MAX_CEREMONIES_PER_MONTH


def ceremony_row(chain: Chain, opened_index: int | None, concluded_index: int | None) -> CeremonyRow:
    """Return the projection of a ceremony; None as an index means that it is stored already."""
    request = chain.ceremony.request
    statement = request.statement
    return CeremonyRow(
        ceremony=chain.id,
        product=statement.product,
        version=statement.version,
        kind=statement.kind,
        mode=statement.mode,
        state=chain.ceremony.state,
        requester=request.signer,
        on_behalf_of=statement.on_behalf_of,
        request=request.digest,
        opened_at=statement.opened_at,
        deadline=chain.ceremony.deadline,
        due_at=next_due(chain.ceremony),
        ended_at=chain.ceremony.ended_at,
        stopped_by=chain.ceremony.stopped_by,
        report_due=chain.ceremony.report_due,
        opened_index=opened_index,
        concluded_index=concluded_index,
    )


def past_emergency(earlier: OpenedCeremony) -> PastEmergency:
    row = earlier.row
    return PastEmergency(
        request=_request_in(earlier.opening),
        state=State(row.state),
        vetoed_by=row.stopped_by,
        report_due=row.report_due,
    )


def earlier_ceremony(earlier: OpenedCeremony) -> EarlierCeremony:
    return EarlierCeremony(
        request=earlier.row.request,
        statement=_request_in(earlier.opening),
        state=State(earlier.row.state),
    )


def _request_in(opening: bytes) -> Request:
    statement = read_statement(read_entry(opening).envelope.payload)
    assert isinstance(statement, Request)  # noqa: S101 - it opened a ceremony
    return statement


class Outlines:
    """The status of releases. Each ceremony is read once.

    An open one is read again after new entries, and all are after a key is revoked: an approved release may
    lose its quorum.
    """

    def __init__(self, storage: Storage, policies: Policies) -> None:
        self._storage = storage
        self._policies = policies
        self._known: dict[str, tuple[int, CeremonyOutline]] = {}
        self._revoked: Mapping[str, RevokedKey] = {}

    def read_month(self, period: Period, *, at: datetime) -> ReleaseList | None:
        """Return the releases of a month; None if there are too many to read them at once."""
        ceremonies = self._storage.ceremonies.between(
            period.begin, period.end, limit=MAX_CEREMONIES_PER_MONTH + 1
        )
        return (
            None
            if len(ceremonies) > MAX_CEREMONIES_PER_MONTH
            else releases_in(period, self.read(ceremonies), at=at)
        )

    def read(self, ceremonies: Sequence[str]) -> list[CeremonyOutline]:
        revoked = self._policies.chain.signers.revoked
        if revoked != self._revoked or len(self._known) > _MAX_CACHED_OUTLINES:
            self._known, self._revoked = {}, revoked
        known = self._known
        still_open = [each for each in ceremonies if each in known and known[each][1].state is State.OPEN]
        lengths = self._storage.log.lengths(still_open) if still_open else {}
        moved = {each for each, length in lengths.items() if known[each][0] != length}
        chains = self._storage.log.chains([each for each in ceremonies if each not in known or each in moved])
        known |= {ceremony: (len(chain), self._outline(chain)) for ceremony, chain in chains.items()}
        return [known[each][1] for each in ceremonies]

    def read_releases(self, rows: Sequence[CeremonyRow], *, at: datetime) -> Mapping[str, Release]:
        versions = self._storage.ceremonies.of_versions({(row.product, row.version) for row in rows})
        stand: dict[str, Release] = {}
        for about in versions.values():
            outlines = self.read([row.ceremony for row in about])
            stand |= {e.request.ceremony: status_of(e, outlines, at=at) for e in outlines}
        return stand

    def _outline(self, chain: Sequence[EntryRow]) -> CeremonyOutline:
        ended = next((place for place, row in enumerate(chain) if row.type in CONCLUSIONS), 0)
        rejected = chain[ended].type == EntryType.REJECTED  # the entry before it is the rejection itself
        telling = [chain[0], *chain[max(ended - rejected, 1) : ended + 1]]
        outline = outline_of([read_entry(row.payload) for row in telling])
        policy = self._policies.find(outline.request.context.policy.digest).policy
        decided = (read_entry(row.payload) for row in chain[:ended] if row.type == EntryType.DECIDED)
        outline, signers = add_approvals(outline, decided, policy), policy.signers
        people = {outline.request.context.signer, *(name for _, seated in outline.seats for name in seated)}
        keys = {key.key.key_id for name in people for key in signers[name].keys}
        revoked = [each for key, each in self._revoked.items() if key in keys]
        if outline.seats and revoked:
            return replace(
                outline, short=missing_after_revocations(self._policies.replay(chain).ceremony, revoked)
            )
        return outline
