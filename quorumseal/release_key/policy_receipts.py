# SPDX-License-Identifier: Apache-2.0
"""The receipts with which signing hosts prove that they have the active policy.

The release key signs each receipt, and signers' agents verify it themselves. A malicious coordinator can
therefore withhold a policy from a signing host, but cannot falsely claim that the host received it.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Annotated, Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import Predicate, write_payload
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.objects import Bounds, Digest, JsonObject
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.json_messages import read_object
from quorumseal.statements.policy_settings import holders_of

RECEIPTS_CALL: Final = "policy-receipts"
_MAX_RECEIPTS: Final = 1000


class PolicyReceipt(Predicate, kw_only=True):
    """A release key's statement that its signing host has stored a policy and rejects all older policies."""

    TYPE = "https://quorumseal.dev/release-key-policy-receipt/v1"

    policy: Digest


class Receipts(JsonObject):
    """The coordinator's unverified response to an agent that asks which signing hosts have a policy."""

    receipts: Annotated[tuple[Envelope, ...], Bounds(0, _MAX_RECEIPTS)]


def sign_receipt(policy: str, key: PrivateKey) -> Envelope:
    """Return a signed receipt for the policy whose digest is ``policy``."""
    return sign_payload(write_payload(PolicyReceipt(policy=policy)), key)


def find_unconfirmed_keys(state: LogState, receipts: Iterable[Envelope]) -> list[Key]:
    """Return the active policy's release keys that have not signed a receipt for that policy.

    A threshold key needs no receipt, because its key share holders are agents that read the log themselves.
    """
    payload = write_payload(PolicyReceipt(policy=state.policy.digest))
    current = [receipt for receipt in receipts if receipt.payload == payload]
    shared = holders.key if (holders := holders_of(state.policy)) else None
    keys = (listed.key for listed in state.policy.release_keys if listed.key.id != shared)
    return [key for key in keys if not any(map(key.has_signed, current))]


def fetch_unconfirmed_keys(call_add_on: Callable[[str, bytes], bytes], state: LogState) -> list[Key]:
    """Fetch the policy receipts from the coordinator, and return the release keys that have no valid receipt.

    This function runs in an agent.
    """
    unconfirmed = find_unconfirmed_keys(state, ())
    with suppress(QuorumsealError):  # If the response is missing or unreadable, the keys stay unconfirmed.
        if unconfirmed:
            return find_unconfirmed_keys(
                state, read_object(call_add_on(RECEIPTS_CALL, b""), Receipts).receipts
            )
    return unconfirmed
