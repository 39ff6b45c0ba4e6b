# SPDX-License-Identifier: Apache-2.0
"""The receipts with which signing hosts prove that they have the active policy.

The release key signs each receipt, and signers' agents verify it themselves. A malicious coordinator can
therefore withhold a policy from a signing host, but cannot falsely claim that the host received it.
"""

from collections.abc import Iterable
from contextlib import suppress

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import Predicate, write_payload
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope, sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.objects import Digest
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.transport import Transport
from quorumseal.statements.policy_settings import threshold_keys_of


class PolicyReceipt(Predicate, kw_only=True):
    """A release key's statement that its signing host has stored a policy and rejects all older policies."""

    TYPE = "https://quorumseal.dev/release-key-policy-receipt/v1"

    policy: Digest


def sign_receipt(policy: str, key: PrivateKey) -> Envelope:
    """Return a signed receipt for the policy whose digest is ``policy``."""
    return sign_payload(write_payload(PolicyReceipt(policy=policy)), key)


def find_unconfirmed_keys(state: LogState, receipts: Iterable[Envelope]) -> list[Key]:
    """Return the active policy's release keys that have not signed a receipt for that policy.

    A threshold key needs no receipt, because its key share holders are agents that read the log themselves.
    """
    payload = write_payload(PolicyReceipt(policy=state.policy.digest))
    current = [receipt for receipt in receipts if receipt.payload == payload]
    threshold_key_ids = {key.key for key in threshold_keys_of(state.policy).values()}

    unconfirmed = []
    for listed in state.policy.release_keys:
        if listed.key.id in threshold_key_ids:
            continue
        if not any(listed.key.has_signed(receipt) for receipt in current):
            unconfirmed.append(listed.key)
    return unconfirmed


def fetch_unconfirmed_keys(transport: Transport, state: LogState) -> list[Key]:
    """Fetch the policy receipts from the coordinator, and return the release keys that have no valid receipt.

    This function runs in an agent.
    """
    unconfirmed = find_unconfirmed_keys(state, ())
    if not unconfirmed:
        return []

    with suppress(QuorumsealError):  # If the response is missing or unreadable, the keys stay unconfirmed.
        status = transport.get_release_key_status()
        return find_unconfirmed_keys(state, status.receipts)
    return unconfirmed
