# SPDX-License-Identifier: Apache-2.0
"""The steps that follow the approval of a version.

Usually, the release only has to proceed: witnesses cosign it, the release key signs it, and publishers
deliver it. People get a step when one of these is stuck. An emergency also needs a ratification and an
incident report. If someone has vetoed the release since, people are asked to stop it instead.

Read ``steps.context`` first, which defines the main request, the reader, and the trial of a draft.
"""

from collections.abc import Iterable, Iterator, Sequence

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.steps.context import (
    FIXED_BY_NEW_APPROVAL,
    FOLLOW_UP_TIME,
    STOP_ACTIONS,
    VERIFIES,
    DutyContext,
    as_optional,
    prefer,
)
from quorumseal.record.steps.deliveries import (
    for_failed_withdrawals,
    for_hidden_uploads,
    for_stalled_deliveries,
)
from quorumseal.record.steps.new_request import ask_for_request, find_reason_to_request
from quorumseal.replay.ceremony_state import CeremonyState, EndReason
from quorumseal.replay.escalation import is_delivery_called_off
from quorumseal.replay.log_state import LogState
from quorumseal.replay.receipts import published_targets
from quorumseal.replay.stops import witness_owner
from quorumseal.replay.vetoes import late_vetoes
from quorumseal.rules.delivery import DeliveryReason
from quorumseal.rules.release_validity import Validity, is_published_bundle_void, validity_of
from quorumseal.rules.repetition import has_same_files
from quorumseal.rules.version_conflicts import is_outdated_for_release_key
from quorumseal.rules.work import is_in_time
from quorumseal.statements.notes import ACCEPTED_UPLOADS, Receipt, Report
from quorumseal.statements.policy_settings import settings_of


def for_missing_reports(context: DutyContext) -> Iterator[NextStep]:
    """Ask for each missing incident report, preferably of the people who took part in the emergency."""
    for emergency in _approved_emergencies(context):
        if emergency.declarations(Report):
            continue

        digest = emergency.request.digest
        report = Report(signer="", signed_at=context.at, request=digest, text=digest)
        able = context.trial.try_each(context.people, report).admitted

        deciders = {signed.decision.signer for signed in emergency.decisions}
        reporters = prefer(able, emergency.request.requesters | deciders)
        yield NextStep(reporters, PendingAction.REPORT, digest)


def for_approved_release(context: DutyContext, abandoned_steps: Sequence[NextStep]) -> Iterator[NextStep]:
    """Yield the steps that follow an approval. A reason to stop the release outranks its progress.

    ``abandoned_steps`` is the result of ``for_abandoned_work``, which may already ask for a stop.
    """
    # A withdrawal and the reader's own objection come first, so that no early return below hides them.
    yield from for_failed_withdrawals(context)

    request = context.main.request
    # After a logged veto, everyone is asked to stop the release below, so the reader needs no extra step.
    if request.digest in context.facts.opposed and not context.is_vetoed():
        yield from _stop_release(context, [context.facts.reader])

    # A newer approval, such as a ratification, becomes the main request only once it has its witnesses.
    # Until then, the steps below would be about the approval that it is going to replace.
    if witness_steps := list(_witness(context)):
        yield from witness_steps
        if any(step.request != request.digest for step in witness_steps):
            return

    # The first case that applies wins. Nobody is asked to advance a release that is vetoed or is being
    # stopped. After a rebuilder's rejection, a new approval is only offered. All other releases proceed.
    if context.is_vetoed():
        yield from _stop_release(context, context.people)
    elif _is_being_stopped(context, abandoned_steps):
        return
    elif context.progress.has_rejected_build and context.validity in VERIFIES:
        yield from _stop_release(context, context.people)
        yield from as_optional(_approve_again(context))  # The rebuilder may be the one that is wrong.
    else:
        yield from _approve_again(context)
        yield from _attend_holders(context)
        yield from for_stalled_deliveries(context)
        yield from for_hidden_uploads(context)
        yield from _replace_bundle(context)


def _is_being_stopped(context: DutyContext, abandoned_steps: Sequence[NextStep]) -> bool:
    """Return whether people are asked to approve or to repeat a hold or revocation of this version."""
    if any(not ceremony.request.action.releases for ceremony in context.approvable):
        return True
    return any(step.action in STOP_ACTIONS.values() for step in abandoned_steps)


def _stop_release(context: DutyContext, names: Iterable[str]) -> Iterator[NextStep]:
    """Ask for a hold of a release that verifies despite an objection, or else for its revocation."""
    main = context.main
    if context.validity not in VERIFIES:
        return
    if any(not other.request.action.releases for other in context.approvable):
        return  # Its approvers are already asked to run the same command.

    refusal = None
    for action, pending in STOP_ACTIONS.items():
        draft = replace(context.trial.draft_like(main.request, action), waivers=frozenset())
        result = context.trial.try_each(names, draft)
        if result.admitted:
            yield NextStep(result.admitted, pending, main.request.digest)
            return
        refusal = result.refusal
    yield from context.cannot_finish(main, refusal)


def _witness(context: DutyContext) -> Iterator[NextStep]:
    """Ask for cosignatures on the newest approval, unless it is vetoed or invalid anyway."""
    approved = (ceremony for ceremony in context.progress.ceremonies if ceremony.is_committed)
    releases = (ceremony for ceremony in approved if ceremony.request.action.releases)
    newest = max(releases, key=lambda release: release.chain[-1].position)
    digest = newest.request.digest

    unwitnessed = context.state.cosignatures.commits
    commit = next((commit for commit in unwitnessed if commit.request == digest), None)
    if commit is None or late_vetoes(newest.request, context.history, context.state.policy):
        return

    validity = validity_of(newest, context.state, context.history, at=context.at)
    if validity.condition is not Validity.AWAITS_WITNESS:
        return

    # These witnesses of the commit still owe a cosignature, and their keys are not blocked.
    owing = [name for name in commit.witnesses if context.state.needs_cosignature_from(name)]
    can_cosign = _list_next_cosigners(owing, context.state)

    if len(owing) < commit.missing or not can_cosign:
        yield from context.cannot_finish(newest, QuorumsealError("request.no_witness", cause="blocked"))
    else:
        yield NextStep(tuple(sorted(map(witness_owner, can_cosign))), PendingAction.WITNESS, digest)


def _list_next_cosigners(owing: Iterable[str], state: LogState) -> list[str]:
    """Return the witnesses who can cosign now, so that those in ``owing`` eventually can.

    A new witness may cosign only after enough earlier witnesses have cosigned the change of witnesses. For
    example, if Dave has replaced Bob and is waiting for him, Bob is asked, although the commit needs Dave.
    """
    not_waiting: set[str] = set()
    for name in owing:
        # These are the witnesses that must go first, or this witness itself if it waits for nobody.
        awaited = state.witnesses_awaited_by(name) or {name}
        # An earlier witness may be waiting too, and is then skipped in favor of those that it waits for.
        not_waiting |= {other for other in awaited if not state.witnesses_awaited_by(other)}

    # An earlier witness whose key is blocked is still awaited, but cannot be asked.
    return [name for name in not_waiting if state.needs_cosignature_from(name)]


def _approve_again(context: DutyContext) -> Iterator[NextStep]:
    """Ask for a regular request for the approved files, if the approval that they have is not enough."""
    # Nobody is asked if a new request is already under way, or if approvers have refused one.
    if not _needs_new_approval(context) or _is_requested_again(context) or _is_refused_again(context):
        return iter(())

    steps = ask_for_request(context, context.main, find_reason_to_request(context, context.main))
    if context.validity is Validity.GOOD and _lacks_valid_bundle(context):
        # Users are getting errors for a release that is valid, so this step is never optional.
        return (replace(step, is_bundle_void=True) for step in steps)
    if _may_be_unwanted(context):
        return as_optional(steps)
    return steps


def _needs_new_approval(context: DutyContext) -> bool:
    # Once an emergency is ratified, the ratification is the main request.
    is_emergency = context.main.request.action is Action.BREAK_GLASS
    is_unratified = is_emergency and context.validity is not Validity.REVOKED
    is_stuck = _cannot_be_signed(context) or _cannot_be_delivered(context)
    return is_unratified or _lacks_valid_bundle(context) or is_stuck


def _may_be_unwanted(context: DutyContext) -> bool:
    """Return whether the team seems to have given up on the release, so that nobody owes a new request.

    That is so if a new log did not inherit it, or if it is an emergency that expired long ago, or whose
    regular request was stopped.
    """
    main = context.main
    if context.validity is Validity.UNLISTED or _is_long_expired(context, main):
        return True
    state = context.state
    return is_delivery_called_off(main.request, context.history, state.policy, state.distrusted)


def _lacks_valid_bundle(context: DutyContext) -> bool:
    """Return whether users would refuse the published bundle, and a new approval would repair that."""
    if context.validity is Validity.GOOD:
        # The release can be valid through one approval while the bundle of another needs a revoked key.
        return is_published_bundle_void(context.progress.ceremonies, context.state, context.history)
    return context.validity in FIXED_BY_NEW_APPROVAL


def _cannot_be_signed(context: DutyContext) -> bool:
    """Return whether the release key has yet to sign, and refuses the approvals under the current policy."""
    is_unsigned = context.facts.lacks_signature and context.validity is Validity.GOOD
    return is_unsigned and is_outdated_for_release_key(context.main, context.state.policy)


def _cannot_be_delivered(context: DutyContext) -> bool:
    """Return whether a delivery is paused although the release is valid.

    A delivery follows the newest approval, which can be invalid while an older one is still valid.
    """
    is_paused = any(delivery.reason is DeliveryReason.INVALID for delivery in context.progress.deliveries)
    return is_paused and context.validity is Validity.GOOD


def _is_requested_again(context: DutyContext) -> bool:
    """Return whether an open or interrupted regular request has duties of its own for the same files."""
    interrupted = [work for work in context.abandoned if is_in_time(work, at=context.at)]
    under_way = (*context.approvable, *interrupted)
    regular = (other for other in under_way if other.request.action is Action.RELEASE)
    return any(has_same_files(other, context.main) for other in regular)


def _is_refused_again(context: DutyContext) -> bool:
    """Return whether approvers without a veto have rejected a request for a new approval.

    A veto is not counted here, because ``for_approved_release`` has already handled any that still applies.
    """
    approved_at = context.main.chain[-1].position
    regular = (other for other in context.progress.ceremonies if other.request.action is Action.RELEASE)
    rejected = (other for other in regular if other.ending is EndReason.REJECTED and not other.vetoed_by)
    return any(other.rejecters_after(approved_at) & context.people for other in rejected)


def _attend_holders(context: DutyContext) -> Iterator[NextStep]:
    """Ask for attention to the holders of a threshold key for which the signature is waiting."""
    holders = context.facts.awaited_holders
    if holders and context.validity is Validity.GOOD and not _cannot_be_signed(context):
        names = tuple(sorted(holder.name for holder in holders))
        yield NextStep(names, PendingAction.ATTEND_HOLDER, context.main.request.digest, holders=holders)


def _replace_bundle(context: DutyContext) -> Iterator[NextStep]:
    """Ask for a ratified emergency's bundle, which still expires, to be replaced where it was delivered.

    The log cannot show that a bundle was replaced, so each person's duty ends when they fetch the new one.
    """
    main = context.main
    if context.validity is not Validity.GOOD or context.facts.has_fetched:
        return

    for emergency in _approved_emergencies(context):
        targets = list_emergency_targets([emergency])
        if targets and not _is_long_expired(context, emergency):
            people = prefer(sorted(context.people), emergency.request.requesters)
            yield NextStep(people, PendingAction.REPLACE_BUNDLE, main.request.digest, targets=targets)


def list_emergency_targets(ceremonies: Iterable[CeremonyState]) -> tuple[str, ...]:
    """Return the targets at which a person must replace a break-glass bundle of these requests."""
    targets: set[str] = set()
    for ceremony in ceremonies:
        if ceremony.request.action is not Action.BREAK_GLASS:
            continue

        receipts = ceremony.declarations(Receipt)
        delivered = {receipt.target for receipt in receipts if receipt.outcome in ACCEPTED_UPLOADS}
        for target in published_targets(settings_of(ceremony.policy), ceremony.request.product):
            # A package registry never receives a bundle, and the publisher replaces that of an image.
            is_package_registry = (target.location or "").startswith(("npm:", "pypi:"))
            if target.name in delivered and not is_package_registry and not target.is_image:
                targets.add(target.name)
    return tuple(sorted(targets))


def _approved_emergencies(context: DutyContext) -> list[CeremonyState]:
    approved = (ceremony for ceremony in context.progress.ceremonies if ceremony.is_committed)
    return [ceremony for ceremony in approved if ceremony.request.action is Action.BREAK_GLASS]


def _is_long_expired(context: DutyContext, release: CeremonyState) -> bool:
    until = release.ceremony.until
    return until is not None and until + FOLLOW_UP_TIME <= context.at
