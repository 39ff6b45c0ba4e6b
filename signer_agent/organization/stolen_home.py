# SPDX-License-Identifier: Apache-2.0
"""The part of ``join`` that refuses to give new keys to an agent whose old keys are blocked or revoked.

An administrator's invitation normally replaces only the signing key. After a theft, the thief has the agent
key too, and the next policy revokes it. The owner therefore moves the old directory aside, and joins again at
the same path, so that everyday commands use the new keys. The old directory is never changed, because it has
the record of what was signed on this computer, and of the owner's stops.

Only the coordinator in the agent's saved settings is asked. Anyone can write an invitation, and a server at a
false address could otherwise persuade the owner to give up a working agent. The coordinator can lie too, so
the new directory inherits the root of trust (see ``AgentHome.find_trusted_root``).
"""

import os
from collections.abc import Iterator
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.replay.log_state import LogState
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import BLOCKED_KEYS_SUFFIX
from signer_agent.organization.enrollment import find_unused_path
from signer_agent.organization.join_recovery import reading_whole_log
from signer_agent.organization.rejoining import is_listed
from signer_agent.replica.own_stops import StopKind, find_effect, list_own_stops

_DISTRUSTED: Final = "One of your keys is blocked or revoked"


def check_keys_usable(agent: Agent, key_source: str | None) -> None:
    """Fail if the agent needs a new directory. ``key_source`` is the ``--key`` to repeat in the advice."""
    if reason := _find_reason(agent):
        raise _start_over_error(agent, reason, key_source)


def check_keys_in_replica(agent: Agent, key_source: str | None) -> None:
    """Fail like ``check_keys_usable``, but rely only on the verified replica, and ask no server."""
    if _has_distrusted_key(agent, agent.state):
        raise _start_over_error(agent, _DISTRUSTED, key_source)


def _find_reason(agent: Agent) -> str | None:
    """Return why the agent key cannot be kept, or None if it can."""
    state = agent.refresh()
    try:
        # The replica may be older than the block, and updating it would change the directory.
        with reading_whole_log(agent) as current:
            state = current.state or state
    except QuorumsealError as error:
        if error.code == "home.damaged":
            raise
        if error.code == "key.blocked":
            return "The coordinator says that your agent key is blocked"
        # An agent that no policy has listed yet can enroll its keys again.
        if error.code == "caller.unknown" and state is not None and is_listed(agent):
            return "The coordinator no longer knows your agent key"

    if state is not None and _has_distrusted_key(agent, state):
        return _DISTRUSTED
    return None


def _has_distrusted_key(agent: Agent, state: LogState) -> bool:
    """Return whether the agent key is blocked or revoked, or will be revoked with a blocked signing key."""
    name = agent.settings.name
    agent_key_id = agent.agent_key.public.id
    if agent_key_id in state.distrusted:
        return True

    keyring = keyring_of(state.policy)
    listed = keyring.agents.get(name)
    if listed is None or listed.id != agent_key_id:
        return False  # This is already the new directory, whose keys are waiting for the administrators.
    return any(key.id in state.blocked and not key.is_passkey for key in keyring.signing.get(name, ()))


def _start_over_error(agent: Agent, reason: str, key_source: str | None) -> UserFacingError:
    directory = str(agent.home.directory)
    old_directory = find_unused_path(directory + BLOCKED_KEYS_SUFFIX)

    arguments = "join -"
    if key_source is not None:
        moved_source = key_source.replace(f"{directory}{os.sep}", f"{old_directory}{os.sep}")
        arguments += f" --key {shell_quote(moved_source)}"
    if agent.is_air_gapped:
        arguments += " --out FILE"

    move = f"mv {shell_quote(directory)} {shell_quote(old_directory)}"
    error = UserFacingError(
        "usage.home",
        f"{reason}, so you need a new agent home directory",
        "Nothing was changed, and your invitation was not used. If you did not expect this, first call an "
        "administrator. Keep the old directory, which records what you signed. To move it aside and join "
        "again, run:",
        command=f"{move} && {agent.home.command(arguments)}",
    )
    error.warnings = tuple(_list_warnings(agent))
    return error


def _list_warnings(agent: Agent) -> Iterator[str]:
    """Yield what does not move to the new directory by itself."""
    if agent.home.is_running:
        yield 'Your agent is running. Stop "quorumseal agent run" first, and start it again after you join.'

    for digest, stop in list_own_stops(agent.home, agent.history).items():
        if stop.kind is not StopKind.POLICY and find_effect(digest, agent.history) is None:
            yield (
                f"Your {stop.describe()} has not taken effect in this computer's copy of the log. "
                "If it still applies, tell your colleagues, and repeat it with your new keys."
            )
