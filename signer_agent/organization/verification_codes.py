# SPDX-License-Identifier: Apache-2.0
"""Checks a verification code that the user received from a colleague and passed to ``join --code``.

The initial signers compare the digest of the first policy, because there is no log yet. Everyone who joins
later compares the log's size and root hash. If they compared only the policy, a malicious coordinator could
give them a different history under the same policy (a split view), which their agent would then cosign.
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
    """Raise ``join.code`` unless the code is the digest of the policy."""
    if not _matches_any(code, [policy]):
        raise _mismatch("policy", "Ask a colleague for the complete code that is shown on their screen.")


def check_code_of_log(code: str, agent: Agent, *, covering: int) -> None:
    """Raise ``join.code`` unless the code matches the agent's replica of the log.

    The code may be for an earlier size of the log, but it must cover the entry at position ``covering``.
    """
    if found := _CODE_OF_LOG.fullmatch(_bare(code)):
        size, root = int(found[1]), bytes.fromhex(found[2])
        for log in agent.replica.logs():
            is_within = max(log.first, covering) < size <= log.first + log.size
            if is_within and agent.replica.tree_at(log, size - log.first).root() == root:
                return
    next_step = (
        'Ask a colleague for the complete code that "quorumseal policy show" prints now. If that code does'
        " not match either, do not trust this coordinator."
    )
    raise _mismatch("log", next_step)


def check_any_code(code: str, agent: Agent) -> None:
    """Accept the code of any policy or log state, for an agent that repeats an earlier ``join`` command."""
    if not _matches_any(code, (logged.policy for logged in all_policies(agent.history))):
        check_code_of_log(code, agent, covering=0)


def _matches_any(code: str, policies: Iterable[Policy]) -> bool:
    return any(policy.digest == f"sha256:{_bare(code).removeprefix('sha256:')}" for policy in policies)


def _bare(code: str) -> str:
    return "".join(code.lower().split())


def _mismatch(subject: str, next_step: str) -> UserFacingError:
    reason = f"The verification code of the coordinator's {subject} does not match the code that you provided"
    return UserFacingError("join.code", reason, next_step)
