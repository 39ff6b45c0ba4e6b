# SPDX-License-Identifier: Apache-2.0
"""What an approver's agent checks of a request that the coordinator has signed for a job."""

from collections.abc import Mapping
from datetime import datetime

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.rules.notes import TOKEN_FILE, request_notes, require_readable
from quorumseal.rules.policy_settings import PolicySettings
from quorumseal_addons.ci.oidc_token import JobRequestParams, check_token, fetch_keys, find_job


def check_job(
    request: Request, evidence: Mapping[str, bytes], settings: PolicySettings, *, at: datetime
) -> Finding:
    """Return what the token proves.  ``at`` is when the log first took the request, before any resumption.

    The finding's only quote is ``commit HASH``.  The agent compares that commit with the provenance.
    """
    job, notes = find_job(settings, request.product), require_readable(request_notes(request))
    says_more = request.action is not Action.RELEASE or notes.reason or notes.supersedes
    if request.signer != job.machine or says_more:
        raise _error("The request says more than a job can")
    if TOKEN_FILE not in evidence:
        raise _error("The job's token is missing")
    if len(evidence) != len(notes.evidence):  # or a report could be added, and shown only to others
        raise _error("Evidence is missing, so the token cannot be compared with it")
    ask = JobRequestParams(
        product=request.product,
        version=request.version,
        artifacts=request.artifacts,
        evidence={name: digest_of(data) for name, data in evidence.items() if name != TOKEN_FILE},
        download=notes.download,
    )
    push = check_token(evidence[TOKEN_FILE], fetch_keys(job.issuer), settings, ask, at=at)
    if push.person != request.on_behalf_of:  # or whoever pushed could approve
        raise _error(f"The token is {push.person}'s, but the request names {request.on_behalf_of}")
    did = "pushed" if job.forge == "github" else "ran the job of"  # GitLab names whoever ran it last
    says = f"{job.host} confirms: {push.person} {did} v{request.version}, and the job asked for these files"
    return Finding(code="job", mark=Severity.PROVED, says=says, quotes=(f"commit {push.commit}",))


def _error(reason: str) -> UserFacingError:
    return UserFacingError("job.token", reason, "")
