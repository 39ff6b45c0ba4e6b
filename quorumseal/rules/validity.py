# SPDX-License-Identifier: Apache-2.0
"""How a committed release stands now: what ``verify`` says of all its artifacts, with the newest status."""

from collections.abc import Iterable
from datetime import datetime
from enum import StrEnum

from quorumseal.frozen import Frozen
from quorumseal.kernel.commit import Commit
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.policy import RevokedKey
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status import VerifiedStatus
from quorumseal.kernel.tally import count
from quorumseal.kernel.trust import TrustFile
from quorumseal.kernel.verifier import VerificationInput, check_not_revoked, verify
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.outcomes import is_listed, lies_within
from quorumseal.rules.state import LogState, revocations_of


class Validity(StrEnum):
    """Of several that hold, the first counts.  It is the one that lasts, and says what to do."""

    REVOKED = "revoked"
    UNLISTED = "unlisted"
    """A new log has not inherited it."""
    REVOKED_KEY = "revoked-key"
    """Its request, quorum or cosignatures need a key that was stolen by then."""
    UNWITNESSED = "unwitnessed"
    """It has no bundle, and will never get one."""
    LAPSED = "lapsed"
    HELD = "held"
    AWAITS_WITNESS = "awaits-witness"
    PROVISIONAL = "provisional"
    GOOD = "good"


class ValidityResult(Frozen):
    """The condition of a committed release, and why."""

    condition: Validity
    until: datetime | None
    """The end of its hold, or else of its break-glass."""
    revocations: tuple[Outcome, ...]
    """The revocations and running holds that apply to it."""
    void_keys: frozenset[str]
    """The ids of the revoked keys that do not count for it."""


def standing_of(case: CeremonyState, state: LogState, history: LogHistory, *, at: datetime) -> ValidityResult:
    """Judge a committed release or break-glass as V3 to V7 do."""
    ceremony, policy, listed = case.ceremony, state.policy, is_listed(case, state.inherited)
    applying = applying_to(case.request, revocations_of(state, history, case.request.product), at=at)
    ends = [each.revocation.until for each in applying if each.revocation]
    void = find_void_keys(case, policy.revoked_keys, state, history)
    is_awaited = any(
        each.request == case.request.digest and at < each.until for each in state.witnessing.commits
    )
    holds = {
        Validity.REVOKED: None in ends,
        Validity.UNLISTED: not listed,
        Validity.REVOKED_KEY: needs_any_of(case, void),
        Validity.UNWITNESSED: not (case.is_witnessed or is_awaited),
        Validity.LAPSED: ceremony.until is not None
        and not (at < ceremony.until and count(ceremony, policy).is_approved),
        Validity.HELD: bool(ends),
        Validity.AWAITS_WITNESS: not case.is_witnessed,
        Validity.PROVISIONAL: ceremony.until is not None,
        Validity.GOOD: True,
    }
    condition = next(each for each in Validity if holds[each])
    until = max(filter(None, ends)) if condition is Validity.HELD else ceremony.until
    return ValidityResult(condition=condition, until=until, revocations=applying, void_keys=void)


def find_void_keys(
    case: CeremonyState, revoked: Iterable[RevokedKey], state: LogState, history: LogHistory
) -> frozenset[str]:
    """Return the ids of those revoked keys that do not count for a commit."""
    if not is_listed(case, state.inherited):
        return frozenset()
    return frozenset(
        key.id for key in revoked if not lies_within(case, key.good_until, state.inherited, history)
    )


def needs_any_of(case: CeremonyState, keys: frozenset[str]) -> bool:
    """Return whether a commit would lack its request, its quorum, or its cosignatures without these keys."""
    ceremony, log = case.ceremony, case.ceremony.policy.log
    witnesses = sum(
        witness.name in case.witnessed and witness.key.id not in keys for witness in log.witnesses
    )
    return bool(keys) and (
        not count(ceremony, ceremony.policy, keys).is_approved
        or (case.is_witnessed and witnesses < log.threshold)
    )


def applying_to(request: Request, revocations: Iterable[Outcome], *, at: datetime) -> tuple[Outcome, ...]:
    """V6.  Return the revocations and running holds of a request's version or bytes that it does not lift."""
    hashes = {each.digest.sha256 for each in request.artifacts}
    return tuple(
        each
        for each in revocations
        if each.commit not in request.lifts
        and (about := each.revocation) is not None
        and about.holds_at(at)
        and about.product == request.product
        and (about.version == request.version or about.artifacts & hashes)
    )


def open_whole_release(
    bundle: bytes,
    trust: TrustFile,
    *,
    status: VerifiedStatus | None,
    at: datetime,
    allow_break_glass: bool = False,
) -> Commit:
    """V, for whoever vouches for all artifacts of a release without having them."""
    question = VerificationInput(files=(), needs_files=False, allow_break_glass=allow_break_glass)
    commit = verify(bundle, trust, question, status=status, at=at).commit
    if status is not None:
        request = commit.ceremony.request
        check_not_revoked(request, {each.digest.sha256 for each in request.artifacts}, status, at)
    return commit
