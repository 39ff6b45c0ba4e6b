# SPDX-License-Identifier: Apache-2.0
"""The audit accepts a retirement, which no random history includes."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from tests.recovery.machines import open_machines
from tests.recovery.organization import RecoveryScenario
from tests.simulation.scenario import RandomScenario


@pytest.mark.slow
def test_the_audit_finds_no_violation_after_administrators_retire_a_release(tmp_path: Path) -> None:
    with open_machines(tmp_path) as machines:
        organization = RecoveryScenario(machines, RandomScenario(0), print)
        organization.found()
        organization.release(organization.choose_quorum())
        kept = organization.release(organization.choose_quorum())
        organization.change_policy("policy edit --renew")
        tomorrow = datetime.now(UTC) + timedelta(days=1)

        signed = organization.change_policy(f"policy edit --retire-before {tomorrow:%F} --keep widget@{kept}")

        assert "This retires 1 release of widget" in signed.text
        organization.audit_log()
