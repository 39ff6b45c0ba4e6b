# SPDX-License-Identifier: Apache-2.0
"""The query for the new logs that an organization has started."""

from collections.abc import Iterator

from quorumseal.audit.formatting import find_request, request_text, signers_of
from quorumseal.audit.rows import AuditRow
from quorumseal.audit.scope import AuditScope
from quorumseal.kernel.entries import Outcome
from quorumseal.record.severity import Severity
from quorumseal.replay import index_keys
from quorumseal.replay.outcome_list import InheritedOutcomes, list_outcomes
from quorumseal.replay.policy_lookup import LoggedPolicy, all_logs, is_planned_log
from quorumseal.terminal.formatting import names_text


def outcomes_before(position: int, audit: AuditScope) -> tuple[Outcome, ...]:
    """Return the outcomes of the log that was current just before a position, inherited ones first."""
    first = audit.store.find(index_keys.LOGS, newest=1, before=position)[0]
    return list_outcomes(InheritedOutcomes.of(first), audit.store, position)


def list_new_logs(audit: AuditScope) -> Iterator[AuditRow]:
    """Yield a row for each new log that replaced an earlier log.

    A new log is the way to recover from data loss, and to retire old releases, but it could also be used to
    erase history. Recovery always changes the log's key, and never has a reason to omit anything. A planned
    log keeps the key, and is routine.
    """
    for new in all_logs(audit.store)[1:]:
        if not audit.period.has(new.entry.at):
            continue

        omitted = _list_omitted(new, audit)
        previous = LoggedPolicy.of(audit.store.find(index_keys.POLICIES, newest=1, before=new.position)[0])
        if is_planned_log(previous.policy, new.policy):
            severity = Severity.FACT
            what = "a planned new log"
            verb = "retires"
        else:
            severity = Severity.CRITICAL if omitted else Severity.WARNING
            what = "a new log; the old log may have continued"
            verb = "omits"

        signers = signers_of(new)
        yield AuditRow(
            at=new.entry.at,
            severity=severity,
            message=f"{names_text(signers)} started {what}",
            details=(f"The new log {verb} {names_text(omitted)}",) if omitted else (),
            counts_as=("new log that omits approvals", "new logs that omit approvals") if omitted else None,
            cells={"origin": new.policy.log.origin, "signers": signers, "omitted": omitted},
        )


def _list_omitted(new: LoggedPolicy, audit: AuditScope) -> tuple[str, ...]:
    """Describe the approved requests that a new log did not inherit."""
    before = set(outcomes_before(new.position, audit))
    after = set(outcomes_before(new.position + 1, audit))
    omitted = {outcome.commit for outcome in before - after}

    commits = (logged.entry for logged in audit.store.find(index_keys.COMMITS, before=new.position))
    requests = (find_request(entry.ceremony, audit.store) for entry in commits if entry.digest in omitted)
    return tuple(request_text(request) for request in requests if request)
