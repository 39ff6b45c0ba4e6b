# SPDX-License-Identifier: Apache-2.0
"""Refuses a release early if it lacks a file that one of its product's targets needs.

Files that were already approved for the same version are exempt. Otherwise, a break-glass release that lacks
a file could never be ratified, and a release that predates a target could not be approved again.
"""

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.log_store import LogHistory
from quorumseal.statements.notes import Unreadable
from quorumseal.statements.policy_settings import PolicySettings


def check_target_files(request: Request, settings: PolicySettings | Unreadable, history: LogHistory) -> None:
    """Check that every pattern of the release's targets matches a file.

    Otherwise, a mismatch such as ``1.0-rc.1`` against ``1.0rc1`` would be noticed only after the approval,
    when the version's files can no longer change. For the same reason, files that were already approved are
    exempt: they must remain ratifiable, and must be reapprovable after a key is revoked.
    """
    if isinstance(settings, Unreadable):
        return  # ``check_readable`` refuses the release.
    for target in settings.targets_for(request):
        for pattern, files in target.matches(request).items():
            if not files and not _was_approved(request, history):
                missing = {
                    "staging" if target.staging else "pattern": pattern.replace("{version}", request.version)
                }
                raise QuorumsealError("request.target_files", target=target.name, **missing)


def _was_approved(request: Request, history: LogHistory) -> bool:
    ceremonies = ceremonies_of(history, request.product, request.version)
    committed = (ceremony.request for ceremony in ceremonies if ceremony.is_committed)
    return any(old.action.releases and set(old.artifacts) == set(request.artifacts) for old in committed)
