# SPDX-License-Identifier: Apache-2.0
"""Ties a break-glass request to the regular request for the same files, so that people see one release.

The signed format needs two ceremonies: the *emergency*, which a small quorum approves for a short time, and
the *regular request*, whose approval ratifies it. The emergency names the regular request in its note
``escalates``. A link by files alone would let anyone end an emergency by canceling a decoy.

Whoever stops the regular request must also stop the emergency, even if the coordinator is malicious. Every
reader of the log therefore refuses the commit entry of an emergency that is *called off*, and a publisher
skips one that was committed earlier. Only signed statements call an emergency off. If the regular request
merely expires, or a policy change interrupts it, the emergency goes on.

The note is read even if the other notes are unreadable, so that all versions accept the same logs.
"""

from collections.abc import Sequence, Set

from quorumseal.frozen import replace
from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.statements import Request
from quorumseal.kernel.tally import count
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of, requester_keys
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.vetoes import may_pause, rejecters_of


def has_link(request: Request) -> bool:
    """Return whether a request has the note ``escalates``, whether or not the link is valid."""
    return "escalates" in (request.notes or {})


def can_escalate(emergency: Request, regular: Request) -> bool:
    """Return whether an emergency asks for the same release as a regular request, and adds no waiver."""

    def subject_of(request: Request) -> object:
        return request.policy, request.product, request.version, frozenset(request.artifacts)

    if emergency.action != Action.BREAK_GLASS or regular.action != Action.RELEASE:
        return False
    return subject_of(emergency) == subject_of(regular) and emergency.waivers <= regular.waivers


def escalates(emergency: Request, regular: Request) -> bool:
    """Return whether an emergency has a valid link to a regular request."""
    return (emergency.notes or {}).get("escalates") == regular.digest and can_escalate(emergency, regular)


def find_regular(request: Request, history: LogHistory) -> CeremonyState | None:
    """Return the regular request that a request escalates, or None if the request has no valid link."""
    if not has_link(request):
        return None

    ceremonies = ceremonies_of(history, request.product, request.version)
    return next((ceremony for ceremony in ceremonies if escalates(request, ceremony.request)), None)


def find_partner(emergency: CeremonyState, ceremonies: Sequence[CeremonyState]) -> CeremonyState | None:
    """Return the regular request that people see as one release with an emergency, if there is one.

    That is the request which the emergency escalates. If an open emergency has no open request of that kind,
    it is a later request for the same files. Only screens use this function, and no rule does.
    """
    request = emergency.request
    linked = next((regular for regular in ceremonies if escalates(request, regular.request)), None)
    if emergency.ending or (linked and not linked.ending):
        return linked

    for regular in ceremonies:
        is_later = regular.chain[0].position > emergency.chain[0].position
        if is_later and not regular.ending and can_escalate(request, regular.request):
            return regular
    return linked


def is_called_off(request: Request, history: LogHistory, distrusted: Set[str]) -> bool:
    """Return whether a request is an emergency whose regular request was stopped, or has an invalid link.

    Args:
        request: Any request.
        history: The entries of the log.
        distrusted: The IDs of the keys that are blocked or revoked.
    """
    regulars = [regular.ceremony for regular in _find_regulars(request, history)]
    return _is_called_off_by(regulars, request, distrusted)


def is_delivery_called_off(
    approved: Request, history: LogHistory, policy: Policy, distrusted: Set[str]
) -> bool:
    """Apply ``is_called_off`` after the approval.

    The requester's cancellation is final. Anyone else's objection counts only while it ``may_pause``.
    """
    regulars = []
    for regular in _find_regulars(approved, history):
        decisions = tuple(
            signed
            for signed in regular.decisions
            if signed.decision.signer in regular.request.requesters
            or may_pause(signed.decision.signer, signed.key, policy)
        )
        regulars.append(replace(regular.ceremony, decisions=decisions))
    return _is_called_off_by(regulars, approved, distrusted)


def _is_called_off_by(regulars: Sequence[Ceremony], request: Request, distrusted: Set[str]) -> bool:
    if not regulars:
        return has_link(request)

    tallies = (count(ceremony, ceremony.policy) for ceremony in regulars)
    is_stopped = any(tally.canceled_by or tally.vetoed_by or not tally.request_is_valid for tally in tallies)
    return is_stopped or bool(requester_keys(regulars[0]) & distrusted)


def stops_emergency(regular: Request, emergency: Request, history: LogHistory) -> bool:
    """Return whether the cancellation of a regular request calls off an emergency."""
    return any(ceremony.request == regular for ceremony in _find_regulars(emergency, history))


def _find_regulars(request: Request, history: LogHistory) -> list[CeremonyState]:
    """Return the regular request that a request escalates, and its continuations under later policies."""
    regular = find_regular(request, history)
    if regular is None:
        return []

    return [
        ceremony
        for ceremony in ceremonies_of(history, request.product, request.version)
        if ceremony.chain[0].position >= regular.chain[0].position
        and ceremony.request.action is Action.RELEASE
        and ceremony.request.requesters == regular.request.requesters
        and set(ceremony.request.artifacts) == set(request.artifacts)
    ]


def barred_approvers(emergency: CeremonyState, regular: CeremonyState) -> set[str]:
    """Return the people whom the regular request keeps from approving its emergency.

    Otherwise, an escalation would turn the author of the files into an approver, or undo a rejection.
    """
    rejecters = rejecters_of(regular.ceremony)
    rule = emergency.ceremony.rule
    if rule and rule.requester_counts:
        return rejecters
    return rejecters | regular.request.requesters
