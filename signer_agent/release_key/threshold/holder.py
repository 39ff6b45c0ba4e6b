# SPDX-License-Identifier: Apache-2.0
"""Decides whether a holder takes part in a signature, and runs its side of the two rounds of FROST.

The coordinator, the policy administrators, and the other holders may all be hostile. A task therefore only
names a key and a release. The holder verifies that release in its own copy of the log, counts it against what
its operator accepted, and derives the messages itself. It repeats all of this in the second round, so that a
stop that arrives between the rounds still prevents the signature.

Signature shares that reuse a nonce reveal the key share. Nonces therefore exist only in memory, and only for
a few seconds. A holder also has nonces for only one message at a time. With nonces for many messages, one
restored memory snapshot would be enough for a forgery (the ROS attack). Several restores still reveal the
share, and a hostile coordinator can keep an attempt open at all times, so memory must never be restored.
"""

import os
import time
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from hashlib import sha512
from typing import Final

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.release_key.signatures import certificate_message, messages_of
from quorumseal.release_key.signing_conditions import MAX_STATUS_AGE, check_may_sign, find_release_key
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.log_state import find_witnessed_status
from quorumseal.replay.vetoes import late_vetoes
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.policy_settings import ThresholdKey, agent_keys_of, threshold_keys_of
from quorumseal.threshold.acceptance import check_accepted
from quorumseal.threshold.frost import Nonces, SigningRound
from signer_agent.agent import Agent
from signer_agent.release_key.threshold.share_files import KeyShare, ShareFiles
from signer_agent.replica.own_stops import find_lost_objection

MAX_NONCE_AGE: Final = timedelta(seconds=10)


class _Permission(Frozen):
    """The message that a checked task allows this holder to sign, and the key to sign it with."""

    share: KeyShare
    key: ThresholdKey
    public: PublicKey
    message: bytes


class _Attempt(Frozen, eq=False):
    """The first round of a signature."""

    permission: _Permission
    nonces: Nonces
    started_at: datetime


def _randomness(size: int) -> bytes:
    """Return random bytes. The clocks make them differ even if the system's generator was rolled back."""
    return sha512(os.urandom(64) + b"%d %d" % (time.time_ns(), time.perf_counter_ns())).digest()[:size]


class KeyShareHolder:
    """Answers the coordinator's signing tasks, one at a time."""

    def __init__(self, agent: Agent, now: Callable[[], datetime]) -> None:
        self._agent = agent
        self._now = now
        self._files = ShareFiles(agent.home)
        self._attempt: _Attempt | None = None

    def discard_expired_nonces(self) -> None:
        """Forget an attempt that is too old, or during which the clock was set back."""
        if self._attempt and not self._is_recent(self._attempt):
            self._attempt = None

    def answer(self, task: wire.SigningTask) -> bytes:
        """Return the nonce commitment for a first-round task, or the signature share for a second.

        Every task ends the previous attempt, whether or not the task is valid.

        Raises:
            QuorumsealError: The holder refuses the task.
        """
        attempt = self._attempt
        self._attempt = None
        permission = self._check(task)
        share = permission.share

        # The first round commits to new nonces.
        if not task.commitments:
            nonces = Nonces(share.secret, _randomness)
            self._attempt = _Attempt(permission=permission, nonces=nonces, started_at=self._now())
            return nonces.commitment

        # The second round uses those nonces, but only for the same message and key.
        if attempt is None or attempt.permission != permission or not self._is_recent(attempt):
            raise QuorumsealError("share.attempt")
        require(len(task.commitments) == len(permission.key.shares), "share.attempt")

        commitments = dict(enumerate(task.commitments, start=1))
        signing = SigningRound(permission.public.raw, permission.message, commitments)
        participant = permission.key.shares.index(share.public) + 1
        return signing.sign_share(participant, share.secret, attempt.nonces)

    def _is_recent(self, attempt: _Attempt) -> bool:
        return timedelta(0) <= self._now() - attempt.started_at <= MAX_NONCE_AGE

    def _check(self, task: wire.SigningTask) -> _Permission:
        """Update the log, and check that the key is accepted, and that none of its holders is blocked."""
        state = self._agent.sync()
        listed = {key.key: key for key in threshold_keys_of(state.policy).values()}
        key = listed.get(task.key_id)
        if key is None:
            raise QuorumsealError("share.missing")
        share = self._files.find_share(key)
        if share is None:
            raise QuorumsealError("share.missing")

        public = find_release_key(state.policy, share.product)
        if public is None or Key.of(public).id != key.key:
            raise QuorumsealError("share.other_key")

        policies = self._files.find_policies(share.product, key, self._agent.history)
        if not policies:
            raise QuorumsealError("share.unaccepted", cause="key")

        usable = {agent.name for agent in agent_keys_of(state.policy) if agent.key.id not in state.blocked}
        blocked_holders = key.holders - usable
        require(not blocked_holders, "share.holder_blocked", holders=tuple(sorted(blocked_holders)))

        # The organization's name comes from the share, because a new root of trust can change that name.
        messages: tuple[bytes, ...] = (certificate_message(share.organization, public),)
        if task.request_digest:
            messages = self._check_release(task.request_digest, share, public, policies)
        require(task.message_index < len(messages), "share.attempt")
        return _Permission(share=share, key=key, public=public, message=messages[task.message_index])

    def _check_release(
        self, request: str, share: KeyShare, public: PublicKey, policies: Sequence[Policy]
    ) -> tuple[bytes, ...]:
        """Check that a release is valid and has an accepted quorum, and return the messages to sign."""
        state = self._agent.state
        history = self._agent.history
        at = self._now()

        release = load_ceremony(history, request)
        require(release.is_committed and release.request.product == share.product, "share.release_invalid")
        validity = validity_of(release, state, history, at=at)
        require(validity.condition is Validity.GOOD, "share.release_invalid")

        if file := find_lost_objection(self._agent.home, release.request, history):
            raise QuorumsealError("share.rejected", file=str(file))
        vetoes = late_vetoes(release.request, history, state.policy)
        require(not vetoes, "share.release_invalid")

        check_may_sign(public, release.ceremony, state.policy, for_demo=share.is_demo)
        check_accepted(release.ceremony, policies, state.blocked)

        # Without a recent status, the coordinator could be hiding a revocation of any age.
        status = find_witnessed_status(state, history)
        require(status is not None and at - status.entry.at <= MAX_STATUS_AGE, "share.stale_log")
        return messages_of(share.organization, release.request, release.policy, public)
