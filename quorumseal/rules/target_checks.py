# SPDX-License-Identifier: Apache-2.0
"""Relates a release to the targets of a policy: which files they need, and which ones the approvers saw.

``tests/rules/test_delivery.py`` tests that a new or changed target needs a new approval.
"""

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.receipts import published_targets
from quorumseal.statements.notes import Unreadable
from quorumseal.statements.policy_settings import PolicySettings, Target, settings_of


def is_approved_for(release: CeremonyState, target: Target) -> bool:
    """Return whether a release's own policy had a publisher deliver the same files to a target.

    Otherwise, a later policy and one person's go-ahead could publish what the approvers meant to keep back.
    """

    def terms_of(target: Target) -> object:
        return target.name, target.location, target.staging, target.files

    request = release.request
    for approved in published_targets(settings_of(release.policy), request.product):
        accepts_action = approved.break_glass or not request.action.is_temporary
        if accepts_action and terms_of(approved) == terms_of(target):
            return True
    return False


def has_new_target(release: CeremonyState, settings: PolicySettings | Unreadable) -> bool:
    """Return whether a new request for a release's files would let them reach another target."""
    return any(
        all(target.matches(release.request).values()) and not is_approved_for(release, target)
        for target in published_targets(settings, release.request.product)
    )


def check_target_files(request: Request, settings: PolicySettings | Unreadable, history: LogHistory) -> None:
    """Check that every pattern of the release's targets matches a file.

    Otherwise, a mismatch such as ``1.0-rc.1`` against ``1.0rc1`` would be noticed only after the approval,
    when the version's files can no longer change. For the same reason, files that were already approved are
    exempt: they must remain ratifiable, and must be reapprovable after a key is revoked. An emergency is
    exempt too, because a fix for one target must not wait for the others. Its prompt names those targets.
    """
    if isinstance(settings, Unreadable) or request.action.is_temporary:
        return  # If the settings are unreadable, ``check_readable`` refuses the release.

    for target in settings.targets_for(request):
        for pattern, files in target.matches(request).items():
            if files or _was_approved(request, history):
                continue

            missing = pattern.replace("{version}", request.version)
            if target.is_image:
                raise QuorumsealError("request.target_files", target=target.name, staging=missing)
            raise QuorumsealError("request.target_files", target=target.name, pattern=missing)


def _was_approved(request: Request, history: LogHistory) -> bool:
    ceremonies = ceremonies_of(history, request.product, request.version)
    committed = (ceremony.request for ceremony in ceremonies if ceremony.is_committed)
    return any(old.action.releases and set(old.artifacts) == set(request.artifacts) for old in committed)
