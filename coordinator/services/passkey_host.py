# SPDX-License-Identifier: Apache-2.0
"""The host interface for the add-on that serves signers who use a passkey.

These signers have no agent and cannot send RPCs to the coordinator. An add-on therefore invites them (see
``hooks.PasskeyInviter``), and passes the enrollments and statements that they sign to the coordinator.
"""

from typing import Protocol

from coordinator.services.log_subscribers import SubscriberHost
from quorumseal.proofs.signatures.dsse import Envelope


class PasskeyHost(SubscriberHost, Protocol):
    """A coordinator host that also accepts the enrollment of passkeys."""

    def check_invitation(self, key_id: str) -> None:
        """Raise an error unless the invitation with this key ID can still be used to enroll a passkey."""

    def enroll(self, envelope: Envelope) -> None:
        """Store a signed enrollment, which then waits for the policy administrators to add the passkey."""
