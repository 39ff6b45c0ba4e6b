# SPDX-License-Identifier: Apache-2.0
"""Keeps the signing hosts, which are the computers that hold release keys, informed of the active policy.

A signing host has no copy of the log. Until a signing host receives a new policy, the host still trusts the
people and keys that the policy removed. The coordinator therefore sends every new policy immediately, without
waiting for a release or a witness. The host verifies the policy against its pinned root of trust, stores it,
and responds with a receipt that the release key signs. Signers' agents verify the signing host's receipt
themselves, so a malicious coordinator can withhold a policy from a signing host, but cannot falsely claim
that the host received the policy.
"""

import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Final

from coordinator.api.service_calls import AddOnCall
from coordinator.services.log_subscribers import WAIT_SECONDS, SubscriberHost
from quorumseal.addon_api.host_interfaces import reporting
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import Predicate, write_payload
from quorumseal.kernel.signers import Key
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.objects import Bounds, Digest, JsonObject
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.release_key.signing_protocol import TABLE, PolicyUpdate, read_commands, send_policy
from quorumseal.replay.log_state import LogState
from quorumseal.replay.policy_lookup import load_policy
from quorumseal.rpc.protobuf_conversion import read_object
from quorumseal.statements.notes import Unreadable

RECEIPTS_CALL: Final = "policy-receipts"
RETRY_SECONDS: Final = 10.0
_POLL_SECONDS: Final = 0.2
_MAX_RECEIPTS: Final = 1000


class PolicyReceipt(Predicate, kw_only=True):
    """A release key's statement that its signing host has stored a policy and rejects all older policies."""

    TYPE = "https://quorumseal.dev/release-key-policy-receipt/v1"

    policy: Digest


class Receipts(JsonObject):
    """The coordinator's unverified response to an agent that asks which signing hosts have a policy."""

    receipts: Annotated[tuple[Envelope, ...], Bounds(0, _MAX_RECEIPTS)]
    is_sending: bool
    """True until the coordinator has tried to send the policy to every signing host once."""


def sign_receipt(policy: str, key: PrivateKey) -> Envelope:
    """Return a signed receipt for the policy whose digest is ``policy``."""
    return sign_payload(write_payload(PolicyReceipt(policy=policy)), key)


def find_unconfirmed_keys(state: LogState, receipts: Iterable[Envelope]) -> list[Key]:
    """Return the active policy's release keys that have not signed a receipt for that policy.

    A threshold key needs no receipt, because its key share holders are agents that read the log themselves.
    """
    payload = write_payload(PolicyReceipt(policy=state.policy.digest))
    current = [receipt for receipt in receipts if receipt.payload == payload]
    holders = None if isinstance(state.settings, Unreadable) else state.settings.holders
    shared = holders.key if holders else None
    keys = (listed.key for listed in state.policy.release_keys if listed.key.id != shared)
    return [key for key in keys if not any(map(key.has_signed, current))]


def fetch_unconfirmed_keys(
    call_add_on: Callable[[str, bytes], bytes], state: LogState, *, wait_seconds: float
) -> list[Key]:
    """Fetch the policy receipts from the coordinator, and return the release keys that have no valid receipt.

    This function runs in an agent.

    Args:
        wait_seconds: How long to wait while the coordinator reports that it is still sending the policy.
    """
    unconfirmed, deadline = find_unconfirmed_keys(state, ()), time.monotonic() + wait_seconds
    with suppress(QuorumsealError):  # If the response is missing or unreadable, the keys stay unconfirmed.
        while unconfirmed:
            response = read_object(call_add_on(RECEIPTS_CALL, state.policy.digest.encode()), Receipts)
            unconfirmed = find_unconfirmed_keys(state, response.receipts)
            if not response.is_sending or time.monotonic() >= deadline:
                break
            time.sleep(_POLL_SECONDS)
    return unconfirmed


class PolicySender:
    """Sends the active policy to every configured signing host until each host has returned a receipt.

    The policy is also sent to the host of a key that the policy no longer lists, because that host must stop
    signing. Receipts are kept only in memory, so a restarted coordinator sends the policy again, which is
    idempotent.
    """

    def __init__(self, host: SubscriberHost) -> None:
        self._host = host
        self._progress: tuple[str, Mapping[Sequence[str], Envelope]] = ("", {})
        """The digest of the last policy that was sent, and its receipts by command.

        The threads that serve RPCs read this attribute.
        """
        host.answer_calls(RECEIPTS_CALL, self._handle_receipts_call)

    def follow(self, stop: threading.Event) -> None:
        """Send each new policy within a second, and retry failed attempts, until ``stop`` is set."""
        retry_at = 0.0
        while not stop.is_set():
            # An error here means that the database is unavailable, which the coordinator already reports.
            with suppress(QuorumsealError):
                if self._host.is_serving and (self._has_new_policy() or time.monotonic() >= retry_at):
                    self.send()
                    retry_at = time.monotonic() + RETRY_SECONDS
            stop.wait(WAIT_SECONDS)

    def send(self) -> None:
        """Send the active policy once to each host that has not confirmed it. ``doctor`` shows failures."""
        with self._host.log() as (state, history):
            update = PolicyUpdate(signed=load_policy(history, state.policy.digest).signed)
        tried, earlier = self._progress
        receipts = dict(earlier) if tried == state.policy.digest else {}
        with reporting(self._host, TABLE):
            failures = []
            for command in (
                set(filter(None, read_commands(self._host.settings_file).values())) - receipts.keys()
            ):
                try:
                    receipts[command] = send_policy(command, update)
                except UserFacingError as failure:
                    failures.append(failure)
            if failures:
                raise _not_confirmed(failures[0].reason, failures[0].next_step)
            if unconfirmed := find_unconfirmed_keys(state, receipts.values()):
                cause = f"No command under [{TABLE}] in coordinator.toml uses {fingerprint(unconfirmed[0])}"
                raise _not_confirmed(
                    cause,
                    'Add the settings that "quorumseal release-key create" printed to coordinator.toml.',
                )
        self._progress = state.policy.digest, receipts

    def _has_new_policy(self) -> bool:
        with self._host.log() as (state, _):
            return state.policy.digest != self._progress[0]

    def _handle_receipts_call(self, call: AddOnCall) -> bytes:
        tried, receipts = self._progress
        response = Receipts(receipts=tuple(receipts.values()), is_sending=tried.encode() != call.message)
        return canonical_json(response.to_json())


def _not_confirmed(cause: str, next_step: str) -> UserFacingError:
    reason = f"A signing host has not confirmed the active policy, and may still trust removed keys. {cause}"
    return UserFacingError("release_key.policy_unconfirmed", reason, next_step)
