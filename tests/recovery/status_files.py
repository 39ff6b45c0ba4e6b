# SPDX-License-Identifier: Apache-2.0
"""A coordinator that withholds status entries, so that its status file lacks a later revocation."""

import pytest

from quorumseal.rules.state_machine import CoordinatorStateMachine
from tests.recovery import events
from tests.recovery.organization import RecoveryScenario


def withhold_status_entries(organization: RecoveryScenario) -> None:
    """Play the last event of a history. ``RecoveryScenario.attempt`` checks whatever the members save."""
    model = organization.model
    if not (model.can_change_policy and model.can_release and model.valid_releases):
        return

    organization.tell("The coordinator stops logging status entries.", "withheld status entries")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(CoordinatorStateMachine, "_append_status", lambda _: None)
        patch.setattr(CoordinatorStateMachine, "process_timers", lambda _: None)
        events.change_roles(organization)
        signers = organization.choose_quorum()
        events.revoke(organization, model.valid_releases[-1], signers)
        organization.attempt(signers[-1], "fetch --status --to withheld")
