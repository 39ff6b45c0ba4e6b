# SPDX-License-Identifier: Apache-2.0
"""Chooses who is asked for a new request to release a version, and with which files.

Only the person who supplied files may request them again without a build (see ``rules.repetition``). For
example, if Alice's request was interrupted, she is asked to repeat it. If she has left, her colleagues are
asked for a build of their own. If the policy admits only CI jobs, they are asked to run the job again.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.steps.context import FIXED_BY_NEW_APPROVAL, DutyContext
from quorumseal.replay.ceremony_state import CeremonyState, EndReason
from quorumseal.replay.log_state import revocations_of
from quorumseal.rules.deadlines import KEEP_EXPIRED_FILES
from quorumseal.rules.release_validity import applicable_revocations
from quorumseal.rules.repetition import choose_repeated, has_same_files
from quorumseal.statements.notes import require_readable


def ask_for_request(
    context: DutyContext, work: CeremonyState, reason: PendingAction, action: Action = Action.RELEASE
) -> Iterator[NextStep]:
    """Ask for a new request: from the author of the files if possible, and otherwise for a new build.

    ``work`` is the earlier request, ``reason`` names the step, and ``action`` is what to request.
    The numbered cases are in order of preference, and the first one that applies is the answer.
    """
    request = work.request
    step = NextStep((), reason, request.digest)

    # 1. Someone who has requested these files can request them again, without building anything.
    if authors := _find_authors(context, work, action):
        return context.unless_opposed(replace(step, signers=authors))

    # 2. A CI job's undecided request goes back to the person who started the job. Nobody else is
    # asked yet, because the work is that person's.
    is_by_machine = request.on_behalf_of is not None and reason is PendingAction.REPEAT
    if is_by_machine:
        if starters := _find_job_starters(context, work, action, request.requesters):
            return context.unless_opposed(NextStep(starters, PendingAction.RERUN_JOB, request.digest))

    # 3. Nobody is asked if another build awaits approval. Builds differ, so any open request is as good
    # as the one that someone would now be asked for.
    if has_other_build(context, work):
        return iter(())

    # 4. A person brings their own build. Only its requesters are asked to repeat an emergency. The trial
    # includes the others too, because the administrators need not act if the rules admit anyone.
    people = _who_may_be_asked(context, work, action)
    draft = _draft_for_new_build(context, work, action)
    result = context.trial.try_each(context.people - work.objectors, draft)
    if result.admitted:
        options = ("--lift",) if draft.lifts else ()
        signers = tuple(name for name in result.admitted if name in people)
        return context.unless_opposed(replace(step, signers=signers, needs_files=True, options=options))

    # 5. No person's build is admitted, but a CI job's may be. Unlike in case 2, anyone who may be asked
    # can start the job, and the earlier request may have been approved.
    if starters := _find_job_starters(context, work, action, people):
        return context.unless_opposed(NextStep(starters, PendingAction.RERUN_JOB, request.digest))

    # 6. The rules refuse both people and jobs.
    return context.cannot_finish(work, result.refusal)


def find_reason_to_request(context: DutyContext, work: CeremonyState) -> PendingAction:
    """Return why the files of ``work`` need a new request. The same command serves all three reasons.

    * ``REPEAT``: these files have not been approved yet.
    * ``RATIFY``: they have an emergency's approval, and lack only that of the regular quorum.
    * ``REQUEST_AGAIN``: they were approved, but that approval is no longer enough.
    """
    main = context.main
    if context.validity is None or not has_same_files(work, main):
        return PendingAction.REPEAT

    is_break_glass = main.request.action is Action.BREAK_GLASS
    if is_break_glass and context.validity not in FIXED_BY_NEW_APPROVAL:
        return PendingAction.RATIFY
    return PendingAction.REQUEST_AGAIN


def has_other_build(context: DutyContext, work: CeremonyState) -> bool:
    """Return whether an open request that can be approved would release other files."""
    releases = (other for other in context.approvable if other.request.action.releases)
    return any(not has_same_files(other, work) for other in releases)


def _who_may_be_asked(context: DutyContext, work: CeremonyState, action: Action) -> frozenset[str]:
    """Only those who declared an emergency are asked to repeat it, because it may be a thief's."""
    if action is Action.BREAK_GLASS:
        return context.people & work.request.requesters
    return context.people


def _find_authors(context: DutyContext, work: CeremonyState, action: Action) -> tuple[str, ...]:
    """Return the people whose command without files would request these files, and would be admitted.

    Nobody is offered the files of a CI job, because only a token shows that they are not a forgery.
    """
    # The coordinator deletes the files of a request that was never approved.
    kept_until = work.deadline
    if work.ending is EndReason.EXPIRED:
        kept_until += KEEP_EXPIRED_FILES
    are_files_deleted = context.validity is None and kept_until <= context.at
    if are_files_deleted:
        return ()

    ceremonies = context.progress.ceremonies
    requesters = {ceremony.request.signer for ceremony in ceremonies}
    authors: list[str] = []
    for name in sorted(requesters & _who_may_be_asked(context, work, action)):
        with suppress(QuorumsealError):
            repeated = choose_repeated(name, ceremonies, context.state, context.history)
            if repeated.request.signer == name and has_same_files(repeated, work):
                draft = context.trial.draft_like(repeated.request, action)
                authors += context.trial.try_each([name], draft).admitted
    return tuple(authors)


def _find_job_starters(
    context: DutyContext, work: CeremonyState, action: Action, names: Iterable[str]
) -> tuple[str, ...]:
    """Return the people among ``names`` for whom a machine that requested the files can run again."""
    same_files = (other.request for other in context.progress.ceremonies if has_same_files(other, work))
    machines = {request.signer for request in same_files if request.on_behalf_of}

    draft = _draft_for_new_build(context, work, action)
    starters = []
    for name in sorted(context.people.intersection(names)):
        admitted = context.trial.try_each(machines, replace(draft, on_behalf_of=name)).admitted
        if any(_can_start(context, name, machine, draft.product) for machine in admitted):
            starters.append(name)
    return tuple(starters)


def _can_start(context: DutyContext, name: str, machine: str, product: str) -> bool:
    """Return whether a person has the CI account that a job's token must name, if it needs a token."""
    settings = require_readable(context.state.settings)  # Otherwise, no draft would have been admitted.
    if machine not in settings.job_machines:
        return True

    job = settings.job_of(product)
    hosts = {account.host for account in settings.accounts or () if account.name == name}
    return job is not None and job.host in hosts


def _draft_for_new_build(context: DutyContext, work: CeremonyState, action: Action) -> Request:
    """Return a request without waivers. It keeps only lifts that a quorum approved, and that matter."""
    request = work.request
    draft = replace(context.trial.draft_like(request, action), waivers=frozenset())
    if not work.is_committed:
        return replace(draft, lifts=frozenset())

    revocations = revocations_of(context.state, context.history, request.product)
    applying = applicable_revocations(replace(draft, lifts=frozenset()), revocations, at=context.at)
    return replace(draft, lifts=draft.lifts & {outcome.commit for outcome in applying})
