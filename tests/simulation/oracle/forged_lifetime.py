# SPDX-License-Identifier: Apache-2.0
"""Models which proofs may be post-quantum at any point in a history, and what a forger may achieve.

The model of ``org_lifetime`` decides ordinary acceptance, with ``usable_laptops`` in the place of the stolen
laptops. This module adds rule V8 and limit 16.
"""

from collections.abc import Iterator, Sequence, Set

from tests.simulation.oracle import promise
from tests.simulation.oracle.history import (
    ROOT_SEATS,
    SEATS,
    ApprovedAction,
    Consumer,
    Forgery,
    PolicyPeriod,
    Status,
)
from tests.simulation.oracle.org_lifetime import (
    deciding_status,
    judge_forgery,
    newest_period,
    progress_of,
    unchanged_members,
    void_laptops,
)
from tests.simulation.oracle.signatures import Algorithm, Verdicts, judge_requirement


def usable_laptops(era: PolicyPeriod, stolen: Set[str], broken: Algorithm | None) -> frozenset[str]:
    """Return the laptops for which the attacker can sign in a period. Breaking ML-DSA adds none."""
    return frozenset(stolen) | (era.team - era.hybrid if broken is Algorithm.CLASSICAL else frozenset())


def judge_status_strength(consumer: Consumer, status: Status, *, is_post_quantum: bool) -> Iterator[str]:
    """Check whether a status file that opened is post-quantum."""
    weaknesses = [*_weaknesses_of_status(consumer, status)]
    promise(not (is_post_quantum and weaknesses), f"no status is post-quantum if {' and '.join(weaknesses)}")
    promise(is_post_quantum or bool(weaknesses), "a status that hybrid keys back is post-quantum")
    if status.forgers is not None and len(status.cosigners & status.era.team) < status.era.threshold:
        yield "granted: forged classical witnesses make a status"


def judge_release_strength(
    consumer: Consumer, statuses: Sequence[Status], act: ApprovedAction, verdicts: Verdicts
) -> Iterator[str]:
    """Check whether the proof of a real release is post-quantum."""
    judge_requirement(verdicts)
    if not verdicts.is_accepted:
        return
    weaknesses = [*_weaknesses_of_trust(consumer, statuses, act.era), *_weaknesses_of_act(statuses, act)]
    yield from weaknesses
    if not verdicts.is_post_quantum:
        is_tampered = any(status.forgers is not None for status in statuses)
        promise(is_tampered or bool(weaknesses), "an honest release by hybrid keys is post-quantum")
        return
    promise(not weaknesses, f"no proof is post-quantum if {' and '.join(weaknesses)}")
    yield "a post-quantum proof"
    if any(not period.hybrid for period in _periods_up_to(act.era)):
        yield "a post-quantum proof after a classical first root"
    if any(_weaknesses_of_policy(act.era)):
        yield "granted by limit 16: a later policy vouches for a classical one"


def judge_forgery_strength(
    consumer: Consumer, statuses: Sequence[Status], forgery: Forgery, stolen: Set[str], verdicts: Verdicts
) -> Iterator[str]:
    """Check that a forgery is post-quantum only if thieves of hybrid laptops could have made it alone."""
    judge_requirement(verdicts)
    era = forgery.era
    seats = ROOT_SEATS if forgery.has_own_policy else SEATS[forgery.action]
    if verdicts.is_accepted and len(stolen & era.team) < seats:
        yield f"granted: classical keys forge a {'policy' if forgery.has_own_policy else 'release'}"
    if not verdicts.is_post_quantum:
        return
    list(judge_forgery(consumer, statuses, forgery, stolen & era.hybrid, is_accepted=True))
    if not forgery.has_own_policy:
        weaknesses = [*_weaknesses_of_trust(consumer, statuses, era)]
    else:
        weaknesses = [*_weaknesses_of_roots(consumer, era)]
        if not forgery.has_own_status:
            weaknesses += _weaknesses_of_deciding_status(consumer, statuses)
    promise(not weaknesses, f"no proof is post-quantum if {' and '.join(weaknesses)}")
    yield "granted: stolen hybrid laptops make a post-quantum proof"


def judge_trust_update(
    consumer: Consumer,
    era: PolicyPeriod,
    stolen: Set[str],
    broken: Algorithm,
    *,
    requires_post_quantum: bool,
) -> Iterator[str]:
    """Check a ``trust update`` that pinned a policy which the attacker signed under this period's root."""
    promise(era.root >= consumer.pinned.root, "a root deceives nobody who knows of the next")
    usable = usable_laptops(era, stolen, broken)
    promise(len(usable & era.team) >= ROOT_SEATS, "a policy needs the quorum of its root")
    if requires_post_quantum:
        is_theft = len(stolen & era.team & era.hybrid) >= ROOT_SEATS
        promise(
            is_theft and not any(_weaknesses_of_roots(consumer, era)),
            "with post_quantum_required, trust update pins nothing that a forger could have signed",
        )
    elif len(stolen & era.team) < ROOT_SEATS:
        yield "granted by limit 16: trust update pins a forgery"


def judge_tampered_status(
    era: PolicyPeriod, stolen: Set[str], broken: Algorithm, *, has_log_key: bool, adds_hold: bool
) -> Iterator[str]:
    """Check a true status that opened although the attacker signed it, and perhaps added a hold."""
    if not has_log_key:
        promise(broken is Algorithm.CLASSICAL and "log" not in era.hybrid, "a status needs the log's key")
        yield "granted: a classical log key is forged"
    if adds_hold:
        usable = usable_laptops(era, stolen, broken)
        promise(len(usable & era.team) >= SEATS["hold"], "a recent hold needs its quorum")
        if len(stolen & era.team) < SEATS["hold"]:
            yield "granted: classical keys forge a hold"


def _weaknesses_of_trust(consumer: Consumer, statuses: Sequence[Status], era: PolicyPeriod) -> Iterator[str]:
    """Yield the reasons why this consumer has no post-quantum path to the policy of a period."""
    yield from _weaknesses_of_deciding_status(consumer, statuses)
    status = deciding_status(statuses)
    if status is None or status.era.number < era.number:
        yield from _weaknesses_of_roots(consumer, era)
        yield from _weaknesses_of_policy(era)


def _weaknesses_of_deciding_status(consumer: Consumer, statuses: Sequence[Status]) -> list[str]:
    """Return the weaknesses of the newest status. If several are equally new, any of them may decide."""
    newest = max(map(progress_of, statuses), default=None)
    tied = (
        [*_weaknesses_of_status(consumer, status)] for status in statuses if progress_of(status) == newest
    )
    return min(tied, key=len, default=[])


def _weaknesses_of_status(consumer: Consumer, status: Status) -> Iterator[str]:
    era = status.era
    yield from _weaknesses_of_roots(consumer, era)
    yield from _weaknesses_of_policy(era)
    if len(status.cosigners & era.team & era.hybrid) < era.threshold:
        yield "the status needed a classical witness"


def _weaknesses_of_roots(consumer: Consumer, era: PolicyPeriod) -> Iterator[str]:
    for period in _periods_up_to(era):
        former = period.previous
        is_on_path = former is not None and consumer.pinned.root <= former.root < period.root
        if former and is_on_path and len(period.signed_by & former.hybrid) < ROOT_SEATS:
            yield "a root needed a classical key"


def _weaknesses_of_policy(era: PolicyPeriod) -> Iterator[str]:
    if len(era.signed_by & era.hybrid) < ROOT_SEATS:
        yield "the policy needed a classical key"


def _weaknesses_of_act(statuses: Sequence[Status], act: ApprovedAction) -> Iterator[str]:
    newest = newest_period(act.era, deciding_status(statuses))
    counted = act.era.hybrid - void_laptops(newest, act)
    if act.requester not in counted:
        yield "the request needed a classical key"
    if act.action == "break-glass":
        approvers = act.approvers & unchanged_members(act.era, newest)
    else:
        approvers = act.approvers
    if len(approvers & counted) < SEATS[act.action]:
        yield "the quorum needed a classical key"
    if len(act.witnesses & counted) < act.era.threshold:
        yield "the commit needed a classical witness"


def _periods_up_to(era: PolicyPeriod | None) -> Iterator[PolicyPeriod]:
    while era is not None:
        yield era
        era = era.previous
