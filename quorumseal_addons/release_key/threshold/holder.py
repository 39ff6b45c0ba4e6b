# SPDX-License-Identifier: Apache-2.0
"""An agent's share of a release key.

The coordinator asks, and is not believed.  The agent signs only what follows from a release that stands in
its own replica, and deals and confirms shares only for the agents that the policy names.
"""

import os
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final

from quorumseal.addon_api.host import AgentHost
from quorumseal.governance.key_share_holders import agents_of
from quorumseal.kernel.policy import Policy
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.ceremony_state import load_case
from quorumseal.rules.log_store import LogHistory
from quorumseal.rules.notes import require_readable
from quorumseal.rules.policies import all_policies
from quorumseal.rules.state import LogState, find_witnessed_status
from quorumseal.rules.validity import Validity, standing_of
from quorumseal.wire.messages import read_object
from quorumseal_addons.release_key.signatures import messages_of
from quorumseal_addons.release_key.signing_conditions import MAX_STATUS_AGE, check_may_sign
from quorumseal_addons.release_key.threshold.dkg import (
    DkgParams,
    Participant,
    ThresholdKey,
    deal_new_secret,
    find_wrong_dealers,
    hand_on,
    open_share,
)
from quorumseal_addons.release_key.threshold.ed25519_group import ThresholdKeyError
from quorumseal_addons.release_key.threshold.frost import Nonces, SigningRound
from quorumseal_addons.release_key.threshold.protocol import (
    HolderPoll,
    HolderRequest,
    HolderResponse,
    PartialSignRequest,
)
from quorumseal_addons.release_key.threshold.resharing import (
    check_copy,
    is_handed_on,
    is_in_use,
    is_newer,
    list_holders,
)
from quorumseal_addons.release_key.threshold.share_storage import StoredShares

MAX_NONCE_AGE: Final = timedelta(minutes=1)
"""A machine that was put back to an earlier moment, with its memory, would use the same nonces again."""


class KeyShareHolder:
    """Answers one question after the other.  Nonces are in this object alone, for one question each."""

    def __init__(self, host: AgentHost, now: Callable[[], datetime]) -> None:
        key = host.agent_key
        if not isinstance(key, Ed25519PrivateKey):
            raise ThresholdKeyError("only an agent key in an Ed25519 file can keep a share")
        self._host, self._now, self._key = host, now, key
        self._kept, self._me = StoredShares(host.directory), Participant(name=host.name, agent=key.public.raw)
        self._nonces: tuple[Nonces, datetime] | None = None
        self._hold(self._kept.find_key())

    def make_call(self, answer: HolderResponse | None) -> HolderPoll:
        """Return the next call, with new nonces."""
        if self._made is None:
            return HolderPoll(answer=answer)
        nonces = Nonces(self._share, os.urandom)
        self._nonces = nonces, self._now()
        return HolderPoll(answer=answer, shares=self._made.digest, commitment=nonces.commitment)

    def answer(self, question: bytes) -> HolderResponse:
        """Answer a question, which may be hostile, or raise an error."""
        asked, nonces, self._nonces = read_object(question, HolderRequest), self._nonces, None
        with self._host.log() as (state, history):
            require_readable(state.settings)
            if asked.sign and self._made and nonces:
                return HolderResponse(part=self._sign(asked.sign, self._made, nonces, state, history))
            if asked.compare:
                return self._compare(asked.compare.key, [policy.policy for policy in all_policies(history)])
        if asked.agree:
            return HolderResponse(agrees=self._agrees(asked.agree, state.policy))
        if asked.confirm:
            return self._confirm(asked.confirm, state)
        if params := asked.deal:
            _check_plan(params, state)
            if not params.old_holders:
                return HolderResponse(dealing=deal_new_secret(params, self._me.name, self._key, os.urandom))
            if self._made and self._agrees(params, state.policy):
                return HolderResponse(
                    dealing=hand_on(self._made, params, self._me.name, self._key, os.urandom)
                )
        raise ThresholdKeyError("this agent has no share, or you have not handed it on")

    def _hold(self, made: ThresholdKey | None) -> None:
        """A copy that was dealt to an earlier agent key of this home gives no share."""
        self._made = made if made and self._me in made.plan.holders else None
        self._share = open_share(self._made, self._me.name, self._key) if self._made else b""

    def _agrees(self, params: DkgParams, policy: Policy) -> bool:
        return bool(self._made and is_handed_on(params, policy) and self._kept.has_agreed(policy, self._made))

    def _confirm(self, made: ThresholdKey, state: LogState) -> HolderResponse:
        _check_plan(made.plan, state)
        if self._me not in made.plan.holders:
            raise ThresholdKeyError("this agent is no holder of that key")
        if wrong := tuple(find_wrong_dealers(made, self._me.name, self._key)):
            return HolderResponse(wrong_dealers=wrong)
        if made.plan.old_holders and not is_in_use(made, state.policy):
            raise ThresholdKeyError("the dealt key is not the release key of the policy")
        return HolderResponse(confirmation=made.confirm(self._key))

    def _compare(self, sent: ThresholdKey | None, policies: list[Policy]) -> HolderResponse:
        """Keep the later shares, and give a coordinator back what it has lost."""
        kept = self._made if self._made and is_in_use(self._made, policies[-1]) else None
        if kept and (sent is None or is_newer(kept, sent, policies)):
            return HolderResponse(newer=kept)
        if sent is not None:
            check_copy(sent, policies)
            if self._me in sent.plan.holders:  # so one of the confirmations is this agent's own
                self._kept.keep(sent)
                self._hold(sent)
            elif kept and is_newer(sent, kept, policies):
                self._kept.forget()
                self._hold(None)
        return HolderResponse()

    def _sign(
        self,
        asked: PartialSignRequest,
        made: ThresholdKey,
        committed: tuple[Nonces, datetime],
        state: LogState,
        history: LogHistory,
    ) -> bytes:
        (nonces, since), at = committed, self._now()
        if not timedelta(0) <= at - since <= MAX_NONCE_AGE:
            raise ThresholdKeyError("the question comes too late: the clock has moved since")
        _check_signers(asked, made, state)
        ceremony_state = load_case(history, asked.request)
        if (
            not ceremony_state.is_committed
            or standing_of(ceremony_state, state, history, at=at).condition is not Validity.GOOD
        ):
            raise ThresholdKeyError("the release does not stand in this machine's copy of the log")
        check_may_sign(made.public_key, ceremony_state.ceremony, state.policy)
        status = find_witnessed_status(state, history)
        if status is None or at - status.entry.at > MAX_STATUS_AGE:
            raise ThresholdKeyError("the log stands still, and may hide a revocation")
        messages = messages_of(state.root.organisation, ceremony_state.request, made.public_key)
        message = next((message for message in messages if digest_of(message) == asked.message), None)
        if message is None:
            raise ThresholdKeyError("the release needs no such signature")
        commitments = {commitment.number: commitment.commitment for commitment in asked.signers}
        signing = SigningRound(made.public_key.raw, message, commitments)
        return signing.make_part(made.plan.number_of(self._me.name), self._share, nonces)


def _check_plan(params: DkgParams, state: LogState) -> None:
    """Refuse holders that are not agents of the policy in force; for a key in use, all but its own, too."""
    names = {participant.name for participant in params.holders}
    if params.organisation != state.root.organisation or params.holders != list_holders(state.policy, names):
        raise ThresholdKeyError("these are not the agents that the policy names")
    if any(key.key.id in state.blocked for key in agents_of(names, state.policy)):
        raise ThresholdKeyError("a blocked agent would get a share")
    if params.old_holders and not is_handed_on(params, state.policy):
        raise ThresholdKeyError("the policy names other holders of the release key")


def _check_signers(asked: PartialSignRequest, made: ThresholdKey, state: LogState) -> None:
    """Refuse to sign with others than enough of the holders whom the policy names now, each with one part."""
    holders, numbers = (
        require_readable(state.settings).holders,
        [commitment.number for commitment in asked.signers],
    )
    if holders is None or not is_in_use(made, state.policy) or asked.shares != made.digest:
        raise ThresholdKeyError("this is no share of the policy's release key")
    signers = [
        participant for number, participant in enumerate(made.plan.holders, start=1) if number in numbers
    ]
    if len(signers) != len(numbers) or len(signers) < max(holders.needed, made.plan.needed):
        raise ThresholdKeyError("enough holders have to sign, each with one part")
    if not {*signers} <= {*list_holders(state.policy, holders.names)}:
        raise ThresholdKeyError("one of the signers is no holder any more")
