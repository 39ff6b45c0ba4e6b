# SPDX-License-Identifier: Apache-2.0
"""Rules for work (ADR 65), witnesses, seats, and images, each taken out, with a history that then fails.

A change to the events or their weights gives every seed another history. To find a new seed for a revert, run
``python -m tests.liveness --quiet --revert NAME SEED...``.
"""

from typing import Final, NamedTuple

from quorumseal.policy.root_roles import root_roles_of
from quorumseal.record.steps import abandoned_work, approved_release, new_request
from quorumseal.record.steps.context import DutyContext
from quorumseal.replay.stops import StopTracker
from quorumseal.rules import version_conflicts, work
from quorumseal.rules.delivery import _DeliveryFinder
from quorumseal.rules.trial_run import TrialRun
from signer_agent.releases import unfinished_uploads
from signer_agent.replica import witness
from signer_agent.requests import submission
from tests.simulation.planted_bugs import PlantedBug


class Revert(NamedTuple):
    """A bug, a seed that finds it, and how the message of that failure starts."""

    bug: PlantedBug
    seed: int
    failure: str


REVERTS: Final = {
    "a policy change ends work": Revert(
        PlantedBug(
            work.find_abandoned_work, "if attempt.ending", "if attempt.ending and not attempt.is_interrupted"
        ),
        seed=3,
        failure="Forgotten request",
    ),
    "an abort entry ends work": Revert(
        PlantedBug(work.find_abandoned_work, "if attempt.ending", "if attempt.is_interrupted"),
        seed=0,
        failure="Dead end",
    ),
    "work has no owner": Revert(
        PlantedBug(work.newest_attempts, "request.signer, request.on_behalf_of, ", ""),
        seed=25,
        failure="Dead end",
    ),
    "a decoy with other files hides a duty": Revert(
        PlantedBug(abandoned_work._is_continued, "has_same_files(other, work)", "True"),
        seed=6,
        failure="Forgotten request",
    ),
    "a hold achieves a revocation": Revert(
        PlantedBug(
            work._is_achieved,
            "find_covering_stop(attempt, history) is not None",
            "any(other.is_committed and not other.request.action.releases for other in ceremonies)",
        ),
        seed=44,
        failure="Dead end",
    ),
    "work outlasts an objection": Revert(
        PlantedBug(work._is_still_wanted, "find_signed_end(attempt, history, state.distrusted)", "False"),
        seed=0,
        failure="Unwanted work",
    ),
    "work outlasts a stolen key": Revert(
        PlantedBug(work._is_still_wanted, "_is_discredited(attempt, state, history)", "False"),
        seed=68,
        failure="Unwanted work",
    ),
    "work outlasts its deadline": Revert(
        PlantedBug(abandoned_work.for_abandoned_work, "is_in_time(work, at=context.at)", "True"),
        seed=13,
        failure="Unwanted work",
    ),
    "a stop outlasts its requester": Revert(
        PlantedBug(work._is_still_wanted, "request.requesters <= members", "True"),
        seed=10,
        failure="Unwanted work",
    ),
    "an interrupted stop pauses nothing": Revert(
        PlantedBug(work.has_unfinished_stop, "would_stop(work.request, release)", "False"),
        seed=22,
        failure="Lost pause",
    ),
    "duties skip the admission rules": Revert(
        PlantedBug(TrialRun._list_refusals, "refusals.append(error)", "pass"),
        seed=3,
        failure="Refused advice",
    ),
    "impossible work is not reported": Revert(
        PlantedBug(DutyContext.cannot_finish, "code not in _SETTLED_BY_QUORUM", "False"),
        seed=10,
        failure="Dead end",
    ),
    "anyone is told to repeat an author's files": Revert(
        PlantedBug(new_request.ask_for_request, "needs_files=True", "needs_files=False"),
        seed=5,
        failure="Refused advice",
    ),
    "nobody replaces an author": Revert(
        PlantedBug(new_request.ask_for_request, "if result.admitted:", "if False:"),
        seed=5,
        failure="False alarm",
    ),
    "a stop is not repeated": Revert(
        PlantedBug(abandoned_work._continue, "_repeat_stop(context, work)", "()"),
        seed=7,
        failure="Dead end",
    ),
    "an emergency is not declared again": Revert(
        PlantedBug(abandoned_work._continue, "_escalate_again(context, work)", "()"),
        seed=12,
        failure="Forgotten request",
    ),
    "a ratification is not work": Revert(
        PlantedBug(approved_release._needs_new_approval, "is_unratified or ", ""),
        seed=91,
        failure="Dead end",
    ),
    "an invalidated release is not work": Revert(
        PlantedBug(approved_release._lacks_valid_bundle, "FIXED_BY_NEW_APPROVAL", "()"),
        seed=54,
        failure="Dead end",
    ),
    "a missing signature is not work": Revert(
        PlantedBug(approved_release._needs_new_approval, "_cannot_be_signed(context)", "False"),
        seed=20,
        failure="Dead end",
    ),
    "an unsigned release cannot be approved again": Revert(
        PlantedBug(version_conflicts._needs_new_approval, "is_outdated or ", ""),
        seed=20,
        failure="Dead end",
    ),
    "a report is not work": Revert(
        PlantedBug(approved_release.for_missing_reports, "emergency.declarations(Report)", "True"),
        seed=4,
        failure="Dead end",
    ),
    "a delivery is not work": Revert(
        PlantedBug(approved_release.for_approved_release, "for_stalled_deliveries(context)", "()"),
        seed=3,
        failure="Dead end",
    ),
    "holders are not asked to accept": Revert(
        PlantedBug(approved_release.for_approved_release, "_attend_holders(context)", "()"),
        seed=7,
        failure="Dead end",
    ),
    "an emergency's bundle is not replaced": Revert(
        PlantedBug(approved_release.for_approved_release, "_replace_bundle(context)", "()"),
        seed=170,
        failure="Dead end",
    ),
    "a veto of approved files asks for no stop": Revert(
        PlantedBug(
            approved_release.for_approved_release,
            "yield from _stop_release(context, context.people)\n    elif",
            "pass\n    elif",
        ),
        seed=198,
        failure="Dead end",
    ),
    "a release that lost its witnesses is not work": Revert(
        PlantedBug(approved_release._lacks_valid_bundle, "FIXED_BY_NEW_APPROVAL", "(Validity.REVOKED_KEY,)"),
        seed=304,
        failure="Dead end",
    ),
    "a new witness does not wait": Revert(
        PlantedBug(witness._find_needed_name, "state.witnesses_awaited_by(name)", "False"),
        seed=301,
        failure="Early cosignature",
    ),
    "a new witness waits for more witnesses than it needs": Revert(
        PlantedBug(StopTracker.awaited_by, "return earlier - with_change", "return earlier"),
        seed=301,
        failure="Stalled witness",
    ),
    "a waiting witness is asked to cosign": Revert(
        PlantedBug(
            approved_release._list_next_cosigners,
            "{other for other in awaited if not state.witnesses_awaited_by(other)}",
            "{name}",
        ),
        seed=312,
        failure="Refused advice",
    ),
    "any administrator fills a protected role's seat": Revert(
        PlantedBug(root_roles_of, "name in names", "True"),
        seed=300,
        failure="Outvoted role",
    ),
    "the advice after an outage only resends the request": Revert(
        PlantedBug(
            unfinished_uploads._suggest_same_command, "run the same command again", "run quorumseal list"
        ),
        seed=401,
        failure="Lost upload",
    ),
    "an upload is not work": Revert(
        PlantedBug(submission.prepare_to_send, "if params.uploads:", "if False:"),
        seed=402,
        failure="Lost upload",
    ),
    "an image is delivered only once": Revert(
        PlantedBug(_DeliveryFinder._delivery_to, "is_current or not target.is_image", "True"),
        seed=439,
        failure="Dead end",
    ),
    "a go-ahead does not repeat an image's delivery": Revert(
        PlantedBug(_DeliveryFinder._delivery_to, "if is_current", "if self._newest.declarations(Receipt)"),
        seed=453,
        failure="Dead end",
    ),
    "a repeat ignores a hold": Revert(
        PlantedBug(
            _DeliveryFinder._delivery_to,
            "if reason:",
            "if reason and not (reason == 'held' and _was_delivered(receipts)):",
        ),
        seed=440,
        failure="Lost pause",
    ),
    "a person must replace an image's bundle": Revert(
        PlantedBug(approved_release.list_emergency_targets, " and not target.is_image", ""),
        seed=439,
        failure="Unwanted work",
    ),
}
