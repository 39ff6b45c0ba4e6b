# SPDX-License-Identifier: Apache-2.0
"""The steps for deliveries that a publisher cannot finish without a person.

``quorumseal.rules.delivery`` gives a release one ``Delivery`` for each target. Three fields matter here:

* ``state`` says how far the upload or the withdrawal has come.
* ``reason`` says why the release has not been delivered, if something prevents that, such as a hold.
* ``due`` is when the publisher may make its next attempt, or None if it may not make one.
"""

from collections.abc import Iterator

from quorumseal.frozen import replace
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.steps.context import FOLLOW_UP_TIME, DutyContext, prefer
from quorumseal.replay.receipts import people_who_may_publish
from quorumseal.rules.delivery import MAX_HIDDEN_TIME, NEEDS_FIX, Delivery, DeliveryState
from quorumseal.statements.notes import GoAhead


def for_stalled_deliveries(context: DutyContext) -> Iterator[NextStep]:
    """Ask for a go-ahead for the deliveries that no publisher will attempt without one."""
    stalled = (DeliveryState.NEEDS_PUBLISH, DeliveryState.REFUSED)
    deliveries = [delivery for delivery in context.progress.deliveries if delivery.state in stalled]
    if not deliveries:
        return

    policy = context.state.policy
    go_ahead = GoAhead(signer="", signed_at=context.at, request=deliveries[0].request, policy=policy.digest)
    result = context.trial.try_each(policy.persons, go_ahead)
    if not result.admitted:
        yield from context.cannot_finish(context.main, result.refusal)
        return

    # A go-ahead is enough, unless the upload has failed in a way that another attempt would only repeat.
    if any(delivery.reason not in NEEDS_FIX for delivery in deliveries):
        yield from context.unless_opposed(NextStep(result.admitted, PendingAction.PUBLISH, go_ahead.request))

    # Only the publisher's output shows whether the cause can be fixed, so nobody is told to retry.
    finish = NextStep(result.admitted, PendingAction.FINISH_DELIVERY, go_ahead.request)
    for delivery in deliveries:
        if delivery.reason in NEEDS_FIX:
            yield from context.unless_opposed(replace(finish, targets=(delivery.target.name,)))


def for_hidden_uploads(context: DutyContext) -> Iterator[NextStep]:
    """Ask for a look at each upload that is staged for approval at its registry, or is late to appear."""
    for delivery in context.progress.deliveries:
        if delivery.reason:
            continue  # The delivery has a reason not to proceed, such as a hold.
        if delivery.due:
            continue  # The publisher has scheduled another attempt.

        is_late = delivery.state is DeliveryState.SUBMITTED and delivery.at + MAX_HIDDEN_TIME <= context.at
        if is_late or delivery.state is DeliveryState.STAGED:
            step = _step_at_target(context, PendingAction.FINISH_DELIVERY, delivery)
            yield from context.unless_opposed(step)


def for_failed_withdrawals(context: DutyContext) -> Iterator[NextStep]:
    """Ask for the removal of a revoked release that a publisher has reported it could not withdraw.

    This duty also ends with time, because a target without a withdraw command is never checked again.
    """
    for delivery in context.progress.deliveries:
        if delivery.state is not DeliveryState.NOT_WITHDRAWN:
            continue
        # The publisher may not try if the policy has dropped the target, or if a withdrawal could remove the
        # files that have replaced this release. Then no person is asked to try either.
        if delivery.due is None:
            continue

        if context.at < delivery.at + FOLLOW_UP_TIME:
            yield _step_at_target(context, PendingAction.WITHDRAW, delivery)


def _step_at_target(context: DutyContext, action: PendingAction, delivery: Delivery) -> NextStep:
    """The policy does not say who has an account at a registry, so ask the people who may publish."""
    request = context.main.request
    policy = context.state.policy
    people = prefer(sorted(policy.persons), people_who_may_publish(request, policy))
    return NextStep(people, action, request.digest, targets=(delivery.target.name,))
