# SPDX-License-Identifier: Apache-2.0
"""People with a passkey call no coordinator, so an add-on invites them and carries what they sign.

The part ``passkey inviter`` has ``read_page(settings_file) -> str``, which returns the origin of their
page, and ``show_invitation(invitation, page, *, as_json)``.
"""

from typing import Protocol

from quorumseal.addon_api.log_subscribers import SubscriberHost
from quorumseal.proofs.signatures.dsse import Envelope


class PasskeyHost(SubscriberHost, Protocol):
    """A coordinator that takes enrollments."""

    def check_invitation(self, key_id: str) -> None:
        """Refuse unless the invitation with this key can still enroll a passkey."""

    def enroll(self, envelope: Envelope) -> None:
        """Return once an enrollment waits for the root."""
