# SPDX-License-Identifier: Apache-2.0
"""Defines unfinished work, which outlives the request that asked for it (ADR 65).

A request names its policy, so every policy change ends all open requests. The coordinator can also end any
request with an abort entry. Neither says that the requester has changed their mind. *Work* is therefore one
requester's wish for one action on one version, and their newest request supplies its files. It lasts until:

* it is achieved, by that request or by another one, or a quorum revokes the version that it would release;
* a signed objection ends that request;
* the requester's key is blocked or revoked, or, except for a regular release, the requester is removed; or
* its deadline passes.

Work belongs to its requester, so a thief cannot end it by repeating it and canceling the repetition. A CI job
is a requester of its own, because the coordinator can name anyone as the person who started the job.

An unfinished hold or revocation pauses deliveries. ``quorumseal.record.duties`` says who has to continue.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime

from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of, requester_keys
from quorumseal.replay.log_state import Interruption, LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.rules.termination import find_covering_stop, find_signed_end
from quorumseal.statements.policy_settings import PolicySettings, settings_of


def newest_attempts(ceremonies: Sequence[CeremonyState]) -> list[CeremonyState]:
    """Return each requester's newest request for each action, given all requests for one version.

    The signed dates decide, because the coordinator could log an old request that it had withheld.
    """
    newest = {}
    for ceremony in sorted(ceremonies, key=lambda ceremony: ceremony.request.signed_at):
        request = ceremony.request
        newest[request.signer, request.on_behalf_of, request.action] = ceremony
    return list(newest.values())


def is_from_job(ceremony: CeremonyState) -> bool:
    """Return whether the coordinator signed a request for a CI job."""
    settings = settings_of(ceremony.policy)
    return isinstance(settings, PolicySettings) and ceremony.request.signer in settings.job_machines


def is_in_time(work: CeremonyState, *, at: datetime) -> bool:
    """Return whether work has time left. A hold or emergency cannot outlast its rule by its deadline."""
    until = work.ceremony.until
    return at < work.deadline and (until is None or at < until)


def find_abandoned_work(
    ceremonies: Sequence[CeremonyState], state: LogState, history: LogHistory
) -> list[CeremonyState]:
    """Return a version's requests that have ended without a decision, even if their deadline has passed."""
    undecided = (
        attempt for attempt in newest_attempts(ceremonies) if attempt.ending and not attempt.is_committed
    )
    return [
        attempt
        for attempt in undecided
        if not _is_achieved(attempt, ceremonies, history) and _is_still_wanted(attempt, state, history)
    ]


def list_interrupted_work(state: LogState, history: LogHistory, *, at: datetime) -> Iterator[CeremonyState]:
    """Yield all unfinished work whose request has ended."""
    return _find_work(state.interrupted, state, history, at)


def _find_work(
    interruptions: Iterable[Interruption], state: LogState, history: LogHistory, at: datetime
) -> Iterator[CeremonyState]:
    in_time = (interruption for interruption in interruptions if at < interruption.deadline)
    for version in dict.fromkeys((interruption.product, interruption.version) for interruption in in_time):
        # A thief can leave hundreds of stops behind, and every release asks about all of them.
        if version not in state.abandoned_work_cache:
            state.abandoned_work_cache[version] = find_abandoned_work(
                ceremonies_of(history, *version), state, history
            )

        yield from (work for work in state.abandoned_work_cache[version] if is_in_time(work, at=at))


def has_unfinished_stop(release: Request, state: LogState, history: LogHistory, *, at: datetime) -> bool:
    """Return whether someone is still trying to hold or revoke a release."""
    if any(would_stop(ceremony.request, release) for ceremony in state.open_ceremonies.values()):
        return True

    stops = [
        stop for stop in state.interrupted if stop.product == release.product and not stop.action.releases
    ]
    return any(would_stop(work.request, release) for work in _find_work(stops, state, history, at))


def would_stop(other: Request, release: Request) -> bool:
    """Return whether a request would hold or revoke a release, by its version or by one of its files."""
    if other.action.releases or other.product != release.product:
        return False

    hashes = {artifact.digest.sha256 for artifact in release.artifacts}
    shares_files = any(artifact.digest.sha256 in hashes for artifact in other.artifacts)
    return other.version == release.version or shares_files


def _is_achieved(attempt: CeremonyState, ceremonies: Sequence[CeremonyState], history: LogHistory) -> bool:
    action = attempt.request.action
    if not action.releases:
        return find_covering_stop(attempt, history) is not None

    # A regular release also achieves what an emergency asked for, but not the other way around.
    # A later revocation settles both, because the request cannot have asked to lift it.
    approved = (
        other
        for other in ceremonies
        if other.is_committed and other.request.action in (action, Action.RELEASE, Action.REVOKE)
    )
    return any(other.chain[-1].position > attempt.chain[0].position for other in approved)


def _is_still_wanted(attempt: CeremonyState, state: LogState, history: LogHistory) -> bool:
    request = attempt.request
    # An objection ends the work even if the request had already ended for another reason.
    if find_signed_end(attempt, history, state.distrusted):
        return False
    if not attempt.opening.value.request_is_valid or _is_discredited(attempt, state, history):
        return False

    # A real job requests only regular releases. The coordinator could forge any other request with its key.
    if is_from_job(attempt) and request.action is not Action.RELEASE:
        return False

    # Nobody can reject a request that has ended, so removing its requester must end a stop and its pause.
    # An emergency ends too, because nobody else is asked to repeat it.
    members = {signer.name for signer in state.policy.signers}
    return request.action is Action.RELEASE or request.requesters <= members


def _is_discredited(attempt: CeremonyState, state: LogState, history: LogHistory) -> bool:
    """Return whether a request may be a thief's. Removing a blocked key must not revive such a request."""
    keys = requester_keys(attempt.ceremony)
    if keys & state.distrusted:
        return True

    lookups = [*map(index_keys.blocked, keys), *map(index_keys.carried_block, keys)]
    blocks = (block for index_key in lookups for block in history.find(index_key, newest=1))
    return any(block.position > attempt.chain[0].position for block in blocks)
