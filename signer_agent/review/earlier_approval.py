# SPDX-License-Identifier: Apache-2.0
"""Produces the findings about a request that repeats a release whose approvals are no longer enough.

Such a request looks like a formality. An attacker could get a release approved with stolen or planted keys,
and then have the honest signers approve it "again". A signer is therefore warned unless their own key has
signed for these files. Names prove nothing, because administrators can list their own keys under any name.

This module's main tests are in ``tests/signer_agent/releases/test_approving_again.py`` and
``tests/signer_agent/releases/test_interruptions.py``.
"""

from collections.abc import Iterator

from quorumseal.kernel.policy import Action, Policy
from quorumseal.kernel.statements import Approval, Request
from quorumseal.record.finding_types import NOT_APPROVED_BY_YOU, Finding, unchecked, warning
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.rules.version_conflicts import has_same_terms, is_outdated_for_release_key
from quorumseal.statements.notes import Unreadable
from quorumseal.statements.policy_settings import published_images, require_settings, settings_of
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId, describe_requester
from signer_agent.releases.release_history import approved_releases
from signer_agent.signing.statements import now


def findings_from_earlier_approval(agent: Agent, request: Request) -> Iterator[Finding]:
    """Yield findings if the files' last approval depends on a revoked key, or the release key refuses it."""
    approved = approved_releases(agent.history, ReleaseId.of(request))
    repeated = [release for release in approved if set(release.request.artifacts) == set(request.artifacts)]
    if not repeated or any(release.request.digest == request.digest for release in repeated):
        return

    last = repeated[-1]
    if validity_of(last, agent.state, agent.history, at=now()).condition is Validity.REVOKED_KEY:
        origin = f"This release, which {describe_requester(last.request)} requested earlier"
        risk = "If that key was stolen, the release may be the attacker's"
        yield unchecked("invalidated-before", f"{origin}, depended on a revoked key. {risk}")
    else:
        was_break_glass = last.request.action is Action.BREAK_GLASS
        if was_break_glass or not is_outdated_for_release_key(last, agent.state.policy):
            return

    # A machine checks every request in the same way, so it cannot mistake one for a formality.
    name = agent.settings.name
    if name not in agent.state.policy.persons:
        return

    signed = [release for release in repeated if _has_signed(agent, release)]
    policy = agent.state.policy
    if any(has_same_terms(release.request, release.policy, policy) for release in signed):
        return

    message = f"The key of {name} never approved these files"
    if signed:
        message += f" for the current {_name_changed_terms(signed[-1], policy)}"
    yield warning(NOT_APPROVED_BY_YOU, message)


def _has_signed(agent: Agent, release: CeremonyState) -> bool:
    """Return whether the signer's key requested or approved a release, under a policy that can be read."""
    listed = agent.find_listed_key(agent.state)
    if listed is None or isinstance(settings_of(release.policy), Unreadable):
        return False

    _, own_key = listed
    keys = {signed.key.id for signed in release.decisions if isinstance(signed.decision, Approval)}
    keys.add(release.ceremony.request_key.id)
    return own_key.id in keys


def _name_changed_terms(release: CeremonyState, policy: Policy) -> str:
    """Name what a policy has changed since a release, such that ``has_same_terms`` is false."""
    request = release.request
    old_source = require_settings(release.policy).source_of(request.product)

    changed = []
    if old_source != require_settings(policy).source_of(request.product):
        changed.append("source")
    if published_images(request, release.policy) != published_images(request, policy):
        changed.append("image names")
    return " and ".join(changed) or "policy"
