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
from quorumseal.statements.image_file_split import placeholders_for
from quorumseal.statements.notes import find_ticket, require_readable
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import quote_untrusted_name
from signer_agent.agent import Agent
from signer_agent.releases.release_argument import ReleaseId, describe_requester
from signer_agent.replica.own_stops import find_lost_objection
from signer_agent.requests.drafts import RequestParams
from signer_agent.review.evidence import read_evidence
from signer_agent.review.review import check_token_as_logged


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
        artifacts = placeholders_for(artifact.uri for artifact in reused.request.artifacts)
        raise QuorumsealError(
            "request.not_repeatable", cause="objection", release=release.argument, artifacts=artifacts
        )

    if reused.request.signer != agent.settings.name:
        _check_job_is_proved(agent, reused)
    return reused


def with_details_of(reused: CeremonyState, params: RequestParams, agent: Agent) -> RequestParams:
    """Keep whatever the signer had said in their earlier request, unless the command line replaces it."""
    request = reused.request
    origin = f"The request by {describe_requester(request)} on {time_text(reused.chain[0].entry.at)}"
    params = replace(params, origin=origin)
    if request.signer != agent.settings.name:
        return params  # The coordinator wrote the details of a job's request.

    # Administrators can list a key of their own under any name.
    if reused.ceremony.request_key != agent.listed_key():
        agent.warn(f"Another key signed your request for {params.release}. Repeat it only if you made it.")

    return replace(
        params,
        reason=params.reason or _read_earlier_reason(agent, reused),
        ticket=params.ticket or find_ticket(request),
        evidence=params.evidence or _read_earlier_evidence(agent, reused),
        waivers=params.waivers or request.waivers,
        kept_lifts=request.lifts if params.action is Action.RELEASE else frozenset(),
    )


def _read_earlier_reason(agent: Agent, reused: CeremonyState) -> str | None:
    digest = require_readable(reused.notes).reason
    if digest is None:
        return None

    attachment = agent.attachments([digest]).get(digest)
    if attachment is None:
        _warn_of_omission(agent, reused, "The reason", "--reason")
        return None
    return attachment.content.decode(errors="replace")


def _read_earlier_evidence(agent: Agent, reused: CeremonyState) -> dict[str, bytes]:
    evidence = read_evidence(agent, reused)
    for listed in require_readable(reused.notes).evidence:
        if listed.name not in evidence:
            _warn_of_omission(
                agent, reused, f"The evidence {quote_untrusted_name(listed.name)}", "--evidence"
            )
    return evidence


def _warn_of_omission(agent: Agent, reused: CeremonyState, subject: str, option: str) -> None:
    agent.warn(
        f"{subject} of your earlier request for {ReleaseId.of(reused.request)} was erased or withheld, "
        f"so the new request omits it. To supply it again, use {option}."
    )


def _check_job_is_proved(agent: Agent, reused: CeremonyState) -> None:
    """Require a valid token, because the coordinator has the job's key and can name anyone in its request."""
    token = check_token_as_logged(agent, reused)
    if token.source is not None:
        return

    reason = (
        f"The earlier files of {ReleaseId.of(reused.request)} cannot be reused, "
        "because no valid token proves that a CI job requested them"
    )
    if token.error:
        reason += f". {token.error.reason}"
    next_step = "Rerun the CI job, or list your own copies of the files after the release."
    raise UserFacingError("request.not_repeatable", reason, next_step, cause="job")
