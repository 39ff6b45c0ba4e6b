# SPDX-License-Identifier: Apache-2.0
"""Describes how a release can be requested again after its request has expired."""

from collections.abc import Sequence
from datetime import datetime

from quorumseal.frozen import Frozen
from quorumseal.record.request_summary import RequestRecord
from quorumseal.replay.ceremony_state import CeremonyState, EndReason, requester_keys
from quorumseal.replay.escalation import has_link
from quorumseal.replay.log_state import LogState
from quorumseal.rules.approval_renewal import is_resumable
from quorumseal.rules.deadlines import KEEP_EXPIRED_FILES


class ExpiredRequest(Frozen, kw_only=True):
    """Who first requested a release that has expired, and how long its files can be requested again."""

    requester: str
    by_machine: bool
    """Whether a CI job or another machine made the request, and so should make the next one too."""
    has_left: bool = False
    """Whether the policy no longer lists the requester, in whose name a CI job cannot run again."""
    files_kept_until: datetime | None
    """When the coordinator deletes the files, or None if it has done so or the log rules out reusing them."""


def find_expired_request(
    main: RequestRecord, ceremonies: Sequence[CeremonyState], state: LogState, *, at: datetime
) -> ExpiredRequest | None:
    """Return what to tell people about a version's main request, if it expired or cannot be resumed.

    The result is only advice. The requester's agent decides whether it is safe to reuse the files.
    """
    is_lost = main.is_interrupted and not any(
        is_resumable(own, ceremonies, state, at=at) for own in ceremonies
    )
    if not (main.end_reason is EndReason.EXPIRED or is_lost) or not main.action.releases:
        return None
    releases = [ceremony for ceremony in ceremonies if ceremony.request.action.releases]
    if is_lost and any(requester_keys(ceremony.ceremony) & state.distrusted for ceremony in releases):
        return None  # The request may be a thief's, so nobody should be told to repeat it.
    first, until = releases[0].request, (main.ended_at or main.deadline) + KEEP_EXPIRED_FILES
    usable = {key.id for key in state.policy.keys} - state.blocked
    has_left = main.requester not in state.policy.persons
    is_reusable = (
        at < until
        and not is_lost
        and not main.overrides
        and all(
            (not ceremony.has_rejection or has_link(ceremony.request))
            and ceremony.ceremony.request_key.id in usable
            and set(ceremony.request.artifacts) == set(first.artifacts)
            for ceremony in releases
        )
    )
    return ExpiredRequest(
        requester=first.on_behalf_of or first.signer,
        by_machine=(first.on_behalf_of if is_reusable else main.machine_signer) is not None,
        has_left=has_left,
        files_kept_until=until if is_reusable else None,
    )
