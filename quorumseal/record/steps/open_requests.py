# SPDX-License-Identifier: Apache-2.0
"""The steps for an open request: to decide on it, or to veto it once it has its approvals."""

from collections.abc import Iterator

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Approval, Rejection
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.request_summary import RequestRecord
from quorumseal.record.steps.context import DutyContext
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.rules.pending_approvers import who_could_veto


def for_open_requests(context: DutyContext) -> Iterator[NextStep]:
    """Yield the steps for each open request. One that nobody can approve gets ``CANNOT_FINISH``."""
    by_digest = {ceremony.request.digest: ceremony for ceremony in context.progress.ceremonies}
    for request in context.progress.open_requests:
        ceremony = by_digest[request.digest]
        if request.veto_deadline is not None or request.is_in_veto_window:
            vetoers = who_could_veto(ceremony.ceremony, context.state.blocked)
            yield NextStep(vetoers, PendingAction.VETO, request.digest)
        elif request.missing:
            yield from _decide(context, request, ceremony)

        # The reader's objection never reached the log, so the others could still approve this request.
        if request.digest in context.facts.opposed:
            rejection = Rejection(signer="", signed_at=context.at, request=request.digest, roles=frozenset())
            if objectors := context.trial.try_each([context.facts.reader], rejection).admitted:
                yield NextStep(objectors, PendingAction.OBJECT_AGAIN, request.digest)


def _decide(context: DutyContext, request: RequestRecord, ceremony: CeremonyState) -> Iterator[NextStep]:
    """Ask the approvers whose approval would be admitted if it confirmed every required check."""
    rule = ceremony.ceremony.rule
    quorum = rule.quorum if rule else ()
    checks = frozenset(check for requirement in quorum for check in requirement.checks)
    approval = Approval(
        signer="", signed_at=context.at, request=request.digest, roles=frozenset(), checks=checks
    )

    result = context.trial.try_each(request.pending_approvers, approval)
    if result.admitted:
        yield from context.unless_opposed(NextStep(result.admitted, PendingAction.DECIDE, request.digest))
    else:
        short_roles = tuple(role.role for role in request.roles if role.missing)
        unreachable = QuorumsealError("request.unreachable", roles=short_roles)
        yield from context.cannot_finish(ceremony, result.refusal or unreachable)
