# SPDX-License-Identifier: Apache-2.0
"""Warns about the risks of a policy change that no confirmation can rule out.

A stop is confirmed by the agents that the *new* policy lists. A publisher, signing host, or witness that the
policy removes is not among them, so a coordinator could hide the policy from it, and it would keep working.
For example, a removed publisher still has its registry token. Only a person can close that gap.

This module's main tests are in ``tests/signer_agent/releases/test_confirmations.py`` and
``tests/signer_agent/releases/test_hidden_stops.py``.
"""

from collections.abc import Iterator, Sequence

from quorumseal.kernel.policy import Policy, ReleaseKey
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.policy_lookup import LoggedPolicy
from quorumseal.replay.stops import witness_owner
from quorumseal.statements.policy_settings import agent_keys_of, publishers_of, threshold_keys_of
from quorumseal.terminal.formatting import names_text
from signer_agent.agent import Agent


def host_text(listed: ReleaseKey, policy: Policy, article: str = "the") -> str:
    """Return the name under which reports list the signing host of a release key."""
    is_shared = any(key.key == listed.key.id for key in threshold_keys_of(policy).values())
    kind = "threshold key" if is_shared else "signing host"
    return f"{article} {kind} for {names_text(sorted(listed.products))}"


def cautions_about_removals(old: Policy, new: Policy) -> Iterator[str]:
    """Yield a warning for each publisher, release key, and key share holder that a policy removes."""
    shut_down = "Shut it down, and revoke its credentials."
    removed_publishers = set(publishers_of(old)) - set(publishers_of(new))
    for name in sorted(removed_publishers):
        yield f"{name} cannot confirm its own removal. {shut_down}"

    kept_ids = {key.id for key in new.keys}
    threshold_keys = threshold_keys_of(old).values()
    shared_ids = {key.key for key in threshold_keys}
    for listed in old.release_keys:
        if listed.key.id not in kept_ids:
            advice = "Erase its shares." if listed.key.id in shared_ids else shut_down
            yield f"{host_text(listed, old, 'The former')} cannot confirm its own removal. {advice}"

    kept_threshold_keys = [key for key in threshold_keys if key.key in kept_ids]
    holders = {name for key in kept_threshold_keys for name in key.holders}
    kept_agent_ids = {agent.key.id for agent in agent_keys_of(new)}
    for agent in agent_keys_of(old):
        if agent.name in holders and agent.key.id not in kept_agent_ids:
            yield f"The former agent of {agent.name} cannot confirm its own removal. Erase its key share."


def cautions_about_witnesses(agent: Agent, stops: Sequence[StoredEntry]) -> Iterator[str]:
    """Yield the risks of the last change of witnesses, unless all of the stops came after that change.

    A coordinator could withhold such a policy, and log it just after a veto that the removed witnesses lack.
    It could also withhold the policy from them alone, so that they keep cosigning a history without the veto.
    """
    change = agent.state.stops.last_witness_change
    oldest_stop = min(stop.position for stop in stops)
    if change < max(1, oldest_stop):  # The first policy, at position 0, is not a change.
        return

    logged = agent.history.find(index_keys.POLICIES, newest=2, before=change + 1)
    old, new = (LoggedPolicy.of(stored).policy for stored in logged)
    kept_ids = {key.id for key in new.keys}
    removed = [witness_owner(witness.name) for witness in old.log.witnesses if witness.key.id not in kept_ids]

    # 1. A removed witness remains a member. Its agent keeps running, and nothing proves that it has this
    # policy, because its cosignature is no longer needed.
    removed_ids = {witness.key.id for witness in old.log.witnesses} - kept_ids
    if staying := sorted(listed.name for listed in agent_keys_of(new) if listed.key.id in removed_ids):
        yield (
            f'Have {names_text(staying, limit=len(staying))} run "quorumseal policy show", and check that'
            ' "Witnesses" no longer lists them. A removed witness keeps cosigning until it has this policy.'
        )

    # 2. The removed keys alone reach the old threshold, so they can cosign a history without the stops for
    # any verifier that still accepts the old policy.
    if len(removed) >= old.log.threshold:
        remaining = {witness_owner(witness.name) for witness in new.log.witnesses}
        names = names_text(f"{name}'s old key" if name in remaining else name for name in removed)
        role = "witnesses" if len(removed) > 1 else "a witness"
        yield f"Users with an older trust file still accept {names} as {role}. Have them update it."

    # 3. Too few old witnesses remain to vouch for earlier stops. With a threshold of 2 of 3, for example, a
    # stop is confirmed once two witnesses have it. If only the third remains, the coordinator could continue
    # with a history that lacks the stop. Members can detect that by comparing their logs.
    if len(old.log.witnesses) - len(removed) < old.log.threshold:
        from quorumseal.messages.formatting import format_log_verification_code  # This import is slow.

        code = format_log_verification_code(agent.state)
        yield f"Earlier stops may be lost. Have every member compare this verification code: {code}"
