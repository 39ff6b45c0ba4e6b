# SPDX-License-Identifier: Apache-2.0
"""The first stage of ``join``: sets up the agent home directory and enrolls its keys with the coordinator."""

import os
from contextlib import closing
from pathlib import Path
from typing import Final

from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import create_key_file, read_public_key
from quorumseal.rpc.invitations import Invitation
from quorumseal.rpc.transport import COMMAND_SECONDS, CoordinatorTimeBudget
from quorumseal.rules.proposals import Enrollment
from quorumseal.system.files import read_bytes, replace_file
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome, AgentSettings
from signer_agent.organization.key_selection import ChosenKey, KeyOptions, choose_key, sign_enrollment

_CERTIFICATE: Final = "coordinator.pem"
_ENROLLED: Final = "enrolled"
"""The name of the file that records which invitation was used to enroll the keys."""


def prepare_home(
    home: AgentHome,
    invitation: Invitation,
    choice: KeyOptions,
    screen: Screen,
    *,
    is_air_gapped: bool,
    yes: bool,
) -> ChosenKey | None:
    """Create the keys and settings in an agent home directory.

    A directory that has already joined keeps its keys and its root of trust. Only the coordinator's address
    and certificate are updated.

    Returns:
        The signing key, if this call selected or created one.
    """
    earlier, directory = home.read_settings() if home.has_joined else None, shell_quote(str(home.directory))
    if earlier and (earlier.organization, earlier.name) != (invitation.organization, invitation.name):
        reason = f"{directory} is already the agent home of {earlier.name} at {earlier.organization}"
        raise UserFacingError("usage.home", reason, "Specify a different directory with --home.")
    has_root = home.read_trust() is not None and not is_air_gapped
    if choice.is_new and has_root and not _is_enrolled_by(home, invitation):
        reason = f"Cannot create a new key, because {directory} already has keys and joining again keeps them"
        raise UserFacingError(
            "usage.home", reason, "If the keys are lost or stolen, move the directory away, and join again."
        )
    certificate, signs = (
        (None, True) if is_air_gapped else _contact_coordinator(invitation, is_new=not earlier)
    )
    home.make_directory()
    settings = earlier or AgentSettings(
        name=invitation.name,
        organization=invitation.organization,
        coordinator="",
        agent_key=home.directory / "agent.key",
    )
    # The coordinator may have rejected the key from an earlier run, so the user can select a different key.
    chooses_again = settings.key and (choice.source or choice.is_new) and not has_enrolled(home)
    chosen = None
    if chooses_again or (signs and earlier is None):
        chosen = choose_key(choice, home.directory / "signing.key", screen, yes=yes)
        settings = replace(settings, key=chosen.source)
    settings = replace(settings, passphrase_file=choice.passphrase_file or settings.passphrase_file)
    if earlier is None and not os.path.lexists(settings.agent_key):
        create_key_file(str(settings.agent_key), None)
    home.write_settings(
        replace(settings, coordinator=invitation.address, certificate=_save_certificate(home, certificate))
    )
    return chosen


def enroll(agent: Agent, invitation: Invitation) -> None:
    """Send the agent's public keys to the coordinator, unless this invitation has already enrolled them."""
    settings, voucher = agent.settings, Key.of(invitation.key.public)
    if _is_enrolled_by(agent.home, invitation):
        return
    signing = [agent.open_signing_key()] if settings.key else []
    enrollment = Enrollment(
        organization=settings.organization,
        name=settings.name,
        key=Key.of(signing[0].public) if signing else None,
        agent_key=Key.of(agent.agent_key.public),
        voucher=voucher,
    )
    envelope = sign_enrollment(enrollment, [*signing, agent.agent_key, invitation.key])
    if agent.is_air_gapped:
        agent.transport.enroll(envelope)
        return
    with closing(agent.connect(invitation.key, CoordinatorTimeBudget(COMMAND_SECONDS))) as transport:
        transport.enroll(envelope)
    replace_file(str(agent.home.directory / _ENROLLED), voucher.id.encode())


def _is_enrolled_by(home: AgentHome, invitation: Invitation) -> bool:
    marker, voucher = str(home.directory / _ENROLLED), Key.of(invitation.key.public)
    return os.path.lexists(marker) and read_bytes(marker, MAX_DOCUMENT_BYTES) == voucher.id.encode()


def has_enrolled(home: AgentHome) -> bool:
    """Return whether the keys in an agent home directory have been sent to the coordinator."""
    return os.path.lexists(home.directory / _ENROLLED) or home.read_trust() is not None


def own_keys(agent: Agent) -> tuple[Key, ...]:
    """Return the user's signing key, if they have one, followed by their agent key."""
    sources = filter(None, (agent.find_key_source(), str(agent.settings.agent_key)))
    return tuple(Key.of(read_public_key(source)) for source in sources)


def _contact_coordinator(invitation: Invitation, *, is_new: bool) -> tuple[bytes | None, bool]:
    """Return the coordinator's TLS certificate, and whether a new member needs a signing key."""
    from quorumseal.rpc.grpc_client import fetch_certificate, fetch_needs_signing_key

    certificate = fetch_certificate(invitation.address, invitation.fingerprint)
    return certificate, is_new and fetch_needs_signing_key(invitation, certificate)


def _save_certificate(home: AgentHome, certificate: bytes | None) -> Path | None:
    if certificate is None:
        return None
    replace_file(str(home.directory / _CERTIFICATE), certificate)
    return home.directory / _CERTIFICATE
