# SPDX-License-Identifier: Apache-2.0
"""Tells a policy administrator what a proposal would do to unfinished work."""

from typing import Final

from quorumseal.kernel.policy import Action
from quorumseal.messages.errors import explain_to_member
from quorumseal.policy.work_forecast import Fate, WorkEffect
from quorumseal.record.next_steps import NextStep, PendingAction
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.terminal.duty_text import purpose_text
from quorumseal.terminal.formatting import names_text

_TEMPLATES: Final = {
    Fate.INTERRUPTED: "This change will interrupt the {action} request for {release}.",
    Fate.NEEDS_NEW_REQUEST: "After this change, {release} needs a new request.",
    Fate.UNSIGNED: "The coordinator reports that {release} is not signed yet. After this change, the "
    "release key needs new approvals.",
    Fate.CANNOT_FINISH: "After this change, the {action} request for {release} cannot be finished.",
    Fate.ENDED: "This change ends the {action} request for {release} by {owners}. Nobody will be asked to "
    "repeat it.",
    Fate.LOSES_SUPPORTER: "This change ends the {action} request for {release} by {owners}. A similar "
    "request remains, but its own requester can withdraw it.",
    Fate.VETO_ENDED: "This change ends the veto of {release} by {owners}.",
    Fate.STOPS_VERIFYING: "After this change, {release} stops verifying, because its break-glass approval "
    "does not count under the new policy. Only a ratification makes it permanent.",
}


def is_routine(effect: WorkEffect) -> bool:
    """Return whether an effect only makes someone repeat a regular request, so a screen may omit it."""
    is_repeated = effect.fate in (Fate.INTERRUPTED, Fate.NEEDS_NEW_REQUEST)
    return is_repeated and effect.request.action is Action.RELEASE


def effect_text(effect: WorkEffect) -> str:
    """Say in complete sentences what happens to the work, and who continues it or which rule refuses."""
    release = f"{effect.record.product} {effect.record.version}"
    owners = names_text(effect.owners) if effect.owners else ""
    sentences = [_TEMPLATES[effect.fate].format(action=effect.request.action, release=release, owners=owners)]

    if effect.interrupted and effect.lost_approvals:
        needed = effect.lost_approvals + effect.interrupted.missing
        sentences.append(f"Its approvals ({effect.lost_approvals} of {needed}) will be lost.")
    if effect.step is not None:
        sentences.append(_continuation_text(effect.step, effect.record))
    if effect.ends_pause:
        sentences.append("Delivery of the release will no longer be paused.")
    return " ".join(sentences)


def _continuation_text(step: NextStep, record: ReleaseRecord) -> str:
    if step.refusal is not None:
        return f"{explain_to_member(step.refusal).reason}."
    if step.action is PendingAction.CANNOT_FINISH:
        return "Nobody is left who could request it."

    names = names_text(step.signers, "or", limit=4)
    if step.action is PendingAction.RERUN_JOB:
        return f"Unless the coordinator resumes it, {names} will have to rerun the CI job."
    return f"Afterward, {names} will be asked to {purpose_text(step, record)}."
