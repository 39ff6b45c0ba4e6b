# SPDX-License-Identifier: Apache-2.0
"""The agent's side of a threshold key: responds to the coordinator's signing and DKG requests.

The coordinator is not trusted. The agent signs only messages that it derives itself from a release that is
valid in its own replica of the log. The agent distributes and confirms key shares only for agents that the
policy lists.

The files that a holder keeps in the agent home directory contain no unencrypted secrets. The holder's key
share is stored only in encrypted form, and the holder's agent decrypts the share with its own private key.
"""

import os
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from quorumseal.kernel.policy import Policy
from quorumseal.policy.key_share_holders import agents_of
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, HybridPrivateKey
from quorumseal.proofs.strict_json.parser_and_writer import DEFAULT_MAX_BYTES
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.dkg import (
    DkgParams,
    Participant,
    ThresholdKey,
    deal_existing_share,
    deal_new_secret,
    find_dishonest_dealers,
    open_share,
    read_threshold_key,
)
from quorumseal.release_key.frost import Nonces, SigningRound, ThresholdKeyError
from quorumseal.release_key.resharing import (
    check_key_record,
    is_in_use,
    is_newer,
    list_holders,
    matches_policy,
)
from quorumseal.release_key.signatures import messages_of
from quorumseal.release_key.signing_conditions import MAX_STATUS_AGE, check_may_sign
from quorumseal.release_key.threshold_protocol import (
    HolderPoll,
    HolderRequest,
    HolderResponse,
    PartialSignRequest,
    write_message,
)
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.log_state import LogState, find_witnessed_status
from quorumseal.replay.log_store import LogHistory
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.rpc.json_messages import read_object
from quorumseal.rules.release_validity import Validity, validity_of
from quorumseal.statements.notes import require_readable
from quorumseal.system.files import read_bytes, remove_file, replace_file
from signer_agent.context import AgentContext


class StoredShares:
    """Stores the public record of a threshold key, and the holder's agreement to reshare that key."""

    def __init__(self, home: Path) -> None:
        self._record_file, self._agreement_file = home / "key-shares.json", home / "key-shares.agreed"

    def find_key(self) -> ThresholdKey | None:
        """Return the stored record of the threshold key, or None if there is no stored record."""
        if not self._record_file.exists():
            return None
        return read_threshold_key(read_bytes(str(self._record_file), DEFAULT_MAX_BYTES))

    def save_key(self, record: ThresholdKey) -> None:
        """Store the record of a threshold key, replacing any previous record."""
        replace_file(str(self._record_file), write_message(record))

    def delete_key(self) -> None:
        """Delete the stored record of the threshold key."""
        remove_file(str(self._record_file))

    def has_agreed(self, policy: Policy, old: ThresholdKey) -> bool:
        """Return whether the holder has agreed to reshare the key ``old`` under exactly this policy."""
        return self._agreement_file.exists() and self._agreement_file.read_bytes() == _agreement(policy, old)

    def agree(self, policy: Policy, old: ThresholdKey) -> None:
        """Record that the holder agrees to reshare the key ``old`` to the holders that ``policy`` lists."""
        replace_file(str(self._agreement_file), _agreement(policy, old))


def _agreement(policy: Policy, old: ThresholdKey) -> bytes:
    """Return the content of the agreement file, which is valid for only one policy.

    If the agreement were not tied to one policy, an old agreement would apply again if a holder were removed
    and later added back.
    """
    return f"{policy.digest} {old.digest}".encode()


MAX_NONCE_AGE: Final = timedelta(minutes=1)
"""The lifetime of a nonce pair.

A virtual machine that is restored from a memory snapshot would reuse its nonces, which reveals the key share.
The short lifetime limits this risk.
"""


class KeyShareHolder:
    """Responds to the coordinator's requests one at a time, using this agent's key share.

    Nonces exist only in this object's memory, and each pair is valid only for the next request.
    """

    def __init__(self, context: AgentContext, now: Callable[[], datetime]) -> None:
        key = context.agent_key
        key = key.first if isinstance(key, HybridPrivateKey) else key
        if not isinstance(key, Ed25519PrivateKey):
            raise ThresholdKeyError("a key share requires an agent key that is an Ed25519 key in a file")
        self._context, self._now, self._key = context, now, key
        self._storage = StoredShares(context.directory)
        self._me = Participant(name=context.name, agent=key.public.raw)
        self._nonces: tuple[Nonces, datetime] | None = None
        self._load_share(self._storage.find_key())

    def next_poll(self, response: HolderResponse | None) -> HolderPoll:
        """Return the next poll for the coordinator, with a fresh nonce commitment if this agent has a share.

        Args:
            response: The response to the previous request, which the poll carries.
        """
        if self._record is None:
            return HolderPoll(answer=response)
        nonces = Nonces(self._share, os.urandom)
        self._nonces = nonces, self._now()
        return HolderPoll(answer=response, shares=self._record.digest, commitment=nonces.commitment)

    def answer(self, serialized: bytes) -> HolderResponse:
        """Check an untrusted, serialized ``HolderRequest`` and respond to it, or raise an error to refuse."""
        request, nonces, self._nonces = read_object(serialized, HolderRequest), self._nonces, None
        state, history = self._context.synced_log()
        require_readable(state.settings)
        if request.sign and self._record and nonces:
            return HolderResponse(part=self._sign(request.sign, self._record, nonces, state, history))
        if request.compare:
            return self._compare(request.compare.key, [policy.policy for policy in all_policies(history)])
        if request.agree:
            return HolderResponse(agrees=self._agrees(request.agree, state.policy))
        if request.confirm:
            return self._confirm(request.confirm, state)
        if params := request.deal:
            _check_params(params, state)
            if not params.old_holders:
                return HolderResponse(dealing=deal_new_secret(params, self._me.name, self._key, os.urandom))
            if self._record and self._agrees(params, state.policy):
                return HolderResponse(
                    dealing=deal_existing_share(self._record, params, self._me.name, self._key, os.urandom)
                )
        raise ThresholdKeyError("this agent has no key share, or you have not agreed to reshare the key")

    def _load_share(self, record: ThresholdKey | None) -> None:
        """Decrypt this agent's share of a key. A key that was dealt to a previous agent key is ignored."""
        self._record = record if record and self._me in record.plan.holders else None
        self._share = open_share(self._record, self._me.name, self._key) if self._record else b""

    def _agrees(self, params: DkgParams, policy: Policy) -> bool:
        return bool(
            self._record and matches_policy(params, policy) and self._storage.has_agreed(policy, self._record)
        )

    def _confirm(self, record: ThresholdKey, state: LogState) -> HolderResponse:
        _check_params(record.plan, state)
        if self._me not in record.plan.holders:
            raise ThresholdKeyError("this agent is not a holder of that key")
        if wrong := tuple(find_dishonest_dealers(record, self._me.name, self._key)):
            return HolderResponse(wrong_dealers=wrong)
        if record.plan.old_holders and not is_in_use(record, state.policy):
            raise ThresholdKeyError("the reshared key is not the release key in the policy")
        return HolderResponse(confirmation=record.confirm(self._key))

    def _compare(self, received: ThresholdKey | None, policies: list[Policy]) -> HolderResponse:
        """Synchronize this agent's record of the key with the coordinator's record.

        The agent returns its own record if the coordinator's is missing or older. If the coordinator's record
        is at least as new, the agent stores that record, or deletes its own record if a newer record no
        longer lists the agent as a holder.
        """
        own_record = self._record if self._record and is_in_use(self._record, policies[-1]) else None
        if own_record and (received is None or is_newer(own_record, received, policies)):
            return HolderResponse(newer=own_record)
        if received is not None:
            check_key_record(received, policies)
            if (
                self._me in received.plan.holders
            ):  # In this case, the agent itself confirmed the record earlier.
                self._storage.save_key(received)
                self._load_share(received)
            elif own_record and is_newer(received, own_record, policies):
                self._storage.delete_key()
                self._load_share(None)
        return HolderResponse()

    def _sign(
        self,
        request: PartialSignRequest,
        record: ThresholdKey,
        committed: tuple[Nonces, datetime],
        state: LogState,
        history: LogHistory,
    ) -> bytes:
        (nonces, since), at = committed, self._now()
        if not timedelta(0) <= at - since <= MAX_NONCE_AGE:
            raise ThresholdKeyError("the nonces for this request have expired, or the clock has changed")
        _check_signers(request, record, state)
        ceremony = load_ceremony(history, request.request)
        if (
            not ceremony.is_committed
            or validity_of(ceremony, state, history, at=at).condition is not Validity.GOOD
        ):
            raise ThresholdKeyError("the release is not valid according to this computer's copy of the log")
        check_may_sign(record.public_key, ceremony.ceremony, state.policy)
        status = find_witnessed_status(state, history)
        if status is None or at - status.entry.at > MAX_STATUS_AGE:
            raise ThresholdKeyError("the log has no recent witnessed status, so a revocation could be hidden")
        messages = messages_of(state.root.organization, ceremony.request, ceremony.policy, record.public_key)
        message = next((message for message in messages if digest_of(message) == request.message), None)
        if message is None:
            raise ThresholdKeyError("the message to sign does not belong to this release")
        commitments = {commitment.number: commitment.commitment for commitment in request.signers}
        signing = SigningRound(record.public_key.raw, message, commitments)
        return signing.sign_share(record.plan.number_of(self._me.name), self._share, nonces)


def _check_params(params: DkgParams, state: LogState) -> None:
    """Check that the proposed holders are unblocked agents in the active policy.

    For a reshare, the holders and the threshold must also be exactly what the policy specifies for the key.
    """
    names = {participant.name for participant in params.holders}
    if params.organization != state.root.organization or params.holders != list_holders(state.policy, names):
        raise ThresholdKeyError("the proposed holders are not the agents that the policy lists")
    if any(key.key.id in state.blocked for key in agents_of(names, state.policy)):
        raise ThresholdKeyError("a blocked agent would receive a key share")
    if params.old_holders and not matches_policy(params, state.policy):
        raise ThresholdKeyError("the policy lists different holders for the release key")


def _check_signers(request: PartialSignRequest, record: ThresholdKey, state: LogState) -> None:
    """Check that the signers are distinct, meet the threshold, and are holders under the active policy."""
    holders = require_readable(state.settings).holders
    numbers = [commitment.number for commitment in request.signers]
    if holders is None or not is_in_use(record, state.policy) or request.shares != record.digest:
        raise ThresholdKeyError("the request does not match this agent's share of the policy's release key")
    signers = [holder for number, holder in enumerate(record.plan.holders, start=1) if number in numbers]
    if len(signers) != len(numbers) or len(signers) < max(holders.needed, record.plan.needed):
        raise ThresholdKeyError("the request lists too few signers, or a duplicate or unknown signer")
    if not {*signers} <= {*list_holders(state.policy, holders.names)}:
        raise ThresholdKeyError("one of the signers is no longer a key share holder")
