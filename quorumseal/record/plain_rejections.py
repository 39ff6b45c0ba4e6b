# SPDX-License-Identifier: Apache-2.0
"""Finds the vetoes that screens show as part of an ordinary rejection.

When a person rejects a regular request, their agent also signs a veto of that version's emergencies, in case
the coordinator is hiding one. If no emergency was ever requested, that veto had no effect, and calling it a
veto would alarm the reader. Screens then show only the rejection. No rule may depend on this module.
"""

from collections.abc import Sequence

from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.replay.vetoes import LoggedVeto
from quorumseal.statements.notes import Veto


def find_plain_rejections(veto: Veto | LoggedVeto, ceremonies: Sequence[CeremonyState]) -> list[Rejection]:
    """Return the rejections that a screen shows instead of a veto, given the ceremonies of its version."""
    actions = {ceremony.request.action for ceremony in ceremonies}
    if veto.action is not Action.BREAK_GLASS or Action.BREAK_GLASS in actions:
        return []

    regular = (ceremony for ceremony in ceremonies if ceremony.request.action is Action.RELEASE)
    rejections = (rejection for ceremony in regular for rejection in ceremony.objections)
    return [rejection for rejection in rejections if rejection.signer == veto.signer]
