# SPDX-License-Identifier: Apache-2.0
"""Decides whose files a request takes if its signer lists none: the author repeats, and others bring a build.

Under someone else's name, the files would escape their author's exclusion from approving, the warning about
their origin, and a later block of the author's key. An attacker could plant a request, let it end, and wait
for an honest person to sign it. The attacker may be a thief, or the coordinator, which holds the key of every
CI job. The command and the duties both use these checks, so nobody is advised to do what would be refused.

The signer's agent adds what the log cannot show: a CI job's token, and the signer's own lost objections.
"""

from collections.abc import Sequence

from quorumseal.errors import require
from quorumseal.kernel.policy import Action
from quorumseal.replay.ceremony_state import CeremonyState, requester_keys
from quorumseal.replay.escalation import has_link
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.vetoes import late_vetoes, omitted_vetoes
from quorumseal.statements.image_file_split import placeholders_for
from quorumseal.statements.notes import require_readable


def choose_repeated(
    name: str, ceremonies: Sequence[CeremonyState], state: LogState, history: LogHistory
) -> CeremonyState:
    """Return the request whose files and details a signer may request again.

    Args:
        name: The signer.
        ceremonies: All requests for one version, oldest first. There must be at least one.
        state: The current state of the log.
        history: The entries of the log.

    Raises:
        QuorumsealError: ``request.not_repeatable``, with the cause ``author``, ``key``, or ``objection``.
    """
    facts = {
        "release": ceremonies[0].release,
        "artifacts": placeholders_for(artifact.uri for artifact in ceremonies[-1].request.artifacts),
    }
    authored = _find_authored(name, ceremonies)
    require(bool(authored), "request.not_repeatable", cause="author", **facts)

    # The coordinator can name anyone in a job's request, so that never replaces a request that they signed.
    signed = [ceremony for ceremony in authored if ceremony.request.signer == name]
    repeated = max(reversed(signed or authored), key=lambda ceremony: ceremony.request.signed_at)

    require(_has_trusted_keys(repeated, state), "request.not_repeatable", cause="key", **facts)
    is_opposed = _is_opposed(repeated, ceremonies, state, history)
    require(not is_opposed, "request.not_repeatable", cause="objection", **facts)

    require_readable(repeated.notes)  # A newer version may have added terms that a repetition must not drop.
    return repeated


def has_same_files(first: CeremonyState, second: CeremonyState) -> bool:
    """Return whether two requests list the same files, in any order."""
    return set(first.request.artifacts) == set(second.request.artifacts)


def _find_authored(name: str, ceremonies: Sequence[CeremonyState]) -> list[CeremonyState]:
    """Return the requests with which a signer supplied files that the version can still have."""
    releases = [ceremony for ceremony in ceremonies if ceremony.request.action.releases]
    approved = [ceremony for ceremony in releases if ceremony.is_committed]

    authored = []
    for ceremony in releases:
        # An escalation only takes over the files of a regular request.
        if name not in ceremony.request.requesters or has_link(ceremony.request):
            continue

        is_overtaken = bool(approved) and ceremony.chain[0].position < approved[-1].chain[-1].position
        if not is_overtaken or has_same_files(ceremony, approved[-1]):
            authored.append(ceremony)
    return authored


def _has_trusted_keys(ceremony: CeremonyState, state: LogState) -> bool:
    """Return whether a request was allowed, and its requesters still have the keys that they had then."""
    requesters = (signer for signer in state.policy.signers if signer.name in ceremony.request.requesters)
    trusted = {key.id for signer in requesters for key in signer.keys} - state.distrusted
    return ceremony.opening.value.request_is_valid and requester_keys(ceremony.ceremony) <= trusted


def _is_opposed(
    repeated: CeremonyState, ceremonies: Sequence[CeremonyState], state: LogState, history: LogHistory
) -> bool:
    """Return whether someone objected to a request's files, and no quorum has approved them since."""
    same_files = [
        ceremony
        for ceremony in ceremonies
        if ceremony.request.action.releases and has_same_files(ceremony, repeated)
    ]
    regular = [ceremony for ceremony in same_files if ceremony.request.action is Action.RELEASE]
    approved = [ceremony for ceremony in same_files if ceremony.is_committed]

    if approved:
        vetoes = late_vetoes(approved[-1].request, history, state.policy)
        settled_until = approved[-1].chain[-1].position
    else:
        # A fix that follows a veto can be repeated, but files that were requested before that veto cannot.
        requests = (ceremony.request for ceremony in (repeated, *regular))
        vetoes = [veto for request in requests for veto in omitted_vetoes(request, history)]
        settled_until = 0

    # Someone else's cancellation of their own request says nothing about these files.
    is_rejected = any(ceremony.objectors & ceremony.rejecters_after(settled_until) for ceremony in regular)
    return bool(vetoes or repeated.rejecters_after(settled_until)) or is_rejected
