# SPDX-License-Identifier: Apache-2.0
"""Keeps the machines that hold release keys informed of the active policy.

Such a machine has no copy of the log.  Until it receives a new policy, it still trusts the people and keys
that the policy removed.  The coordinator therefore sends every new policy at once, without waiting for a
release or a witness.  The machine verifies the policy against its pinned root, stores it, and answers with a
receipt that the release key signs.  Agents verify that receipt themselves, so a hostile coordinator can
withhold a policy, but cannot claim that it was delivered.
"""

import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Annotated, Final

from quorumseal.addon_api.host import reporting
from quorumseal.addon_api.log_subscribers import WAIT_SECONDS, SubscriberHost
from quorumseal.addon_api.rpc import AddOnCall
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.kernel.documents import Predicate, write_payload
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.objects import Bounds, Digest, JsonObject
from quorumseal.rules.notes import Unreadable
from quorumseal.rules.policies import load_policy
from quorumseal.rules.state import LogState
from quorumseal.wire.messages import read_object
from quorumseal_addons.release_key.signing_protocol import TABLE, PolicyUpdate, read_commands, send_policy

RECEIPTS_CALL: Final = "policy-receipts"
RETRY_SECONDS: Final = 10.0
_POLL_SECONDS: Final = 0.2
_MAX_RECEIPTS: Final = 1000


class PolicyReceipt(Predicate, kw_only=True):
    """A release key's statement that its machine has stored a policy and refuses all older ones."""

    TYPE = "https://quorumseal.dev/release-key-policy-receipt/v1"

    policy: Digest


class Receipts(JsonObject):
    """The coordinator's unverified answer to an agent that asks which machines have a policy."""

    receipts: Annotated[tuple[Envelope, ...], Bounds(0, _MAX_RECEIPTS)]
    is_sending: bool
    """True until the coordinator has tried every machine once."""


def sign_receipt(policy: str, key: PrivateKey) -> Envelope:
    return sign_payload(write_payload(PolicyReceipt(policy=policy)), key)


def find_unconfirmed_keys(state: LogState, receipts: Iterable[Envelope]) -> list[Key]:
    """Return the active policy's release keys that have not signed a receipt for that policy.

    A key in shares needs no receipt, because its holders are agents that read the log themselves.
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
    """Ask the coordinator for receipts, and return the keys that lack one.  This runs in an agent.

    Args:
        wait_seconds: How long to wait while the coordinator says that it is still sending the policy.
    """
    unconfirmed, deadline = find_unconfirmed_keys(state, ()), time.monotonic() + wait_seconds
    with suppress(QuorumsealError):  # A missing or unreadable answer confirms nothing.
        while unconfirmed:
            answer = read_object(call_add_on(RECEIPTS_CALL, state.policy.digest.encode()), Receipts)
            unconfirmed = find_unconfirmed_keys(state, answer.receipts)
            if not answer.is_sending or time.monotonic() >= deadline:
                break
            time.sleep(_POLL_SECONDS)
    return unconfirmed


class PolicySender:
    """Sends the active policy through every configured command until each has returned a receipt.

    That includes the machine of a key that the policy no longer lists, which must stop signing.  Receipts
    are kept only in memory, so a restarted coordinator sends the policy again, which is idempotent.
    """

    def __init__(self, host: SubscriberHost) -> None:
        self._host = host
        self._progress: tuple[str, Mapping[Sequence[str], Envelope]] = ("", {})
        """The last policy that was tried, and its receipts by command.  Other threads read this."""
        host.answer_calls(RECEIPTS_CALL, self._answer)

    def follow(self, stop: threading.Event) -> None:
        """Send each new policy within a second, and repeat a failed attempt after a pause."""
        retry_at = 0.0
        while not stop.is_set():
            with suppress(
                QuorumsealError
            ):  # The database is unavailable, which the coordinator reports itself.
                if self._host.is_serving and (self._has_new_policy() or time.monotonic() >= retry_at):
                    self.send()
                    retry_at = time.monotonic() + RETRY_SECONDS
            stop.wait(WAIT_SECONDS)

    def send(self) -> None:
        """Try each machine that lacks the active policy once, and report a failure to ``doctor``."""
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
                cause = f"No command under [{TABLE}] in coordinator.toml has {fingerprint(unconfirmed[0])}"
                raise _not_confirmed(cause, "Add the lines that release-key create printed.")
        self._progress = state.policy.digest, receipts

    def _has_new_policy(self) -> bool:
        with self._host.log() as (state, _):
            return state.policy.digest != self._progress[0]

    def _answer(self, call: AddOnCall) -> bytes:
        tried, receipts = self._progress
        answer = Receipts(receipts=tuple(receipts.values()), is_sending=tried.encode() != call.message)
        return canonical_json(answer.to_json())


def _not_confirmed(cause: str, next_step: str) -> UserFacingError:
    reason = f"A machine has not confirmed the active policy, and may still trust removed keys. {cause}"
    return UserFacingError("release_key.policy_unconfirmed", reason, next_step)
