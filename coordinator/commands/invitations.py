# SPDX-License-Identifier: Apache-2.0
"""Creates and prints invitations for the operator's commands."""

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Final

from coordinator.membership.operator_changes import invite
from coordinator.membership.store import INVITATION_LIFETIME
from coordinator.process.server_certificate import read_tls
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Transaction
from quorumseal.rpc.invitations import Invitation, certificate_fingerprint, read_addresses
from quorumseal.terminal.screen import Screen

INVITATION_LIMITS: Final = f"works once and expires in {INVITATION_LIFETIME.days} days"
LOOPBACK_WARNING: Final = (
    "This address is reachable only from this computer. For remote signers, use a different --address."
)


def invite_all(
    transaction: Transaction,
    settings: CoordinatorSettings,
    names: Iterable[str],
    *,
    auditor: bool = False,
) -> dict[str, Invitation]:
    """Create and store an invitation for each name."""
    invitations = make_invitations(settings, names)
    for invitation in invitations.values():
        invite(transaction, invitation, auditor=auditor, at=datetime.now(UTC))
    return invitations


def make_invitations(settings: CoordinatorSettings, names: Iterable[str]) -> dict[str, Invitation]:
    """Return invitations without registering them in the database.

    An unregistered invitation gives a member the coordinator's address, but cannot be used to enroll.
    """
    fingerprint = _fingerprint(settings)
    organization = settings.organization
    address = ",".join(read_addresses(settings.address))
    return {
        name: Invitation(name=name, organization=organization, address=address, fingerprint=fingerprint)
        for name in names
    }


def address_for_jobs(settings: CoordinatorSettings) -> str:
    """Return the value that CI jobs pass to ``--as-job``: the organization, address, and any fingerprint."""
    return f"{settings.organization}@{settings.address}/{_fingerprint(settings).hex()}".removesuffix("/")


def draw_invitations(screen: Screen, invitations: Iterable[Invitation], command: str = "join -") -> None:
    """Print each invitation, and the command that prompts for it, by default also in an existing agent.

    An invitation is never printed as part of a command. People would learn to paste the operator's text into
    a shell, where it could supply its own verification code or run any program.
    """
    for invitation in invitations:
        screen.command("", str(invitation))
    screen.command("They paste it at the prompt of:", f"quorumseal {command}")


def _fingerprint(settings: CoordinatorSettings) -> bytes:
    """Return the fingerprint for agents to pin. It is empty for a CA-issued certificate, which can change."""
    tls = read_tls(settings.tls_certificate, settings.tls_key)
    return certificate_fingerprint(tls.certificate) if tls.is_self_signed else b""
