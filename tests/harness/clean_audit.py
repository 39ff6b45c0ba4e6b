# SPDX-License-Identifier: Apache-2.0
"""Checks that the audit never accuses an honest coordinator."""

from collections.abc import Iterable
from datetime import datetime

from auditor.log_verification.replay import Replay
from auditor.log_verification.temporary_store import open_temporary_store
from quorumseal.rpc.transfer_files import Item


def check_audit_is_clean(export: Iterable[Item], *, at: datetime) -> None:
    """Replay a log export as the audit does, and fail if the audit finds a rule violation."""
    with open_temporary_store() as store:
        violations = Replay(export, store, at=at).detector.violations
    assert not violations, f"Violation in an honest log: {violations}"
