# SPDX-License-Identifier: Apache-2.0
"""Verifies that a request really came from a CI job, by checking the CI provider's OIDC token.

The coordinator holds the key that signs requests for CI jobs, so a malicious coordinator could forge such a
request. Only the token, which the CI provider signs, shows that a job made the request.
"""

from collections.abc import Mapping
from datetime import datetime

from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import Finding
from quorumseal.record.severity import Severity
from quorumseal.statements.policy_settings import PolicySettings


def review_job(
    request: Request, evidence: Mapping[str, bytes], settings: PolicySettings, *, at: datetime
) -> tuple[Finding, UserFacingError | None]:
    """Return the finding to display, and an error that prevents approval unless the token is valid."""
    try:
        # The JWT library is slow to import, and only a request from a CI job needs it.
        from quorumseal.interop.job_request_checks import check_job

        return check_job(request, evidence, settings, at=at), None
    except (LookupError, ImportError):
        reason = "This Quorumseal installation cannot verify a CI job's token"
        failure = UserFacingError("job.unchecked", reason, "Install Quorumseal with the agent extra.")
    except UserFacingError as error:
        next_step = "Reject the request and rerun the CI job. If the error persists, notify your auditor."
        failure = (
            error if error.code == "job.issuer" else UserFacingError(error.code, error.reason, next_step)
        )
    return Finding(code="job-unproved", severity=Severity.CRITICAL, message=failure.reason), failure
