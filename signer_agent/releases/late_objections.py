# SPDX-License-Identifier: Apache-2.0
"""Finds out whether an objection came too late, because its version had already been released.

A version can have two open requests. A coordinator could commit one of them just before it logs Carol's veto
or rejection of the other. Her objection is then in the log, and every agent confirms it, but users still
accept the release. Her command must say "Too late", and not "Confirmed". The same can happen without any
malice, because an approved emergency survives a veto of its regular request.

Two questions decide this:

1. Was a release of the version approved before the objection was logged? See ``list_earlier_releases``.
2. Is that release still standing, or has something else ended it? See ``find_unstopped_release``.

This module's main tests are in ``tests/signer_agent/releases/test_ineffective_stops.py`` and
``tests/ci/test_hostile_stops.py``.
"""

from collections.abc import Iterable, Iterator

from quorumseal.kernel.entries import EntryType
from quorumseal.kernel.policy import Action
from quorumseal.kernel.tally import count
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, find_ceremonies, load_ceremony
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.vetoes import is_veto, read_veto
from quorumseal.rules.break_glass import has_expired
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.rules.target_checks import has_new_target
from quorumseal.rules.version_conflicts import is_outdated_for_release_key
from quorumseal.statements.policy_settings import settings_of
from signer_agent.agent import Agent
from signer_agent.replica.own_stops import stop_file
from signer_agent.replica.record_files import has_record
from signer_agent.signing.statements import now


def list_earlier_releases(agent: Agent, stops: Iterable[StoredEntry]) -> Iterator[CeremonyState]:
    """Yield the releases that one of these stops opposes, and that were approved before it was logged."""
    for stop in stops:
        for release in _opposed_releases(agent, stop):
            if release.chain[-1].position < stop.position:
                yield release


def find_unstopped_release(agent: Agent, stops: Iterable[StoredEntry]) -> str:
    """Return ``PRODUCT@VERSION`` if one of these stops came too late, or else an empty string."""
    for release in list_earlier_releases(agent, stops):
        if _is_standing(agent, release):
            return release.release
    return ""


def _is_standing(agent: Agent, release: CeremonyState) -> bool:
    """Return whether users accept an approved release, or could come to accept it.

    This is broader than being valid now. A hold expires, and the coordinator may be withholding the
    cosignatures that the release lacks, so neither ends it.
    """
    validity = validity_of(release, agent.state, agent.history, at=now())
    if validity.condition is Validity.UNLISTED:
        return False
    if has_expired(release.ceremony, agent.state.policy, at=now()):
        return False

    # The revocation of another version may cover only one shared file, and the others would still verify.
    version = release.request.version
    revocations = (outcome.revocation for outcome in validity.revocations if outcome.revocation)
    if any(revocation.version == version and not revocation.until for revocation in revocations):
        return False

    # Revoking an approver's key can leave the release without its quorum.
    return count(release.ceremony, release.policy, validity.void_keys).is_approved


def _opposed_releases(agent: Agent, stop: StoredEntry) -> list[CeremonyState]:
    """Return the approved releases of a stop's version, if the stop was meant to prevent them.

    That is true of anyone's veto, and of the user's own rejection or cancellation, whichever request it
    answered. A colleague's rejection is not, because a quorum may overrule it.
    """
    history = agent.history

    # A veto that names only a version is a note entry.
    if stop.entry.type is EntryType.NOTE:
        veto = read_veto(stop, history)
        return find_ceremonies(history, index_keys.released(veto.product, veto.version))

    # An objection to one request is a statement entry. The other stops are policies, holds, and revocations.
    if stop.entry.type is not EntryType.STATEMENT:
        return []

    # The ceremony is loaded only up to the stop, which is therefore its last decision.
    stopped = load_ceremony(history, stop.entry.ceremony or "", before=stop.position + 1)
    request = stopped.request
    if not request.action.releases:
        return []

    releases = find_ceremonies(history, index_keys.released(request.product, request.version))
    signed = stopped.decisions[-1]
    if is_veto(signed, stopped.ceremony):
        return releases

    rejection = signed.decision
    is_own = rejection.signer == agent.settings.name or has_record(stop_file(agent.home, rejection.digest))
    if not is_own:
        return []
    return [release for release in releases if not _only_supplements(stopped, release)]


def _only_supplements(repeat: CeremonyState, release: CeremonyState) -> bool:
    """Return whether a later request repeats a regular release to add a target or a release key's signature.

    For example, widget 1.0 is released, the policy gains a publish target, and Bob requests 1.0 again so that
    it can go there. If Bob cancels that request, he stops only the addition, and "Too late" would be wrong.
    If the request came before the release or could add nothing, an objection is about the version itself.
    """
    is_later = repeat.chain[0].position > release.chain[-1].position
    is_regular = release.request.action is Action.RELEASE
    adds_target = has_new_target(release, settings_of(repeat.policy))
    adds_signature = is_outdated_for_release_key(release, repeat.policy)
    return is_later and is_regular and (adds_target or adds_signature)
