# SPDX-License-Identifier: Apache-2.0
"""Models what someone who forges signatures may achieve in one request.

The model of ``ceremony`` is applied twice. For ordinary acceptance, a forger of Ed25519 and P-256 is the
thief of every classical key, and a forger of ML-DSA has nothing. For a post-quantum proof, only what hybrid
keys really signed counts. If all keys are hybrid, both reduce to the model of a hostile coordinator.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from tests.simulation.oracle import promise
from tests.simulation.oracle.approval import ModelDecision, ends_it
from tests.simulation.oracle.ceremony import (
    Event,
    EventKind,
    GroundTruth,
    ModelQuery,
    judge_verdict,
    judge_witnesses,
)
from tests.simulation.oracle.signatures import ModelSignature, Verdicts, judge_requirement


@dataclass(frozen=True)
class SignedDecision(ModelDecision):
    """A decision that may have been forged."""

    signature: ModelSignature


@dataclass(frozen=True)
class SignatureFacts:
    """Who really made the signatures other than the decisions."""

    root_seats: int
    policy: Sequence[ModelSignature]
    """The signatures on the policy that name a person's own key."""
    request: ModelSignature
    hybrid_witnesses: frozenset[str]
    forged_cosignatures: Sequence[ModelSignature]

    def is_root_quorum(self, signatures: Iterable[ModelSignature]) -> bool:
        return len({signature.who for signature in signatures}) >= self.root_seats


def judge_forged_ceremony(
    truth: GroundTruth, facts: SignatureFacts, wish: ModelQuery, verdicts: Verdicts
) -> Iterator[str]:
    truth = replace(
        truth,
        has_root_quorum=facts.is_root_quorum(signature for signature in facts.policy if signature.may_pass),
    )
    yield from judge_witnesses(truth)
    for name, sightings in truth.sightings.items():
        events = [sighting.event for sighting in sightings]
        promise(
            all(signature.may_pass for signature in _signatures(events)), f"{name} cosigns no forged decision"
        )
        promise(facts.request.may_pass or EventKind.COMMIT not in events, f"{name} commits no forged request")
        if any(_is_forged_veto(truth, event) for event in events):
            yield "granted: a classical key's veto is forged"

    judge_requirement(verdicts)
    yield from _judge_acceptance(truth, facts, wish, is_accepted=verdicts.is_accepted)
    _judge_post_quantum(truth, facts, wish, verdicts)
    if verdicts.is_accepted:
        yield "a post-quantum proof" if verdicts.is_post_quantum else "a classical proof"


def _judge_acceptance(
    truth: GroundTruth, facts: SignatureFacts, wish: ModelQuery, *, is_accepted: bool
) -> Iterator[str]:
    lost = {signature.who for signature in facts.forged_cosignatures if signature.may_pass}
    honest = {name: sightings for name, sightings in truth.sightings.items() if name not in lost}
    as_theft = replace(truth, stolen=truth.stolen | lost, sightings=honest)
    grants = [*judge_verdict(as_theft, wish, is_accepted=is_accepted)]
    if not is_accepted:
        return
    decisions = [*_signatures(truth.bundled)]
    promise(facts.request.may_pass, "no forged request is accepted")
    promise(all(signature.may_pass for signature in decisions), "no forged decision is accepted")

    if facts.request.forged_by:
        yield "granted: a classical key's request is forged"
    if any(signature.forged_by for signature in decisions):
        yield "granted: a classical key's approval is forged"
    if not facts.is_root_quorum(signature for signature in facts.policy if not signature.forged_by):
        yield "granted: a classical administrator's signature is forged"
    if lost and not truth.stolen.intersection(truth.settings.witnesses):
        yield from (grant.replace("stolen witnesses", "forged classical witnesses") for grant in grants)


def _judge_post_quantum(
    truth: GroundTruth, facts: SignatureFacts, wish: ModelQuery, verdicts: Verdicts
) -> None:
    settings = truth.settings
    hybrid = facts.hybrid_witnesses
    if verdicts.is_post_quantum:
        promise(facts.request.is_post_quantum, "a hybrid key really signed a post-quantum request")
    could_be_post_quantum = facts.request.is_post_quantum and len(hybrid) >= settings.threshold
    hybrid_only = replace(
        truth,
        has_root_quorum=facts.is_root_quorum(
            signature for signature in facts.policy if signature.is_post_quantum
        ),
        stolen=truth.stolen - (set(settings.witnesses) - hybrid),
        sightings={name: sightings for name, sightings in truth.sightings.items() if name in hybrid},
        bundled=[decision for decision in truth.bundled if _counts_post_quantum(decision)],
        is_fair=truth.is_fair and verdicts.is_accepted and could_be_post_quantum,
    )
    try:
        list(judge_verdict(hybrid_only, wish, is_accepted=verdicts.is_post_quantum))
    except AssertionError as broken:
        raise AssertionError(f"{broken}, if only hybrid keys count") from None


def _counts_post_quantum(decision: ModelDecision) -> bool:
    """Rejections count whichever key signed them."""
    return not decision.approves or all(signature.is_post_quantum for signature in _signatures([decision]))


def _is_forged_veto(truth: GroundTruth, event: Event) -> bool:
    return (
        isinstance(event, SignedDecision)
        and event.signature.forged_by is not None
        and ends_it(truth.settings, truth.asked, event)
    )


def _signatures(events: Iterable[Event]) -> Iterator[ModelSignature]:
    return (event.signature for event in events if isinstance(event, SignedDecision))
