# SPDX-License-Identifier: Apache-2.0
"""What can be wrong between an agent and its log, and the way on."""

from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.home.home import AgentHome

_PASSING: Final = ("coordinator.", "log.", "limit.", "caller.")
_WRITE_COPY: Final = "fetch --log log.transfer"


def is_passing(error: QuorumsealError) -> bool:
    """Whether the fault lies with the coordinator or its log, and not with what was sent to it."""
    return error.code.startswith(_PASSING) and error.code != "coordinator.refused"


def explain(error: QuorumsealError, option: str = "") -> UserFacingError:
    if isinstance(error, UserFacingError):
        return error
    from quorumseal.error_messages import explain_to_member

    return explain_to_member(error, option)


def withheld() -> UserFacingError:
    reason = "The coordinator said that it took it, but its log does not have it"
    return UserFacingError("log.withheld", reason, "Tell its operator and your auditor.")


def too_long(home: AgentHome) -> UserFacingError:
    """Only a checkpoint proves entries, and it comes last.  So nothing can be kept of half an answer."""
    reason = "Reading the log takes too long: much is new, or the coordinator is slow"
    command = home.command("agent run --once" if home.read_trust() else "join")
    return UserFacingError(
        "coordinator.unreachable", reason, "This takes the time that it needs:", command=command
    )


def behind(home: AgentHome) -> UserFacingError:
    reason = "The coordinator has lost entries of the log that this machine has"
    next_step = "Its operator can restore them from your copy:"
    return UserFacingError("log.behind", reason, next_step, command=home.command(_WRITE_COPY))


def split_view_error(home: AgentHome) -> UserFacingError:
    reason = "The coordinator has signed two histories, so this agent signs nothing until there is a new log"
    next_step = "Warn your colleagues, and give your auditor and the operator the proof:"
    return UserFacingError("log.fork", reason, next_step, command=home.command(_WRITE_COPY))


def unproved(what: str) -> UserFacingError:
    reason = f"The coordinator {what}, so nothing of it was kept"
    return UserFacingError(
        "log.proof", reason, "Try again; if it stays so, tell its operator and your auditor."
    )


def broken_rule(error: QuorumsealError, home: AgentHome) -> UserFacingError:
    """Explain why an entry was refused; a witness stops at it (W)."""
    if error.code == "format.unknown":
        return UserFacingError(error.code, "The log has an entry of a newer kind", "Upgrade Quorumseal.")
    if error.code == "log.outcomes":
        reason = "The coordinator's new policy leaves out releases or revocations that this machine has seen"
    else:
        reason = f"The coordinator's log breaks a rule ({error.code}), so nothing new was kept"
    next_step = "Tell its operator and your auditor, and give them your copy:"
    command = home.command(_WRITE_COPY)
    return UserFacingError("log.broken", reason, next_step, command=command, facts={"rule": error.code})


def from_the_future() -> UserFacingError:
    reason = (
        "The log has an entry from the future: this machine's clock is slow, or the coordinator's is fast"
    )
    return UserFacingError("clock.behind", reason, "Check this clock. If it is right, tell the operator.")


def foreign_log(organisation: str) -> UserFacingError:
    reason = f"That is not the log of the {organisation} that you have joined"
    next_step = (
        "Check the coordinator's address with its operator. Each organization needs a home of its own."
    )
    return UserFacingError("root.not_pinned", reason, next_step)


def foreign_replica(home: AgentHome) -> UserFacingError:
    return _start_anew(home, "home.foreign", "is not of the organization that your trust.json names")


def damaged(home: AgentHome) -> UserFacingError:
    return _start_anew(home, "home.damaged", "is damaged")


def _start_anew(home: AgentHome, code: str, fault: str) -> UserFacingError:
    file = shell_quote(str(home.replica_file))
    next_step = "Move it away: the next command reads the log anew. Sign again what had not arrived."
    return UserFacingError(code, f"{file} {fault}", next_step, command=f"mv {file} {file}.old")
