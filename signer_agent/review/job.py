# SPDX-License-Identifier: Apache-2.0
"""The coordinator has the key of the jobs' machine.  So only a forge's token says that a job asked."""

from collections.abc import Mapping
from datetime import datetime
from importlib import import_module

from quorumseal.cli.refusals import ExplainedError
from quorumseal.cli.table import PARTS
from quorumseal.kernel.statements import Request
from quorumseal.record.findings import Finding
from quorumseal.record.marks import Mark
from quorumseal.rules.terms import Terms


def review_job(
    request: Request, evidence: Mapping[str, bytes], terms: Terms, *, at: datetime
) -> tuple[Finding, ExplainedError | None]:
    """Return what to show; and why nobody approves here, unless the token has passed."""
    try:
        check_job = import_module(PARTS["job checker"]).check_job
        return check_job(request, evidence, terms, at=at), None
    except (LookupError, ImportError):
        reason = "This installation cannot check a job's token"
        refusal = ExplainedError("job.unchecked", reason, "Install Quorumseal with its add-on forges.")
    except ExplainedError as error:
        next_step = "Reject it, and have the job run again. If that does not help, tell your auditor."
        refusal = error if error.code == "job.issuer" else ExplainedError(error.code, error.reason, next_step)
    return Finding(code="job-unproved", mark=Mark.ALARM, says=refusal.reason), refusal
