# SPDX-License-Identifier: Apache-2.0
"""One ceremony in a record: what was asked, who sits where, who is awaited, and what they found."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from datetime import datetime, timedelta
from functools import cache

from quorumseal.frozen import Frozen, field
from quorumseal.kernel.ceremony import SignedDecision
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Approval, Decision, Rejection
from quorumseal.kernel.tally import Tally, count
from quorumseal.record.attachments import AttachmentSet
from quorumseal.record.findings import Finding, arrange_findings
from quorumseal.rules.ceremony_state import CeremonyState, EndReason
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.pending_approvers import tally_of, whose_turn
from quorumseal.rules.state import LogState
from quorumseal.rules.termination import commits_at, find_ending, last_chance


class NamedDigest(Frozen):
    """An artifact, or evidence."""

    name: str
    digest: str
    uri: str | None = None
    """Where an image is; its platforms have the same."""


class SharedFinding(Frozen):
    """A finding with all who signed it.  Findings add up: none cancels another."""

    finding: Finding
    signed_by: tuple[str, ...]


class CountedApproval(Frozen):
    """An approval that has a seat."""

    who: str
    by_passkey: bool
    at: datetime
    despite: tuple[str, ...]
    """The codes of the warnings that were shown."""
    wrote: str | None = None
    is_renewed: bool = False
    """Whether it repeats an approval from before a policy change, without a new review."""


class RoleRecord(Frozen):
    """One role of a quorum."""

    role: str
    needs: int
    signed: tuple[CountedApproval, ...]
    awaits: tuple[str, ...]
    """Whose turn it is; nobody whose keys are blocked."""


class RequestRecord(Frozen):
    """One ceremony of the release."""

    digest: str
    action: Action
    ratifies: bool
    requester: str
    by_machine: str | None
    """The machine that asked in the requester's name."""
    reason: str | None
    files: tuple[NamedDigest, ...]
    waivers: tuple[str, ...]
    lifts: tuple[str, ...]
    lasts: timedelta | None = field(repr=False)
    is_open: bool
    asked_at: datetime
    ended_at: datetime | None
    """Once the log says that it has ended."""
    deadline: datetime
    commits_at: datetime | None
    """The end of its veto window, once that runs."""
    ending: EndReason | None
    is_interrupted: bool
    """Whether a policy change ended it."""
    ended_by: tuple[str, ...]
    seats: tuple[RoleRecord, ...]
    findings: tuple[SharedFinding, ...] = field(repr=False)
    """Of all requests for the same, so that asking again washes no warning away."""

    @property
    def kind(self) -> str:
        """As people call it."""
        if self.ratifies:
            return "ratification"
        return "revocation" if self.action is Action.REVOKE else str(self.action)

    @property
    def awaits(self) -> tuple[str, ...]:
        return tuple(sorted({name for role in self.seats for name in role.awaits}))

    @property
    def is_in_veto_window(self) -> bool:
        """Whether only a veto can stop it. Under unreadable settings, ``commits_at`` is unknown."""
        return self.is_open and self.action is Action.BREAK_GLASS and not self.missing

    def as_found(self, shared: SharedFinding) -> SharedFinding:
        """A phone looks into no file: it signs that it was shown what others found."""
        phones = {each.who for role in self.seats for each in role.signed if each.by_passkey}
        finders = tuple(name for name in shared.signed_by if name not in phones)
        return SharedFinding(finding=shared.finding, signed_by=finders or shared.signed_by)

    @property
    def missing(self) -> int:
        """How many seats are empty."""
        return sum(role.needs - len(role.signed) for role in self.seats)


def record_requests(
    cases: Sequence[CeremonyState],
    void: Mapping[str, Set[str]],
    state: LogState,
    history: LogHistory,
    attached: AttachmentSet,
    *,
    at: datetime,
) -> Iterator[RequestRecord]:
    """Yield the record of each case.  ``void`` has the revoked keys that do not count for a committed one."""
    alike: dict[object, list[Decision]] = defaultdict(list)
    for case in cases:
        alike[_subject_of(case)] += (each.decision for each in case.ceremony.decisions)
    findings = {subject: merge_findings(each, attached) for subject, each in alike.items()}
    broken_glass = False
    for case in cases:
        request, ceremony = case.request, case.ceremony
        # A coordinator that is gone has not written the ending.  Only a commit must be written to count.
        due = None if case.ending else find_ending(case, state, history, at=at)
        ending = case.ending or (None if due is EndReason.COMMITTED else due)
        if ending is None:
            tally, turns = tally_of(ceremony, state.blocked), whose_turn(case, state)
        else:
            tally, turns = count(ceremony, ceremony.policy, void.get(request.digest, frozenset())), {}
        yield RequestRecord(
            digest=request.digest,
            action=request.action,
            ratifies=broken_glass and request.action is Action.RELEASE,
            requester=request.on_behalf_of or request.signer,
            by_machine=request.on_behalf_of and request.signer,
            reason=attached.reason(request),
            files=tuple(
                NamedDigest(name=each.name, digest=f"sha256:{each.digest.sha256.hex()}", uri=each.uri)
                for each in request.artifacts
            ),
            waivers=tuple(sorted(request.waivers)),
            lifts=tuple(sorted(request.lifts)),
            lasts=ceremony.rule.lasts if ceremony.rule else None,
            is_open=ending is None,
            asked_at=case.chain[0].entry.at,
            ended_at=case.ended_at,
            deadline=min(case.deadline, last_chance(ceremony)),
            commits_at=None if ending else commits_at(case, state),
            ending=ending,
            is_interrupted=case.is_interrupted,
            ended_by=_find_enders(case, tally, ending),
            seats=_record_seats(case, tally, turns, attached),
            findings=findings[_subject_of(case)],
        )
        if case.is_committed and request.action.releases:
            broken_glass = request.action is Action.BREAK_GLASS


def _subject_of(case: CeremonyState) -> object:
    request = case.request
    return request.action.releases, frozenset(each.digest for each in request.artifacts)


def merge_findings(decisions: Iterable[Decision], attached: AttachmentSet) -> tuple[SharedFinding, ...]:
    """Return each finding once, the worst first."""
    found_by: dict[str, list[Finding]] = defaultdict(list)
    for decision in decisions:
        found_by[decision.signer] += attached.findings(decision)
    signers: dict[Finding, list[str]] = defaultdict(list)
    arrange = cache(arrange_findings)  # most have found the same
    for name, found in sorted(found_by.items()):
        for finding in arrange(tuple(found)):  # bounded for each signer, however often they decide
            signers[finding].append(name)
    worst_first = sorted(signers, key=lambda finding: finding.mark.rank)
    return tuple(SharedFinding(finding=each, signed_by=tuple(signers[each])) for each in worst_first)


def _find_enders(case: CeremonyState, tally: Tally, ending: EndReason | None) -> tuple[str, ...]:
    """Why a ceremony was aborted is the coordinator's word, so a name stands here only for a signature."""
    if ending is EndReason.REJECTED:
        noes = (each.decision for each in case.ceremony.decisions if isinstance(each.decision, Rejection))
        return tally.vetoed_by or tuple(sorted({each.signer for each in noes}))
    return tally.cancelled_by if ending is EndReason.CANCELLED else ()


def _record_seats(
    case: CeremonyState, tally: Tally, turns: Mapping[str, tuple[str, ...]], attached: AttachmentSet
) -> tuple[RoleRecord, ...]:
    approvals: dict[str, list[tuple[datetime, SignedDecision]]] = defaultdict(list)
    for logged, signed in zip(case.chain[1:], case.ceremony.decisions, strict=False):
        if isinstance(signed.decision, Approval):
            approvals[signed.decision.signer].append((logged.entry.at, signed))

    def seated(name: str) -> CountedApproval:
        """A second, calmer approval takes no warning back."""
        decisions = [signed.decision for _, signed in approvals[name]]
        reasons = [attached.reason(decision) for decision in decisions]
        return CountedApproval(
            who=name,
            by_passkey=name in tally.by_passkey,
            is_renewed=all(map(attached.renews, decisions)),
            at=approvals[name][-1][0],
            despite=tuple(dict.fromkeys(code for each in decisions for code in attached.despite(each))),
            wrote=next((reason for reason in reversed(reasons) if reason is not None), None),
        )

    return tuple(
        RoleRecord(
            role=each.role,
            needs=each.threshold,
            signed=tuple(map(seated, each.signers)),
            awaits=turns.get(each.role, ()),
        )
        for each in tally.seats
    )
