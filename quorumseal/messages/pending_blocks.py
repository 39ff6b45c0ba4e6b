# SPDX-License-Identifier: Apache-2.0
"""Describes the key blocks that still need a signature or a new policy, for screens and notifications."""

from collections.abc import Iterator
from datetime import datetime

from quorumseal.frozen import Frozen
from quorumseal.kernel.signers import Key
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_config import offline_keys_of
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.record.next_steps import KeyDuty
from quorumseal.replay.key_blocks import BlockVote, active_votes, has_signing_key
from quorumseal.replay.log_state import LogState
from quorumseal.terminal.formatting import names_text


class PendingBlock(Frozen):
    """A vote to block keys that are still usable."""

    vote: BlockVote
    signers: frozenset[str]
    """The people who can add their signature."""
    arguments: str
    """The arguments of the ``quorumseal`` command that signs the block."""

    @property
    def text(self) -> str:
        vote = self.vote
        return f"{vote.signer} asked to block keys of {vote.owner}. They still work until two people sign."

    @property
    def label(self) -> str:
        # A thief can also start a block, in order to lock out someone who could veto.
        return f"Check with {self.vote.signer}, and then sign the block:"


def list_pending_blocks(state: LogState, *, at: datetime) -> Iterator[PendingBlock]:
    """Yield the blocks that someone has signed, but that have not taken full effect."""
    policy = state.policy
    for vote in active_votes(state.votes, state.blocked, at=at):
        offline = offline_keys_of(state.root, policy).get(vote.owner, ())
        keys = (*keyring_of(policy).keys_of(vote.owner), *offline)
        waiting = [key for key in keys if key.id in vote.keys - state.blocked]
        if not waiting:
            continue

        others = policy.persons - {vote.signer}
        signers = frozenset(name for name in others if has_signing_key(name, policy, state.blocked))
        yield PendingBlock(vote=vote, signers=signers, arguments=block_arguments(vote.owner, waiting, state))


def describe_key_duty(duty: KeyDuty) -> str:
    """Say why blocked keys need the administrators, in a sentence without a final period."""
    text = f"Keys of {names_text(duty.owners)} are blocked, but users still trust them"
    if duty.is_proposed:
        text += f". A policy change is waiting for {names_text(duty.signers, 'or')}"
    return text


def suggest_for_key_duty(duty: KeyDuty) -> tuple[str, str]:
    """Return a label without a final colon, and the arguments of the command that advances the duty."""
    if duty.is_proposed:
        return "To review the policy change", "policy sign"

    # A thief may have signed long before the block, so the default of --since is not good enough.
    return "To revoke the keys now, give the last TIME (UTC) when they were safe", "policy sign --since TIME"


def block_arguments(owner: str, selected: list[Key], state: LogState) -> str:
    """Return the arguments of the ``quorumseal`` command that blocks only these keys of a signer."""
    everyday = keyring_of(state.policy).keys_of(owner)
    if selected == [key for key in everyday if key.id not in state.blocked]:
        return f"key block {owner}"
    options = " ".join(f"--key {fingerprint(key)}" for key in selected)
    return f"key block {owner} {options}"
