# SPDX-License-Identifier: Apache-2.0
"""Invitations to the coordinator of a directory, and how they are shown."""

from collections.abc import Iterable
from datetime import UTC, datetime
from typing import Final

from coordinator.membership.operations import invite
from coordinator.membership.store import INVITATION_LIFETIME
from coordinator.process.server_certificate import read_tls
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Transaction
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.invitations import Invitation, certificate_fingerprint

SECRET_WARNING: Final = f"It is secret, and works once within {INVITATION_LIFETIME.days} days."


def invite_all(
    transaction: Transaction,
    settings: CoordinatorSettings,
    names: Iterable[str],
    *,
    auditor: bool = False,
    page: str | None = None,
) -> dict[str, Invitation]:
    fingerprint = _fingerprint(settings)
    return {
        name: invite(
            transaction,
            name,
            organisation=settings.organisation,
            address=settings.address,
            fingerprint=fingerprint,
            auditor=auditor,
            page=page,
            at=datetime.now(UTC),
        )
        for name in names
    }


def direct_members(settings: CoordinatorSettings, names: Iterable[str]) -> dict[str, Invitation]:
    """Return lines that only say where the coordinator is.  No code is kept, so they admit nobody."""
    fingerprint = _fingerprint(settings)
    return {
        name: Invitation(
            name=name, organisation=settings.organisation, address=settings.address, fingerprint=fingerprint
        )
        for name in names
    }


def address_for_jobs(settings: CoordinatorSettings) -> str:
    return f"{settings.address}/{_fingerprint(settings).hex()}".removesuffix("/")


def draw_invitations(screen: Screen, invitations: Iterable[Invitation]) -> None:
    for invitation in invitations:
        screen.command("", f"quorumseal join {shell_quote(str(invitation))}")


def _fingerprint(settings: CoordinatorSettings) -> bytes:
    """An authority's certificate is renewed, so agents must not pin it."""
    tls = read_tls(settings.tls_certificate, settings.tls_key)
    return certificate_fingerprint(tls.certificate) if tls.is_self_signed else b""
