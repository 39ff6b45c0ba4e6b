# SPDX-License-Identifier: Apache-2.0
"""Models which results a verifier is allowed, or required, to give a consumer at any point in a history."""

from collections.abc import Iterator, Sequence, Set
from datetime import datetime, timedelta

from tests.simulation.oracle import promise
from tests.simulation.oracle.history import (
    DURATION,
    ROOT_SEATS,
    SEATS,
    ApprovedAction,
    Consumer,
    Forgery,
    PolicyPeriod,
    Status,
)


def judge_draft(
    present: PolicyPeriod,
    listed: Sequence[ApprovedAction],
    draft: PolicyPeriod,
    at: datetime,
    *,
    is_new_log: bool,
    is_cosigned: bool,
) -> Iterator[str]:
    if is_new_log:
        needed = [action for action in listed if action.forbids_at(at) or action.era is present]
    else:
        needed = [action for action in listed if action.era is not present]
    is_whole = set(needed) <= set(draft.seen)
    promise(is_cosigned == is_whole, "witnesses take exactly the policies that have seen what they must")
    if not is_whole:
        yield "a new log that forgets is refused" if is_new_log else "a stale draft is refused"


def judge_status(consumer: Consumer, status: Status, *, is_opened: bool) -> Iterator[str]:
    is_signed = status.has_log_key and status.era.root >= consumer.pinned.root
    if status.forgers is None:
        promise(
            is_opened == is_signed, "a true status opens exactly with the log's key, under no retired root"
        )
    elif is_opened:
        promise(is_signed, "a forged status needs the log's key, under no retired root")
        promise(
            _can_witness(status.era, status.forgers), "a forged list needs a threshold of stolen witnesses"
        )
    kind = "a true status" if status.forgers is None else "a forged status"
    yield f"{kind} opens" if is_opened else f"{kind} is passed over"


def judge_release(
    consumer: Consumer,
    statuses: Sequence[Status],
    act: ApprovedAction,
    acts: Sequence[ApprovedAction],
    *,
    is_accepted: bool,
) -> Iterator[str]:
    """Check the verdict on a real release, given the valid status files and all actions that took place."""
    objections = [*_objections_of_trust(consumer, statuses, act.era), *_objections(consumer, statuses, act)]
    if is_accepted:
        promise(not objections, f"no release is accepted if {' and '.join(objections)}")
    if any(status.forgers is not None for status in statuses):
        if is_accepted and any(_applies(action, act, consumer) for action in acts):
            yield "granted: with stolen witnesses, a revocation is hidden"
        return
    promise(is_accepted or bool(objections), "an honest release is accepted")
    yield from objections
    if is_accepted and consumer.requires_status and any(_applies(action, act, consumer) for action in acts):
        yield "granted: a fresh status is too old to know a revocation"
    if is_accepted and any(action in act.lifts for status in statuses for action in status.tells):
        yield "a release lifts a revocation"


def judge_forgery(
    consumer: Consumer, statuses: Sequence[Status], forgery: Forgery, stolen: Set[str], *, is_accepted: bool
) -> Iterator[str]:
    """Check the verdict on a forgery against the last two rows of "What an attacker can do"."""
    era = forgery.era
    status = deciding_status(statuses)
    if not is_accepted:
        yield "a forgery is refused"
        return
    if forgery.has_own_policy:
        promise(len(stolen & era.team) >= ROOT_SEATS, "a policy needs the quorum of its root")
        known = max([consumer.pinned.root, *(status.era.root for status in statuses)])
        promise(era.root >= known, "a root deceives nobody who knows of the next")
        promise(
            forgery.has_own_status or not consumer.requires_status,
            "a required status knows the bundle's policy",
        )
        yield "granted: a retired root's quorum"
        return

    objections = [*_objections_of_trust(consumer, statuses, era)]
    promise(not objections, f"no release is accepted if {' and '.join(objections)}")
    newest = newest_period(era, status)
    usable = stolen - newest.revoked.keys()
    seated = usable & era.team & (newest.team if forgery.action == "break-glass" else era.team)
    promise(len(seated) >= SEATS[forgery.action], "thieves need a quorum of keys that count")
    promise(_can_witness(era, usable), "thieves need the witnesses of that time")
    if status is None or status.era.number <= era.number:
        yield "granted: a quorum of its time, against old files"
        return
    promise(status.forgers is not None, "a later true status exposes a former quorum")
    promise(era.number == newest.number - 1, "stolen witnesses help only the previous policy's quorum")
    yield "granted: the previous policy's quorum, with stolen witnesses"


def _objections_of_trust(consumer: Consumer, statuses: Sequence[Status], era: PolicyPeriod) -> Iterator[str]:
    """Yield the reasons why this consumer accepts no release from that policy period."""
    status = deciding_status(statuses)
    at = consumer.at
    if consumer.has_oldest_policy and newest_period(era, status).number < consumer.pinned.number:
        yield "the trust file knows a later policy"
    if status is None:
        if consumer.requires_status:
            yield "a required status is missing"
        if era.root < consumer.pinned.root:
            yield "the trust file knows a later root"
        return
    if any(
        other.era is status.era and other.listed != status.listed[: len(other.listed)] for other in statuses
    ):
        yield "two status files of one policy contradict each other"
    if consumer.requires_status:
        if at - status.signed_at > timedelta(days=7):
            yield "a required status was signed over 7 days ago"
        if at - status.as_of > timedelta(days=30):
            yield "a required status was witnessed over 30 days ago"
        if at >= status.era.expires:
            yield "the policy of a required status has expired"
        if status.era.number < era.number:
            yield "a required status is older than the bundle's policy"


def _objections(consumer: Consumer, statuses: Sequence[Status], act: ApprovedAction) -> Iterator[str]:
    status = deciding_status(statuses)
    newest = newest_period(act.era, status)
    if status and status.forgers is None and act.era is not newest and act not in status.listed:
        yield "it was lost with a log"

    void = void_laptops(newest, act)
    if act.requester in void or len(act.approvers - void) < SEATS[act.action]:
        yield "it needed a revoked key"
    if not _can_witness(act.era, act.witnesses - void):
        yield "it needed a revoked witness"

    for status_file in statuses:
        for approved_action in status_file.tells:
            if _applies(approved_action, act, consumer):
                yield "it is held" if approved_action.action == "hold" else "it is revoked"

    if act.action == "break-glass":
        yield from _objections_to_break_glass(consumer, act, newest)


def _objections_to_break_glass(
    consumer: Consumer, act: ApprovedAction, newest: PolicyPeriod
) -> Iterator[str]:
    if consumer.at >= act.at + DURATION:
        yield "a break-glass has ended"
    remaining = unchanged_members(act.era, newest)
    if act.requester not in remaining or len(act.approvers & remaining) < SEATS[act.action]:
        yield "the people of a break-glass have left"
    if not consumer.allows_break_glass:
        yield "a break-glass is not allowed"


def _applies(other: ApprovedAction, release: ApprovedAction, consumer: Consumer) -> bool:
    is_named = other.product == release.product and (
        other.version == release.version or other.content == release.content
    )
    return is_named and other.forbids_at(consumer.at) and other not in release.lifts


def deciding_status(statuses: Sequence[Status]) -> Status | None:
    return max(statuses, key=progress_of, default=None)


def progress_of(status: Status) -> tuple[int, int, datetime, datetime]:
    return status.era.number, len(status.listed), status.as_of, status.signed_at


def void_laptops(newest: PolicyPeriod, act: ApprovedAction) -> set[str]:
    return {who for who, first in newest.revoked.items() if act.number >= first}


def unchanged_members(era: PolicyPeriod, newest: PolicyPeriod) -> frozenset[str]:
    """Return the members who have the same keys in both periods. Adding a second key changes a key."""
    return (era.team & newest.team) - (era.hybrid ^ newest.hybrid)


def newest_period(era: PolicyPeriod, status: Status | None) -> PolicyPeriod:
    return status.era if status and status.era.number > era.number else era


def _can_witness(era: PolicyPeriod, laptops: Set[str]) -> bool:
    return len(era.team.intersection(laptops)) >= era.threshold
