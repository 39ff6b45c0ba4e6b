# SPDX-License-Identifier: Apache-2.0
"""The two lines that a new signer and the administrators send each other, without the coordinator.

An administrator sends the *invitation*, to which their own agent has added the verification code of its log.
The new signer's agent checks that code, so the coordinator cannot show it an invented organization.
"""

import re

from quorumseal.errors import require
from quorumseal.messages.formatting import format_log_verification_code
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.invitations import Invitation, read_invitation
from signer_agent.organization.screens import code_as_argument


def write_invitation(invitation: Invitation, state: LogState) -> str:
    """Return the line that a member sends to a new signer: the invitation, and the code of their own log.

    The invitation is parsed again, because its fields may come from the coordinator, which must not be able
    to put a code of its own into the line.
    """
    is_ours = read_invitation(str(invitation)).organization == state.root.organization
    require(is_ours, "invitation.malformed")
    return f"{invitation}/{code_as_argument(format_log_verification_code(state))}"


def split_invitation(line: str) -> tuple[Invitation, str | None]:
    """Parse a line into its invitation and its verification code. The operator's invitations have no code."""
    found = re.fullmatch(r"(.+)/([0-9]+:[0-9-]+)", line.strip())
    return (read_invitation(found[1]), found[2]) if found else (read_invitation(line), None)
