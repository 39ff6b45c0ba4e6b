# SPDX-License-Identifier: Apache-2.0
"""The coordinator has the key of the jobs' machine.  So only a forge's token says that a job asked."""

from collections.abc import Mapping
from datetime import datetime

from quorumseal.addon_api.hooks import JOB_CHECKER
from quorumseal.errors import UserFacingError
from quorumseal.kernel.statements import Request
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal.rules.policy_settings import PolicySettings


def review_job(
    request: Request, evidence: Mapping[str, bytes], settings: PolicySettings, *, at: datetime
) -> tuple[Finding, UserFacingError | None]:
    """Return what to show; and why nobody approves here, unless the token has passed."""
    try:
        if not JOB_CHECKER.is_registered:
            raise ModuleNotFoundError(JOB_CHECKER.name)
        return JOB_CHECKER.load().check_job(request, evidence, settings, at=at), None
    except (LookupError, ImportError):
        reason = "This installation cannot check a job's token"
        failure = UserFacingError("job.unchecked", reason, "Install Quorumseal with its add-on forges.")
    except UserFacingError as error:
        next_step = "Reject it, and have the job run again. If that does not help, tell your auditor."
        failure = (
            error if error.code == "job.issuer" else UserFacingError(error.code, error.reason, next_step)
        )
    return Finding(code="job-unproved", mark=Severity.CRITICAL, says=failure.reason), failure
