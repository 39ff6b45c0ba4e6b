# SPDX-License-Identifier: Apache-2.0
"""Takes the files and details of a new request from its signer's earlier one, if the signer lists no files.

``quorumseal.rules.repetition`` has the rules that follow from the log. This module adds the two checks that
only the signer's agent can make: its own lost objections, and the token of a CI job.
"""

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.rules.repetition import choose_repeated
from quorumseal.statements.notes import require_readable
from quorumseal.terminal.times import time_text
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId, describe_requester
from signer_agent.replica.own_stops import find_lost_objection
from signer_agent.requests.drafts import RequestParams
from signer_agent.review.evidence import read_evidence
from signer_agent.review.review import check_job_token


def choose_reused_request(agent: Agent, release: ReleaseId) -> CeremonyState:
    """Return the earlier request whose files a new request takes. The caller must not upload those files.

    Raises:
        QuorumsealError: There is no such request, or its files must not be reused.
    """
    ceremonies = agent.ceremonies(*release)
    if not ceremonies:
        next_step = "List the files, or their directory, after the release."
        raise UserFacingError("usage.arguments", f"No files were specified for {release}", next_step)

    reused = choose_repeated(agent.settings.name, ceremonies, agent.state, agent.history)
    if find_lost_objection(agent.home, reused.request, agent.history):
        raise QuorumsealError("request.not_repeatable", cause="objection", release=release.argument)

    if obstacle := _find_unproved_job(agent, reused):
        reason = f"The earlier files of {release} cannot be reused, because {obstacle}"
        next_step = "Rerun the CI job, or list your own copies of the files after the release."
        raise UserFacingError("request.not_repeatable", reason, next_step, cause="job")
    return reused


def with_details_of(reused: CeremonyState, params: RequestParams, agent: Agent) -> RequestParams:
    """Keep whatever the signer had said in their earlier request, unless the command line replaces it."""
    request = reused.request
    params = replace(params, origin=describe_origin(reused))
    if request.signer != agent.settings.name:
        return params  # The coordinator wrote the details of a job's request.

    notes = require_readable(reused.notes)
    attached = agent.attachments([notes.reason] if notes.reason else [])
    reason = next((attachment.content.decode(errors="replace") for attachment in attached.values()), None)
    return replace(
        params,
        reason=params.reason or reason,
        ticket=params.ticket or notes.ticket,
        evidence=params.evidence or read_evidence(agent, reused),
        waivers=params.waivers or request.waivers,
        kept_lifts=request.lifts if params.action is Action.RELEASE else frozenset(),
    )


def describe_origin(reused: CeremonyState) -> str:
    """Say whose files a new request takes, for the prompt of that request."""
    return f"The request by {describe_requester(reused.request)} on {time_text(reused.chain[0].entry.at)}"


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
