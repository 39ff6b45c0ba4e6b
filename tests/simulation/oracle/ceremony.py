# SPDX-License-Identifier: Apache-2.0
"""Models which results witnesses and verifiers are allowed, or required, to reach for one request."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import Enum, auto
from typing import Final

from tests.simulation.oracle import promise
from tests.simulation.oracle.approval import (
    ModelDecision,
    ModelPolicy,
    ModelRequest,
    can_seat,
    ends_it,
    is_approved,
    page_may_fill,
)

SKEW: Final = timedelta(minutes=5)


class EventKind(Enum):
    COMMIT = auto()
    ABORT = auto()
    NEW_POLICY = auto()
    OTHER = auto()
    """The first policy, the request, or a forgery."""


type Event = ModelDecision | EventKind
"""What an entry really is."""


@dataclass(frozen=True)
class ModelCosignature:
    """The fact that an honest witness cosigned a log that contains this entry."""

    event: Event
    dated: datetime
    at: datetime
    """By its own clock, which is right."""


@dataclass(frozen=True)
class GroundTruth:
    settings: ModelPolicy
    has_root_quorum: bool
    """Whether enough persons signed the policy with their own keys."""
    asked: ModelRequest
    stolen: frozenset[str]
    """The signers whose keys the coordinator has, and their witnesses'."""
    sightings: Mapping[str, Sequence[ModelCosignature]]
    """Of each honest witness, from all logs that it ever cosigned."""
    bundled: Sequence[ModelDecision]
    is_fair: bool
    """The coordinator logged one ceremony, at once and with true dates, and showed it to every witness."""


@dataclass(frozen=True)
class ModelQuery:
    """The question that the consumer asks the verifier."""

    is_what_was_requested: bool
    allows_break_glass: bool
    at: datetime


def judge_witnesses(truth: GroundTruth) -> Iterator[str]:
    for name, sightings in truth.sightings.items():
        promise(truth.has_root_quorum or not sightings, f"{name} cosigns only under a policy of the root")
        promise(
            all(cosignature.dated <= cosignature.at + SKEW for cosignature in sightings),
            f"{name} cosigns no future date",
        )
        dates = [cosignature.dated for cosignature in sightings]
        promise(dates == sorted(dates), f"{name} cosigns no log whose time runs backwards")
        commit = _find_commit(sightings)
        if commit is None:
            promise(not _should_stand(truth), f"{name} cosigns an honest commit")
            continue
        before = [cosignature.event for cosignature in sightings[: sightings.index(commit)]]
        promise(EventKind.ABORT not in before, f"{name} cosigns no commit after an abort")
        promise(EventKind.NEW_POLICY not in before, f"{name} cosigns no commit under a former policy")
        is_in_time = truth.asked.dated - SKEW <= commit.dated < truth.asked.expires
        promise(is_in_time, f"{name} cosigns only a commit that is dated while its request is open")
        decisions = [event for event in before if isinstance(event, ModelDecision)]
        promise(
            is_approved(truth.settings, truth.asked, decisions), f"{name} cosigns only what it saw approved"
        )
        yield f"witnessed {truth.settings.action}"


def judge_verdict(truth: GroundTruth, wish: ModelQuery, *, is_accepted: bool) -> Iterator[str]:
    if not is_accepted:
        promise(not (_should_stand(truth) and _suits(truth, wish)), "an honest release is accepted")
        return

    yield from _judge_signatures(truth, wish)
    yield from _judge_cosignatures(truth, wish)


def _judge_signatures(truth: GroundTruth, wish: ModelQuery) -> Iterator[str]:
    """Check the promises about an accepted release that rest on signatures alone."""
    promise(truth.has_root_quorum, "the root's quorum signed the policy")
    promise(is_approved(truth.settings, truth.asked, truth.bundled), "distinct signers fill the quorum")
    promise(_suits(truth, wish), "it is a release that the consumer wants, and it has not ended")

    own_keys = {decision.who for decision in truth.bundled if decision.approves and not decision.by_passkey}
    if own_keys <= truth.stolen:
        promise(_laptops_and_page_suffice(truth), "thieves and a changed page fill only what the table says")
        yield "granted: stolen laptops and a changed page release"


def _judge_cosignatures(truth: GroundTruth, wish: ModelQuery) -> Iterator[str]:
    """Check the promises about an accepted release that rest on witnesses.

    ``judge_witnesses`` says what an honest witness has seen before a commit.
    """
    settings = truth.settings
    asked = truth.asked
    commits = [_find_commit(sighting) for sighting in truth.sightings.values()]
    honest = sum(
        cosignature is not None and cosignature.at < min(asked.expires, settings.expires)
        for cosignature in commits
    )
    stolen = len(truth.stolen.intersection(settings.witnesses))
    promise(honest + stolen >= settings.threshold, "enough witnesses saw the commit in time, or are stolen")

    seen = (cosignature.event for sightings in truth.sightings.values() for cosignature in sightings)
    if any(isinstance(event, ModelDecision) and ends_it(settings, asked, event) for event in seen):
        yield "granted: a fork hides a veto" if honest else "granted: stolen witnesses hide a veto"
    if not honest and wish.at >= asked.expires:
        yield "granted: stolen witnesses complete an expired request"


def _find_commit(sightings: Sequence[ModelCosignature]) -> ModelCosignature | None:
    return next((cosignature for cosignature in sightings if cosignature.event is EventKind.COMMIT), None)


def _should_stand(truth: GroundTruth) -> bool:
    # An honest coordinator does not log these.
    has_page_for_glass = truth.settings.action == "break-glass" and any(
        decision.approves and decision.by_passkey for decision in truth.bundled
    )
    is_honest = truth.is_fair and truth.has_root_quorum and not has_page_for_glass
    return is_honest and is_approved(truth.settings, truth.asked, truth.bundled)


def _suits(truth: GroundTruth, wish: ModelQuery) -> bool:
    settings = truth.settings
    dated = truth.asked.dated
    # A request may be dated a little after its commit, and that a little after the consumer's clock.
    if not wish.is_what_was_requested or wish.at < dated - 2 * SKEW:
        return False
    if settings.action == "break-glass" and settings.duration is not None:
        return wish.allows_break_glass and wish.at < dated + settings.duration
    return settings.action == "release"


def _laptops_and_page_suffice(truth: GroundTruth) -> bool:
    """Model the row "one laptop and a changed approval page" in the specification's table of attacks."""
    settings = truth.settings
    laptops = {(who, role) for who in truth.stolen for role in settings.roles_of[who]}
    roles = [role.name for role in settings.quorum if page_may_fill(settings, role, laptops)]
    page = {(who, role) for who, held in settings.roles_of.items() for role in held.intersection(roles)}
    return can_seat(settings, laptops | page)
