# SPDX-License-Identifier: Apache-2.0
"""One ceremony in a record: what was asked, who sits where, who is awaited, and what they found."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from datetime import datetime, timedelta
from functools import cache

from quorumseal.frozen import Frozen, Hidden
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
from quorumseal.rules.termination import commits_at, find_end_reason, last_chance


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
    lasts: Hidden[timedelta | None]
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
    findings: Hidden[tuple[SharedFinding, ...]]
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
        phones = {approval.who for role in self.seats for approval in role.signed if approval.by_passkey}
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
    for ceremony_state in cases:
        alike[_subject_of(ceremony_state)] += (
            decision.decision for decision in ceremony_state.ceremony.decisions
        )
    findings = {subject: merge_findings(each, attached) for subject, each in alike.items()}
    broken_glass = False
    for ceremony_state in cases:
        request, ceremony = ceremony_state.request, ceremony_state.ceremony
        # A coordinator that is gone has not written the ending.  Only a commit must be written to count.
        due = None if ceremony_state.ending else find_end_reason(ceremony_state, state, history, at=at)
        end_reason = ceremony_state.ending or (None if due is EndReason.COMMITTED else due)
        if end_reason is None:
            tally, turns = tally_of(ceremony, state.blocked), whose_turn(ceremony_state, state)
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
                NamedDigest(
                    name=subject.name, digest=f"sha256:{subject.digest.sha256.hex()}", uri=subject.uri
                )
                for subject in request.artifacts
            ),
            waivers=tuple(sorted(request.waivers)),
            lifts=tuple(sorted(request.lifts)),
            lasts=ceremony.rule.lasts if ceremony.rule else None,
            is_open=end_reason is None,
            asked_at=ceremony_state.chain[0].entry.at,
            ended_at=ceremony_state.ended_at,
            deadline=min(ceremony_state.deadline, last_chance(ceremony)),
            commits_at=None if end_reason else commits_at(ceremony_state, state),
            ending=end_reason,
            is_interrupted=ceremony_state.is_interrupted,
            ended_by=_find_enders(ceremony_state, tally, end_reason),
            seats=_record_seats(ceremony_state, tally, turns, attached),
            findings=findings[_subject_of(ceremony_state)],
        )
        if ceremony_state.is_committed and request.action.releases:
            broken_glass = request.action is Action.BREAK_GLASS


def _subject_of(ceremony_state: CeremonyState) -> object:
    request = ceremony_state.request
    return request.action.releases, frozenset(subject.digest for subject in request.artifacts)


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


def _find_enders(
    ceremony_state: CeremonyState, tally: Tally, end_reason: EndReason | None
) -> tuple[str, ...]:
    """Why a ceremony was aborted is the coordinator's word, so a name stands here only for a signature."""
    if end_reason is EndReason.REJECTED:
        noes = (
            decision.decision
            for decision in ceremony_state.ceremony.decisions
            if isinstance(decision.decision, Rejection)
        )
        return tally.vetoed_by or tuple(sorted({rejection.signer for rejection in noes}))
    return tally.cancelled_by if end_reason is EndReason.CANCELLED else ()


def _record_seats(
    ceremony_state: CeremonyState, tally: Tally, turns: Mapping[str, tuple[str, ...]], attached: AttachmentSet
) -> tuple[RoleRecord, ...]:
    approvals: dict[str, list[tuple[datetime, SignedDecision]]] = defaultdict(list)
    for logged, signed in zip(ceremony_state.chain[1:], ceremony_state.ceremony.decisions, strict=False):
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
            despite=tuple(
                dict.fromkeys(code for decision in decisions for code in attached.despite(decision))
            ),
            wrote=next((reason for reason in reversed(reasons) if reason is not None), None),
        )

    return tuple(
        RoleRecord(
            role=role_tally.role,
            needs=role_tally.threshold,
            signed=tuple(map(seated, role_tally.signers)),
            awaits=turns.get(role_tally.role, ()),
        )
        for role_tally in tally.seats
    )
