# SPDX-License-Identifier: Apache-2.0
"""The coordinator's side of a threshold key, which runs the two rounds of FROST with all of its holders.

The coordinator relays only public values. It verifies each signature, and if one is invalid, it finds the
holder whose signature share was wrong.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from coordinator.release_key.holder_mailboxes import HolderMailboxes
from coordinator.services.context import ServiceContext
from quorumseal.errors import QuorumsealError
from quorumseal.messages.holders import HoldersAwaitedError
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.release_key.signatures import certificate_message
from quorumseal.release_key.signing_conditions import find_release_key
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.statements.policy_settings import ThresholdKey, agent_keys_of, threshold_keys_of
from quorumseal.system.services import reporting
from quorumseal.threshold.frost import SigningRound, check_scalar, read_commitment

CERTIFICATES: Final = "the public key files"
"""The name under which the signatures of the keys' OpenPGP certificates are stored and reported."""
_HOLDERS: Final = "the key share holders"
"""The name under which absent holders are reported."""
_RETRY_SECONDS: Final = 10.0


class ThresholdSigner:
    """Obtains the signatures of threshold keys. Only one thread may sign, but any thread may read."""

    def __init__(self, context: ServiceContext) -> None:
        self.mailboxes = HolderMailboxes()
        self._context = context
        self._products: set[str] = set()
        """Every product that has had a key, so that the error about a key is cleared when it is removed."""
        self._certify_after: tuple[frozenset[str], float] = frozenset(), 0.0

    def acceptances(self, state: LogState) -> frozenset[str]:
        """Return a set that gains a member whenever a holder might sign something that it has refused."""
        digests = set()
        for key in threshold_keys_of(state.policy).values():
            for agent in _agents(key, state).values():
                if acceptance := self.mailboxes.acceptance_of(agent):
                    digests.add(digest_of(f"{state.policy.digest} {acceptance}".encode()))
        return frozenset(digests)

    def certify_keys(self, state: LogState) -> None:
        """Have each new key sign its OpenPGP certificate, which is one of the public key files."""
        acceptances = self.acceptances(state)
        earlier_acceptances, retry_at = self._certify_after
        if acceptances == earlier_acceptances and time.monotonic() < retry_at:
            return

        keys = threshold_keys_of(state.policy)
        self._products.update(keys)
        for product in self._products:
            with reporting(self._context, CERTIFICATES, product):
                key = keys.get(product)
                public = find_release_key(state.policy, product)
                if key and public and self._context.get_value(CERTIFICATES, key.key) is None:
                    message = certificate_message(state.root.organization, public)
                    signatures = self.sign(state, key, public, "", [message])
                    self._context.put_value(CERTIFICATES, key.key, signatures[message])

        self._certify_after = acceptances, time.monotonic() + _RETRY_SECONDS

    def report_absent_holders(self, state: LogState) -> None:
        """Report the holders that are stopped or unlisted, before a release has to wait for them."""
        keys = threshold_keys_of(state.policy)
        self._products.update(keys)
        for product in self._products:
            with reporting(self._context, _HOLDERS, product):
                if key := keys.get(product):
                    self._check_holders_present(key, state)

    def _check_holders_present(self, key: ThresholdKey, state: LogState) -> None:
        agents = _agents(key, state)
        reasons = dict.fromkeys(key.holders - agents.keys(), HolderReason.UNLISTED)
        for name, agent in agents.items():
            if self.mailboxes.has_stopped(agent):
                reasons[name] = HolderReason.NOT_RUNNING

        # For a new key, ``certify_keys`` reports a fuller list, which includes the holders that refuse.
        if reasons and self._context.get_value(CERTIFICATES, key.key) is not None:
            _require_none(reasons)

    def sign(
        self, state: LogState, key: ThresholdKey, public: PublicKey, request: str, messages: Sequence[bytes]
    ) -> dict[bytes, bytes]:
        """Return the verified signature of each message of a release, or of the key's certificate.

        Args:
            state: The current state of the log.
            key: The holders and their public shares.
            public: The public key that the shares add up to.
            request: The digest of the release's request, or an empty string for the certificate.
            messages: The messages, which each holder derives for itself.

        Raises:
            HoldersAwaitedError: A holder was not running, refused, or sent invalid data.
        """
        agents = _agents(key, state)
        unlisted = key.holders - agents.keys()
        _require_none(dict.fromkeys(unlisted, HolderReason.UNLISTED))

        signatures = {}
        for index, message in enumerate(messages):  # A holder has nonces for only one message at a time.
            task = partial(wire.SigningTask, key_id=key.key, request_digest=request, message_index=index)
            commitments = self._ask(agents, key, task(), read_commitment)
            signature_shares = self._ask(agents, key, task(commitments=commitments.values()), check_scalar)

            signing = SigningRound(public.raw, message, commitments)
            signature = signing.aggregate(signature_shares)
            try:  # Verifying the sum is much faster than verifying every signature share.
                public.verify(signature, message)
            except QuorumsealError:
                _blame(signing, signature_shares, key)
                raise
            signatures[message] = signature
        return signatures

    def _ask(
        self,
        agents: Mapping[str, str],
        key: ThresholdKey,
        task: wire.SigningTask,
        check: Callable[[bytes], object],
    ) -> dict[int, bytes]:
        """Run one round, and return the holders' checked values by participant number, in that order."""
        replies = self.mailboxes.ask(agents, task)

        # Each holder counts as failed until its value has passed the check.
        reasons = dict.fromkeys(agents, HolderReason.NOT_RUNNING)
        for name, reply in replies.items():
            reasons[name] = HolderReason.read(reply.refusal) if reply.refusal else HolderReason.INVALID
            with suppress(QuorumsealError):
                check(reply.value)
                del reasons[name]
        _require_none(reasons)

        return {number: replies[share.holder].value for number, share in enumerate(key.shares, start=1)}


def _agents(key: ThresholdKey, state: LogState) -> dict[str, str]:
    """Return the ID of each holder's agent key, by the holder's name. Blocked keys are left out."""
    listed = (agent for agent in agent_keys_of(state.policy) if agent.name in key.holders)
    return {agent.name: agent.key.id for agent in listed if agent.key.id not in state.blocked}


def _blame(signing: SigningRound, signature_shares: Mapping[int, bytes], key: ThresholdKey) -> None:
    """Raise the error that names the holders whose signature shares are invalid, if there are any."""
    reasons = {}
    for number, share in enumerate(key.shares, start=1):
        try:
            signing.check_signature_share(number, signature_shares[number], share.point)
        except QuorumsealError:
            reasons[share.holder] = HolderReason.INVALID
    _require_none(reasons)


def _require_none(reasons: Mapping[str, HolderReason]) -> None:
    if reasons:
        holders = [AwaitedHolder(name=name, reason=reasons[name]) for name in sorted(reasons)]
        raise HoldersAwaitedError(holders)
