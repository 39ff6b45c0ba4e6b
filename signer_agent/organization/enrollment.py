# SPDX-License-Identifier: Apache-2.0
"""The first stage of ``join``: sets up the agent home directory and enrolls its keys with the coordinator."""

import os
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import create_key_file, read_public_key
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.rpc.invitations import Invitation
from quorumseal.rpc.transport import COMMAND_SECONDS, CoordinatorTimeBudget
from quorumseal.rules.proposals import Enrollment
from quorumseal.system.files import (
    is_present,
    list_directory,
    on_os_error,
    read_bytes,
    remove_file,
    replace_file,
    write_private_file,
)
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome, AgentSettings, Server
from signer_agent.organization.key_selection import ChosenKey, KeyOptions, choose_key, sign_enrollment

_CERTIFICATE: Final = "coordinator.pem"
_REPLICA_FILES: Final = "replica.sqlite*"
FIRST_FILES: Final = f"*.key agent.toml lock {_CERTIFICATE} {_REPLICA_FILES}"
"""The patterns of the files that ``join`` creates before it enrolls the keys."""
_ENROLLED: Final = "enrolled"
"""The name of the file that records which invitation was used to enroll the keys."""


def check_same_member(home: AgentHome, invitation: Invitation) -> None:
    """Fail if the directory, or one that it replaces, belongs to another person or another organization."""
    used = home if home.has_joined else home.find_replaced()
    if used is None or not used.has_joined:
        return

    earlier = used.read_settings()
    if earlier.organization != invitation.organization or earlier.name != invitation.name:
        raise other_home_error(
            home,
            f"The invitation is for {invitation.name} at {invitation.organization}, but "
            f"{shell_quote(str(used.directory))} is already the agent home of {earlier.name} at "
            f"{earlier.organization}",
        )


def other_home_error(home: AgentHome, reason: str) -> UserFacingError:
    """Return the error for an invitation that needs an agent home directory of its own."""
    command = AgentHome.find(_find_numbered_path(str(home.directory))).command("join")
    next_step = "Nothing was changed. To join in another directory, run:"
    return UserFacingError("usage.home", reason, next_step, command=command)


def find_unused_path(path: str) -> str:
    """Return ``path`` if nothing is there, or else ``path`` with the first free number."""
    return _find_numbered_path(path) if os.path.lexists(path) else path


def _find_numbered_path(path: str) -> str:
    numbered = (f"{path}-{number}" for number in count(2))
    return next(candidate for candidate in numbered if not os.path.lexists(candidate))


def prepare_home(
    home: AgentHome,
    invitation: Invitation,
    choice: KeyOptions,
    screen: Screen,
    *,
    is_air_gapped: bool,
    yes: bool,
) -> ChosenKey | None:
    """Create the keys and settings in an agent home directory that lacks its settings or its trust file.

    A member who has lost one of those files keeps her replica. The invitation's server is not saved for her,
    because it must first serve that log.

    Returns:
        The signing key, if this call selected or created one.
    """
    earlier = home.read_settings() if home.has_joined else None
    server = (
        Server(address=invitation.address, certificate=None) if is_air_gapped else fetch_server(invitation)
    )

    # Nothing that another server has said still counts, because its invitation may have been false.
    is_new_server = earlier is None or not earlier.has_server(server)
    needs_first_key = False
    if is_new_server and not (earlier and earlier.key):
        needs_first_key = is_air_gapped or _fetch_needs_signing_key(invitation, server)

    settings = earlier or AgentSettings(
        name=invitation.name,
        organization=invitation.organization,
        coordinator="",
        agent_key=home.directory / "agent.key",
    )

    # The coordinator may have rejected the key from an earlier run, so the user can select a different key.
    has_key_option = bool(choice.source) or choice.is_new
    chooses_again = settings.key and has_key_option and not has_enrolled(home)
    chosen = None
    if chooses_again or needs_first_key:
        chosen = choose_key(choice, home.directory / "signing.key", screen, yes=yes)
        settings = replace(settings, key=chosen.source)
    settings = replace(settings, passphrase_file=choice.passphrase_file or settings.passphrase_file)

    if earlier is None and not is_present(settings.agent_key):
        create_key_file(str(settings.agent_key), None)

    if is_new_server and not home.has_ever_trusted:
        _move_replica_aside(home)
        pinned = save_certificate(home.directory, server.certificate)
        settings = replace(settings, coordinator=invitation.address, certificate=pinned)
    home.write_settings(settings)
    return chosen


def _move_replica_aside(home: AgentHome) -> None:
    aside = Path(find_unused_path(str(home.directory / "unconfirmed")))
    problem = f"Cannot move the unconfirmed log to {shell_quote(str(aside))}"
    with on_os_error(problem, "Specify another directory with --home.", code="usage.home"):
        for name in list_directory(home.directory, _REPLICA_FILES):
            aside.mkdir(mode=0o700, exist_ok=True)
            (home.directory / name).rename(aside / name)


@contextmanager
def undoing_refused_enrollment(home: AgentHome, invitation: Invitation, patterns: str) -> Iterator[None]:
    """Restore the settings, and delete the new files that match ``patterns``, if enrolling fails.

    If the coordinator did not answer, it may have stored the new keys, so they are kept for the next attempt.
    """

    def matching() -> set[Path]:
        names = (name for pattern in patterns.split() for name in list_directory(home.directory, pattern))
        return {home.directory / name for name in names}

    before = matching()
    had_directory = home.directory.exists()
    settings = (home.settings_file, home.directory / _CERTIFICATE)
    saved = {str(path): read_bytes(str(path), MAX_DOCUMENT_BYTES) for path in settings if path in before}

    try:
        yield
    except QuorumsealError as error:
        if is_enrolled_by(home, invitation):
            raise

        for file, content in saved.items():
            with write_private_file(file, replace=True) as output:
                output.write(content)

        may_have_enrolled = error.code.startswith("coordinator.")
        if not may_have_enrolled:
            for path in matching() - before:
                remove_file(str(path))
        elif home.has_ever_trusted and home.settings_file not in before:
            remove_file(str(home.settings_file))  # A member must not keep settings from an unproven server.
        if not had_directory:
            with suppress(OSError):  # The directory was never created, or is not empty.
                home.directory.rmdir()
        raise


def enroll(agent: Agent, invitation: Invitation, new_key: PrivateKey | None = None) -> None:
    """Send the agent's public keys to the coordinator, with ``new_key`` in place of its signing key."""
    settings = agent.settings
    signing = []
    if settings.key:
        signing.append(new_key or agent.open_unrecorded_key())

    enrollment = Enrollment(
        organization=settings.organization,
        name=settings.name,
        key=Key.of(signing[0].public) if signing else None,
        agent_key=Key.of(agent.agent_key.public),
        voucher=Key.of(invitation.key.public),
    )
    envelope = sign_enrollment(enrollment, [*signing, agent.agent_key, invitation.key])

    if agent.is_air_gapped:
        agent.transport.enroll(envelope)
        return

    with closing(agent.connect(invitation.key, CoordinatorTimeBudget(COMMAND_SECONDS))) as transport:
        try:
            transport.enroll(envelope)
        except QuorumsealError as error:
            if error.facts.get("said") != "format.unknown":
                raise
            reason = "The coordinator refused your keys, because it runs an incompatible version"
            next_step = "Ask the coordinator's operator to install the latest version of Quorumseal."
            raise UserFacingError("format.unknown", reason, next_step) from None


def record_enrollment(agent: Agent, invitation: Invitation) -> None:
    """Remember that this invitation has enrolled the keys. An air-gapped agent cannot know that."""
    if not agent.is_air_gapped:
        replace_file(str(agent.home.directory / _ENROLLED), invitation.key.public.id.encode())


def is_enrolled_by(home: AgentHome, invitation: Invitation) -> bool:
    marker = str(home.directory / _ENROLLED)
    voucher = Key.of(invitation.key.public)
    return is_present(marker) and read_bytes(marker, MAX_DOCUMENT_BYTES) == voucher.id.encode()


def has_enrolled(home: AgentHome) -> bool:
    """Return whether the keys in an agent home directory have been sent to the coordinator."""
    return is_present(home.directory / _ENROLLED) or home.read_trust() is not None


def own_keys(agent: Agent) -> tuple[Key, ...]:
    """Return the user's signing key, if they have one, followed by their agent key."""
    sources = (agent.find_key_source(), str(agent.settings.agent_key))
    return tuple(Key.of(read_public_key(source)) for source in sources if source)


def fetch_server(invitation: Invitation) -> Server:
    """Return an invitation's server, with the certificate that matches the invitation's fingerprint."""
    from quorumseal.rpc.grpc_client import fetch_certificate

    certificate = fetch_certificate(invitation.address, invitation.fingerprint)
    return Server(address=invitation.address, certificate=certificate)


def _fetch_needs_signing_key(invitation: Invitation, server: Server) -> bool:
    from quorumseal.rpc.grpc_client import fetch_needs_signing_key

    return fetch_needs_signing_key(invitation, server.certificate)


def save_certificate(directory: Path, certificate: bytes | None) -> Path | None:
    """Write the coordinator's certificate, if it has one to pin, and return the file."""
    if certificate is None:
        return None
    replace_file(str(directory / _CERTIFICATE), certificate)
    return directory / _CERTIFICATE
