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
        before, after = (set(outcomes_before(end, audit)) for end in (new.position, new.position + 1))
        omitted = {outcome.commit for outcome in before - after}
        commits = (logged.entry for logged in audit.store.find(index_keys.COMMITS, before=new.position))
        requests = (find_request(entry.ceremony, audit.store) for entry in commits if entry.digest in omitted)
        dropped = [request_text(request) for request in requests if request]
        previous = LoggedPolicy.of(audit.store.find(index_keys.POLICIES, newest=1, before=new.position)[0])
        is_planned = is_planned_log(previous.policy, new.policy)
        verb = "retires" if is_planned else "omits"
        details = [f"The new log {verb} {names_text(dropped)}"] if dropped else []
        usual_severity = Severity.FACT if is_planned else Severity.WARNING
        what = "a planned new log" if is_planned else "a new log; the old log may have continued"
        yield AuditRow(
            at=new.entry.at,
            severity=Severity.CRITICAL if dropped and not is_planned else usual_severity,
            message=f"{names_text(signers_of(new))} started {what}",
            details=tuple(details),
            cells={
                "origin": new.policy.log.origin,
                "signers": signers_of(new),
                "omitted": tuple(dropped),
            },
        )
