# SPDX-License-Identifier: Apache-2.0
"""The steps for a request that ended without a decision, for example because the policy changed.

Until its deadline, someone has the duty to repeat such a request. After the deadline, repeating it is only
offered, and only for a regular release of a version that is still unapproved.

Read ``steps.context`` first, which defines the main request, the reader, and the trial of a draft.
"""

from collections.abc import Iterator

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.steps.context import STOP_ACTIONS, VERIFIES, DutyContext, as_optional, prefer
from quorumseal.record.steps.new_request import ask_for_request, find_reason_to_request, has_other_build
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import CeremonyState, approved_request
from quorumseal.replay.log_store import find_backward
from quorumseal.rules.repetition import has_same_files
from quorumseal.rules.work import is_in_time


def for_abandoned_work(context: DutyContext) -> Iterator[NextStep]:
    """Yield the steps that would repeat each request in ``context.abandoned``."""
    for work in context.abandoned:
        if _is_continued(context, work):
            continue

        # Nobody is asked for a new approval of files that were vetoed after their first one.
        repeats_main = work.request.action.releases and has_same_files(work, context.main)
        if repeats_main and context.is_vetoed():
            continue

        if is_in_time(work, at=context.at):
            yield from _continue(context, work)
        elif work.request.action is Action.RELEASE and context.validity is None:
            yield from as_optional(_continue(context, work))


def _is_continued(context: DutyContext, work: CeremonyState) -> bool:
    """Return whether an open request asks for the same. A decoy with other files hides no duty."""
    request = work.request
    for other in context.open_for(request.action):
        # A hold or revocation that names more files stops these too.
        covers_files = set(other.request.artifacts) >= set(request.artifacts)
        if has_same_files(other, work) or (covers_files and not request.action.releases):
            return True
    return False


def _continue(context: DutyContext, work: CeremonyState) -> Iterator[NextStep]:
    action = work.request.action
    if not action.releases:
        return _repeat_stop(context, work)
    if action is Action.BREAK_GLASS:
        return _escalate_again(context, work)
    return ask_for_request(context, work, find_reason_to_request(context, work))


def _repeat_stop(context: DutyContext, work: CeremonyState) -> Iterator[NextStep]:
    """Ask for a hold or revocation again, preferably of people who did not object to it."""
    request = work.request
    result = context.trial.try_each(context.people, context.trial.draft_like(request, request.action))
    if not result.admitted:
        yield from context.cannot_finish(work, result.refusal)
        return

    supporters = prefer(result.admitted, context.people - work.objectors)
    step = NextStep(supporters, STOP_ACTIONS[request.action], request.digest)
    if not _shares_files_with_other_version(context, request):
        yield from context.unless_opposed(step)
        return

    # This stop would also affect another version, so repeating it in full needs ``--all-files``. Its signer
    # may be a thief, who must not get that option into everyone's advice. The colleagues are therefore given
    # the command without it, which spares the shared files, if the release verifies and nobody has run it.
    if context.validity in VERIFIES and not context.open_for(request.action):
        colleagues = tuple(name for name in supporters if name != request.signer)
        yield from context.unless_opposed(replace(step, signers=colleagues))

    authors = tuple(name for name in supporters if name == request.signer)
    yield from context.unless_opposed(replace(step, signers=authors, options=("--all-files",)))


def _shares_files_with_other_version(context: DutyContext, stop: Request) -> bool:
    lookups = (index_keys.released_file(stop.product, file.digest.sha256) for file in stop.artifacts)
    commits = (commit for index_key in lookups for commit in find_backward(context.history, index_key))
    return any(approved_request(context.history, commit).version != stop.version for commit in commits)


def _escalate_again(context: DutyContext, work: CeremonyState) -> Iterator[NextStep]:
    """Ask only the person who declared an emergency to repeat it, because it may be a thief's.

    If a regular request is open, the new declaration takes its files from there, and repeats no waivers.
    Otherwise, it is an entirely new request.
    """
    if has_other_build(context, work):
        return iter(())  # That build may be the fix, which the emergency would overtake.

    regular = context.open_for(Action.RELEASE)
    if not regular:
        return ask_for_request(context, work, PendingAction.ESCALATE_AGAIN, Action.BREAK_GLASS)

    # Everyone is tried, because the administrators need not act if the rules admit anyone.
    draft = replace(context.trial.draft_like(work.request, Action.BREAK_GLASS), waivers=frozenset())
    result = context.trial.try_each(context.people, draft)
    if not result.admitted:
        return context.cannot_finish(work, result.refusal)

    declarers = tuple(name for name in result.admitted if name in work.request.requesters)
    # With several regular requests, the command must name one, by the 12 digits that follow "sha256:".
    options = (f"--request {regular[0].request.digest[7:19]}",) if len(regular) > 1 else ()
    step = NextStep(declarers, PendingAction.ESCALATE_AGAIN, work.request.digest, options=options)
    return context.unless_opposed(step)
