# SPDX-License-Identifier: Apache-2.0
"""Decides whose files a new request takes if the requester lists none, for example after an expiry.

The new request carries the signature of a person who did not build the files, and it has no CI token. These
checks prevent an attacker from getting that signature by planting a request and letting it expire. The
attacker may be a thief with a stolen key, or a malicious coordinator, which holds the key of every CI job.

Unless an emergency has released the files, every earlier request for the version must list the same files.
The files therefore come from whoever first requested them, no matter who repeated or escalated that request.
"""

from collections.abc import Sequence

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.escalation import escalates
from quorumseal.replay.vetoes import list_vetoes, lists_vetoes, veto_applies
from quorumseal.terminal.times import time_text
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId, describe_requester
from signer_agent.replica.own_stops import find_lost_objection
from signer_agent.review.evidence import read_evidence
from signer_agent.review.review import check_job_token


def choose_reused_request(agent: Agent, release: ReleaseId, *, yes: bool) -> CeremonyState:
    """Return the earlier request whose files a new request takes. The caller must not upload those files.

    Args:
        agent: The requester's agent.
        release: The version to request.
        yes: Whether ``--yes`` was given, in which case nobody reads whose files they are.

    Raises:
        UserFacingError: There is no such request, or its files must not be reused.
    """
    earlier = [found for found in agent.ceremonies(*release) if found.request.action.releases]
    regular = [ceremony for ceremony in earlier if ceremony.request.action is Action.RELEASE]
    approved = [ceremony for ceremony in regular if ceremony.is_committed]
    if approved and lists_vetoes(approved[-1].request, agent.history):
        return approved[-1]
    if not earlier:
        next_step = "List the files, or their directory, after the release."
        raise UserFacingError("usage.arguments", f"No files were specified for {release}", next_step)
    since = 0
    if shipped := [ceremony for ceremony in earlier if ceremony.is_committed]:
        # A quorum has released these files despite all earlier objections, and no others can be ratified.
        files, since = {*shipped[-1].request.artifacts}, shipped[-1].chain[-1].position
        earlier = [ceremony for ceremony in earlier if set(ceremony.request.artifacts) == files]
    first = earlier[0]
    if obstacle := (
        _find_objection(agent, earlier, since)
        or _find_untrusted_requester(agent, earlier)
        or _find_unproved_job(agent, first)
        or _find_other_author(agent, earlier, yes=yes)
    ):
        reason = f"The earlier files of {release} cannot be reused, because {obstacle}"
        next_step = "List your own copies of the files after the release."
        if shipped:
            next_step = "List your own copies of the files that were released, after the release."
        elif (pusher := first.request.on_behalf_of) is not None:
            how = "Rerun the CI job" if pusher in agent.state.policy.persons else "Push the tag again"
            next_step = f"{how}, or list your own copies of the files after the release."
        raise UserFacingError("usage.arguments", reason, next_step)
    return first


def describe_origin(reused: CeremonyState) -> str:
    """Say whose files a new request takes, for the prompt of that request."""
    return f"The request by {describe_requester(reused.request)} on {time_text(reused.chain[0].entry.at)}"


def _find_objection(agent: Agent, earlier: Sequence[CeremonyState], since: int) -> str | None:
    """Return why the earlier requests rule out reusing their files, or None if they do not.

    A rejection counts if it is after the log position ``since``, and does not oppose only an emergency.
    """
    vetoes = list_vetoes(agent.history, *ReleaseId.of(earlier[0].request))
    new_vetoes = [veto for veto in vetoes if veto.stored.position > since]

    for ceremony in earlier:
        request = ceremony.request
        is_escalation = any(escalates(request, other.request) for other in earlier)
        is_opposed = _is_rejected(ceremony, since) or any(veto_applies(veto, request) for veto in new_vetoes)
        if (is_opposed and not is_escalation) or find_lost_objection(agent.home, request, agent.history):
            return "a request for this version was rejected or canceled"
        if set(request.artifacts) != set(earlier[0].request.artifacts):
            return "the requests for this version list different files"
        if not ceremony.ending and request.action is Action.RELEASE and request.signer != agent.settings.name:
            return f"the request by {request.signer} is still open"
    return None


def _is_rejected(ceremony: CeremonyState, since: int) -> bool:
    decisions = zip(ceremony.chain[1:], ceremony.decisions, strict=False)
    return any(
        isinstance(signed.decision, Rejection) and stored.position > since for stored, signed in decisions
    )


def _find_untrusted_requester(agent: Agent, earlier: Sequence[CeremonyState]) -> str | None:
    """Check each request's key, and all keys of the person for whom a machine made the request.

    A thief who has that person's laptop can also push a tag, and then needs no signing key.
    """
    policy = agent.state.policy
    stopped = agent.state.blocked.union(key.id for key in policy.revoked_keys)
    trusted = {signer.name: {key.id for key in signer.keys} - stopped for signer in policy.signers}
    for ceremony in earlier:
        request, key = ceremony.request, ceremony.ceremony.request_key
        if not ceremony.opening.value.request_is_valid:
            return f"the policy did not allow the request by {request.signer}"
        pushers = (signer for signer in ceremony.policy.signers if signer.name == request.on_behalf_of)
        for name, keys in (request.signer, (key,)), *((pusher.name, pusher.keys) for pusher in pushers):
            if name not in trusted or any(used.id not in trusted[name] for used in keys):
                return f"a key of {name}, who requested them, was blocked or removed"
    return None


def _find_unproved_job(agent: Agent, first: CeremonyState) -> str | None:
    """Require a token, valid when the request was logged, unless a person or this signer made the request.

    The absence of an error is not enough. No token is checked for a job that the policy no longer lists, or
    for a request that was committed, and the coordinator still has the key in both cases.
    """
    request = first.request
    if request.signer in first.policy.persons or request.signer == agent.settings.name:
        return None
    token = check_job_token(agent, request, read_evidence(agent, first))
    if token.source is not None:
        return None
    detail = f". {token.error.reason}" if token.error else ""
    return f"no valid token proves that a CI job requested them{detail}"


def _find_other_author(agent: Agent, earlier: Sequence[CeremonyState], *, yes: bool) -> str | None:
    """Let only their author request the files again, unless an emergency has already released them.

    Under someone else's name, the files would escape the author's exclusion from approving, the warning about
    their origin, and a later block of the author's key.
    """
    request = earlier[0].request
    rule = agent.state.policy.find_rule(Action.RELEASE, request.product)
    may_ratify = any(ceremony.is_committed for ceremony in earlier) and rule and rule.requester_counts
    if agent.settings.name in request.requesters or (may_ratify and not yes):
        return None
    author = request.on_behalf_of or request.signer
    return f"{author} requested them. Only {author} can reuse them{' with --yes' if may_ratify else ''}"
