# SPDX-License-Identifier: Apache-2.0
"""Describes a status file that is filling up, in the same words for the operator and the administrators."""

from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Action
from quorumseal.replay.log_state import LogState
from quorumseal.statements.size_limits import (
    MAX_REVOCATION_BYTES_PER_POLICY,
    MAX_STATUS_BYTES,
    MIB,
    RELEASE_BYTES,
    STATUS_WARNING_BYTES,
)
from quorumseal.terminal.formatting import count_text

RETIRE_COMMAND: Final = "policy edit --retire-before DATE"
RETIRE_HINT: Final = "To make room by retiring old releases, a policy administrator must run:"
RENEW_HINT: Final = (
    "Check that the revocations are genuine. To restore the quota, a policy administrator must run:"
)
REVOCATIONS_REFUSED: Final = "status.revocations_refused"
_MAX_REVOCATION_BYTES: Final = 96 << 10
"""The size of a revocation of 1,000 files, so that the alarm comes before any revocation is refused."""


def find_size_warning(state: LogState) -> UserFacingError | None:
    """Return a warning whose code says how full the status file is, or None if it has plenty of room."""
    if state.revocation_bytes + _MAX_REVOCATION_BYTES > MAX_REVOCATION_BYTES_PER_POLICY:
        reason = "The active policy's quota for revocations is nearly used up, so revocations may be refused"
        return UserFacingError(
            REVOCATIONS_REFUSED, reason, RENEW_HINT, command="quorumseal policy edit --renew"
        )

    size = state.status_bytes
    if size <= STATUS_WARNING_BYTES:
        return None

    releases_left = (MAX_STATUS_BYTES[Action.RELEASE] - size) // RELEASE_BYTES
    if releases_left > 0:
        code = "status.large"
        effect = f"it has room for only {count_text(releases_left, 'more release')}"
    elif size + _MAX_REVOCATION_BYTES <= MAX_STATUS_BYTES[Action.REVOKE]:
        code = "status.releases_refused"
        effect = "the coordinator refuses releases to keep room for revocations"
    else:
        code = REVOCATIONS_REFUSED
        effect = "the coordinator refuses releases and may refuse revocations"

    reason = f"The status file has reached {size / MIB:.1f} MiB, so {effect}"
    return UserFacingError(code, reason, RETIRE_HINT, command=f"quorumseal {RETIRE_COMMAND}")
