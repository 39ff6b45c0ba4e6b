# SPDX-License-Identifier: Apache-2.0
"""What the log alone says about a request.  An ordinary release gets none of these findings."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime
from typing import Final
from unicodedata import normalize

from quorumseal.frozen import Frozen
from quorumseal.kernel.entries import Revocation
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.attachments import MISSING_FINDINGS, AttachmentSet
from quorumseal.record.findings import COLLEAGUE_WARNED, Finding
from quorumseal.record.severity import Severity
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.notes import Unreadable, find_superseded
from quorumseal.terminal.formatting import count_text, names_text
from quorumseal.terminal.untrusted_text import visible

REJECTED_BY_YOU: Final = "rejected-by-you"
_SAME_TO_THE_EYE: Final = str.maketrans("oli_-+", "011...")


class RequestContext(Frozen):
    """What the signer's own replica knows about a request."""

    cases: tuple[CeremonyState, ...]
    """All of its version; its own, too, once it is logged."""
    attachments: Mapping[str, Attachment]
    evidence: frozenset[str]
    """The names of the evidence that this machine has."""
    revocations: Mapping[str, Revocation]
    """The product's revocations and holds, by their commits."""
    last_versions: tuple[str, ...] = ()
    """Some that were released of the product, the newest first."""
    sharing_versions: tuple[str, ...] = ()
    """Of a revocation or hold: other releases that have one of its files."""
    unlogged_objector: str | None = None
    """This signer's name, if the journal has a rejection that applies to the request."""


def find_in_log(request: Request, request_context: RequestContext, *, at: datetime) -> Iterator[Finding]:
    if request.on_behalf_of is not None:
        says = f"The machine {request.signer} says that it asks for {request.on_behalf_of}"
        yield Finding(code="by-machine", mark=Severity.CLAIM, says=says)
    for ceremony_state in request_context.cases:
        if ceremony_state.request.digest == request.digest:
            yield from _find_missing_texts(ceremony_state, request_context)
            yield from _find_rejections(ceremony_state)
    if name := request_context.unlogged_objector:
        yield _alarm(REJECTED_BY_YOU, f"{name} rejected these files, but that rejection is not in the log")
    if request.waivers:
        yield _warning("waiver", f"Nobody has to check {names_text(sorted(request.waivers))}")
    if not request.action.releases:
        yield from _find_reach(request, request_context)
        return
    yield from _find_other_requests(request, request_context.cases)
    yield from _find_revocations(request, request_context.revocations, at)
    if not any(
        ceremony_state.is_committed and ceremony_state.request.action.releases
        for ceremony_state in request_context.cases
    ):
        yield from find_odd_version(request.version, request_context.last_versions)
    yield from find_odd_names([subject.name for subject in request.artifacts])


def find_odd_version(version: str, last_versions: Sequence[str]) -> Iterator[Finding]:
    if twins := [each for each in last_versions if each != version and _looks(each) == _looks(version)]:
        yield _warning("look-alike-version", f"Version {version} looks like {twins[0]}, which is released")
    own, last = _numbers(version), _numbers(last_versions[0]) if last_versions else ()
    if own and own < last:
        yield _warning("lower-version", f"Version {version} is lower than the last, {last_versions[0]}")


def find_odd_names(names: Sequence[str]) -> Iterator[Finding]:
    folded = {name: normalize("NFKC", name).casefold().rstrip(". ") for name in names}
    uses = Counter(folded.values())
    if odd := [name for name in names if uses[folded[name]] > 1 or visible(name, limit=len(name)) != name]:
        yield _warning("look-alike-name", f"{count_text(len(odd), 'name')} could be taken for another", odd)


def _find_missing_texts(ceremony_state: CeremonyState, request_context: RequestContext) -> Iterator[Finding]:
    notes = ceremony_state.notes
    if isinstance(notes, Unreadable):  # The review has its own finding for this.
        return
    if notes.reason is not None and notes.reason not in request_context.attachments:
        yield _alarm("reason-missing", f"What {ceremony_state.request.signer} wrote is erased, or withheld")
    if missing := [
        evidence.name for evidence in notes.evidence if evidence.name not in request_context.evidence
    ]:
        yield _warning("evidence-missing", "Evidence is named, but erased or withheld", missing)


def _find_rejections(ceremony_state: CeremonyState) -> Iterator[Finding]:
    if rejecting := ceremony_state.objectors:
        yield _warning("rejected", f"{names_text(sorted(rejecting))} rejected it")


def find_colleagues_warnings(
    ceremony_state: CeremonyState, attached: AttachmentSet, own: Iterable[Finding]
) -> Iterator[Finding]:
    """Yield one finding for all that only others saw: a script must not sign past their words."""
    known = {
        (finding.code, severity)
        for finding in own
        if finding.is_warning
        for severity in (finding.mark, Severity.WARNING)
    }
    theirs = [
        (decision.decision.signer, finding)
        for decision in ceremony_state.ceremony.decisions
        for finding in attached.findings(decision.decision)
        if finding.is_warning
        and finding.code != COLLEAGUE_WARNED
        and (finding.code, finding.mark) not in known
    ]
    if unknown := sorted({name for name, finding in theirs if finding is MISSING_FINDINGS}):
        yield _alarm(MISSING_FINDINGS.code, f"What {names_text(unknown)} found is erased, or withheld")
    if theirs := [(name, finding) for name, finding in theirs if finding is not MISSING_FINDINGS]:
        severity = (
            Severity.CRITICAL
            if any(finding.mark is Severity.CRITICAL for _, finding in theirs)
            else Severity.WARNING
        )
        who, codes = sorted({name for name, _ in theirs}), sorted({finding.code for _, finding in theirs})
        says = f"{names_text(who)} signed with warnings that this machine did not find"
        yield Finding(code=COLLEAGUE_WARNED, mark=severity, says=says, quotes=(", ".join(codes),))


def _find_other_requests(request: Request, cases: Iterable[CeremonyState]) -> Iterator[Finding]:
    others = [
        ceremony_state
        for ceremony_state in cases
        if ceremony_state.request.action.releases and ceremony_state.request.digest != request.digest
    ]
    rejecting: set[str] = set()
    for ceremony_state in others:
        is_settled = (
            ceremony_state.is_committed and ceremony_state.request.action is Action.RELEASE
        )  # a full quorum knew of them
        rejecting = set() if is_settled else rejecting | ceremony_state.objectors
    if rejecting:
        yield _warning("rejected-before", f"{names_text(sorted(rejecting))} rejected this version before")

    differing = [
        ceremony_state
        for ceremony_state in others
        if set(ceremony_state.request.artifacts) != set(request.artifacts)
    ]
    replaced = find_superseded(request)
    if any(ceremony_state.is_committed for ceremony_state in differing):
        yield _warning("other-release", "This version was released before, with other files")
    elif any(
        ceremony_state.ending is None and ceremony_state.request.digest != replaced
        for ceremony_state in differing
    ):
        yield _warning("other-request", "Another request for this version is open, with other files")
    elif differing:
        says = "This version was asked for before, with other files"
        yield Finding(code="earlier-request", mark=Severity.FACT, says=says)


def _find_revocations(
    request: Request, revocations: Mapping[str, Revocation], at: datetime
) -> Iterator[Finding]:
    """A verifier believes ``lifts``, so signers must know what each frees (What signers must check)."""
    if not request.lifts <= revocations.keys():
        yield _alarm("lift-unknown", "It lifts a revocation or hold that this machine has never seen")
    hashes = {subject.digest.sha256 for subject in request.artifacts}
    for commit, revocation in revocations.items():
        what = (
            f"the {'hold' if revocation.until else 'revocation'} of {revocation.product} {revocation.version}"
        )
        has_bytes = bool(revocation.artifacts & hashes)
        if commit in request.lifts:
            frees = "the very bytes that were stopped" if has_bytes else "other bytes than were stopped"
            yield _warning("lift", f"It lifts {what}, for {frees}")
        elif (has_bytes or revocation.version == request.version) and revocation.holds_at(at):
            yield _alarm("stopped", f"It falls under {what}, so consumers will refuse it")
        elif has_bytes:
            yield _warning("held-before", f"It has bytes that were under {what}")


def _find_reach(request: Request, request_context: RequestContext) -> Iterator[Finding]:
    """A revocation stops its bytes under every version, so one of an old version could hit the newest."""
    released = [
        ceremony_state.request
        for ceremony_state in request_context.cases
        if ceremony_state.is_committed and ceremony_state.request.action.releases
    ]
    if not released:
        yield _warning("never-released", f"{request.product} {request.version} was never released")
    own = {artifact.digest for each in released for artifact in each.artifacts}
    if foreign := [subject.name for subject in request.artifacts if subject.digest not in own]:
        yield _alarm("other-files", "It also stops files that this version never had", foreign)
    if request_context.sharing_versions:
        versions = names_text(request_context.sharing_versions)
        yield _warning("shared-files", f"It also stops files of {request.product} {versions}")


def _looks(version: str) -> str:
    return version.casefold().removeprefix("v").translate(_SAME_TO_THE_EYE)


def _numbers(version: str) -> tuple[int, ...]:
    """Schemes differ in all but their first numbers, in which 1.0 is 1.0.0."""
    found = re.match(r"[vV]?(\d+(?:\.\d+)*)", version)
    return tuple(map(int, re.sub(r"(\.0+)+\Z", "", found[1]).split("."))) if found else ()


def _warning(code: str, says: str, quotes: Iterable[str] = ()) -> Finding:
    return Finding(code=code, mark=Severity.WARNING, says=says, quotes=tuple(quotes))


def _alarm(code: str, says: str, quotes: Iterable[str] = ()) -> Finding:
    return Finding(code=code, mark=Severity.CRITICAL, says=says, quotes=tuple(quotes))
