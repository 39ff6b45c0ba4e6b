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


def standing_of(
    ceremony_state: CeremonyState, state: LogState, history: LogHistory, *, at: datetime
) -> ValidityResult:
    """Judge a committed release or break-glass as V3 to V7 do."""
    ceremony, policy, listed = (
        ceremony_state.ceremony,
        state.policy,
        is_listed(ceremony_state, state.inherited),
    )
    applying = applying_to(
        ceremony_state.request, revocations_of(state, history, ceremony_state.request.product), at=at
    )
    ends = [outcome.revocation.until for outcome in applying if outcome.revocation]
    void = find_void_keys(ceremony_state, policy.revoked_keys, state, history)
    is_awaited = any(
        commit.request == ceremony_state.request.digest and at < commit.until
        for commit in state.cosignatures.commits
    )
    holds = {
        Validity.REVOKED: None in ends,
        Validity.UNLISTED: not listed,
        Validity.REVOKED_KEY: needs_any_of(ceremony_state, void),
        Validity.UNWITNESSED: not (ceremony_state.is_witnessed or is_awaited),
        Validity.LAPSED: ceremony.until is not None
        and not (at < ceremony.until and count(ceremony, policy).is_approved),
        Validity.HELD: bool(ends),
        Validity.AWAITS_WITNESS: not ceremony_state.is_witnessed,
        Validity.PROVISIONAL: ceremony.until is not None,
        Validity.GOOD: True,
    }
    condition = next(validity for validity in Validity if holds[validity])
    until = max(filter(None, ends)) if condition is Validity.HELD else ceremony.until
    return ValidityResult(condition=condition, until=until, revocations=applying, void_keys=void)


def find_void_keys(
    ceremony_state: CeremonyState, revoked: Iterable[RevokedKey], state: LogState, history: LogHistory
) -> frozenset[str]:
    """Return the ids of those revoked keys that do not count for a commit."""
    if not is_listed(ceremony_state, state.inherited):
        return frozenset()
    return frozenset(
        key.id for key in revoked if not lies_within(ceremony_state, key.good_until, state.inherited, history)
    )


def needs_any_of(ceremony_state: CeremonyState, keys: frozenset[str]) -> bool:
    """Return whether a commit would lack its request, its quorum, or its cosignatures without these keys."""
    ceremony, log = ceremony_state.ceremony, ceremony_state.ceremony.policy.log
    witnesses = sum(
        witness.name in ceremony_state.witnessed and witness.key.id not in keys for witness in log.witnesses
    )
    return bool(keys) and (
        not count(ceremony, ceremony.policy, keys).is_approved
        or (ceremony_state.is_witnessed and witnesses < log.threshold)
    )


def applying_to(request: Request, revocations: Iterable[Outcome], *, at: datetime) -> tuple[Outcome, ...]:
    """V6.  Return the revocations and running holds of a request's version or bytes that it does not lift."""
    hashes = {subject.digest.sha256 for subject in request.artifacts}
    return tuple(
        outcome
        for outcome in revocations
        if outcome.commit not in request.lifts
        and (about := outcome.revocation) is not None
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
    inputs = VerificationInput(files=(), needs_files=False, allow_break_glass=allow_break_glass)
    commit = verify(bundle, trust, inputs, status=status, at=at).commit
    if status is not None:
        request = commit.ceremony.request
        check_not_revoked(request, {subject.digest.sha256 for subject in request.artifacts}, status, at)
    return commit
