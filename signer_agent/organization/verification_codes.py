# SPDX-License-Identifier: Apache-2.0
"""A code that came from a colleague.  Founders have that of their policy, and all others that of the log.

Whoever compared only the policy could be started on a fork, and would witness it.
"""

import re
from collections.abc import Iterable
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.kernel.policy import Policy
from quorumseal.rules.policies import all_policies
from signer_agent.agent import Agent

_CODE_OF_LOG: Final = re.compile(r"([0-9]{1,18}):([0-9a-f]{64})")


def check_code_of_policy(code: str, policy: Policy) -> None:
    if not _names_any(code, [policy]):
        raise _another("policy", "Ask a colleague for the whole code that their screen shows.")


def check_code_of_log(code: str, agent: Agent, *, covering: int) -> None:
    """The log may have grown since, but the code must cover the entry at this position."""
    if found := _CODE_OF_LOG.fullmatch(_bare(code)):
        size, root = int(found[1]), bytes.fromhex(found[2])
        for log in agent.replica.logs():
            is_within = max(log.first, covering) < size <= log.first + log.size
            if is_within and agent.replica.tree_at(log, size - log.first).root() == root:
                return
    next_step = (
        "Ask a colleague for the whole code that policy show prints now. If that fails too, trust nothing."
    )
    raise _another("log", next_step)


def check_any_code(code: str, agent: Agent) -> None:
    """For a home that has compared before, and runs ``join`` again as it did then."""
    if not _names_any(code, (policy.policy for policy in all_policies(agent.history))):
        check_code_of_log(code, agent, covering=0)


def _names_any(code: str, policies: Iterable[Policy]) -> bool:
    return any(policy.digest == f"sha256:{_bare(code).removeprefix('sha256:')}" for policy in policies)


def _bare(code: str) -> str:
    return "".join(code.lower().split())


def _another(what: str, next_step: str) -> UserFacingError:
    reason = f"The coordinator shows a {what} with another code than the one that you gave"
    return UserFacingError("join.code", reason, next_step)
