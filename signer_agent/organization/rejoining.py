# SPDX-License-Identifier: Apache-2.0
"""The part of ``join`` that uses an invitation in an agent that already trusts an organization.

Such an invitation gives the coordinator's new address, enrolls the keys again, or lets the owner replace a
signing key whose passphrase is lost. ``join_command`` normally calls the functions here in this order:

1. ``open_agent_at`` connects to the invitation's server. The settings still name the *saved* server.
2. ``needs_to_enroll`` decides whether ``join_command`` must send the agent's public keys again.
3. ``check_new_server`` and ``update_replica`` check that the server has the organization's log.
4. ``replace_lost_key`` enrolls a new signing key, if that is what the invitation is for.
5. ``save_settings`` saves the server, and the location of any new key.
6. ``find_unlisted_keys`` says which keys the user must ask the administrators to add.

Anyone can write an invitation, and a server at a saved address receives the member's statements, reasons, and
files. An ordinary update of the replica proves nothing about a server, which only has to repeat the agent's
own checkpoint. A new server must therefore serve the whole log itself (ADR 74). Until it has, nothing may
call ``Agent.sync``, which sends the outbox. The server gets only:

* The authentication tokens of the agent's calls, which work at no other server.
* The replica's last checkpoint, from which a genuine coordinator learns that it has lost entries.
* The public keys of an agent that the policy does not list, because it must enroll before it can read.

To *enroll* a key only hands it to the coordinator. It can sign once the policy *lists* it, which the
administrators decide later. The settings therefore name two signing keys, each by its *source*, such as a
file name. ``key`` is the older one, and ``next_key`` is its replacement, which is in one of three states:

==========  ===================================================  ================
State       Condition                                            The agent uses
==========  ===================================================  ================
absent      No key was ever replaced, so ``next_key`` is unset.  ``key``
pending     The policy does not list ``next_key``.               ``key``
taken over  The policy lists ``next_key``.                       ``next_key``
==========  ===================================================  ================

A key takes over without any change to the settings. They change only at the next replacement, which always
sets ``next_key``. A key that has taken over then moves to ``key``, and a pending key is forgotten. For
example, Alice replaces her key A three times, and the administrators add only B::

                    key   next_key
    She enrolls B.  A     B (pending)
    B is listed.    A     B (taken over)
    She enrolls C.  B     C (pending)
    She enrolls D.  B     D (pending)      She is warned that C will be forgotten.

If ``next_key`` cannot be read, as on an unplugged token, its state is unknown. A replacement then treats it
as pending, so the user is warned before it is forgotten.

The *agent key* is separate from both. It identifies the agent to the coordinator, and is not replaced here.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from quorumseal.cli.prompts import declined, is_confirmed
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import unlock_key
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.record.severity import Severity
from quorumseal.rpc.invitations import Invitation
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.enrollment import (
    enroll,
    fetch_server,
    other_home_error,
    own_keys,
    save_certificate,
    undoing_refused_enrollment,
)
from signer_agent.organization.join_recovery import reading_whole_log
from signer_agent.organization.key_selection import KeyOptions, choose_key, find_key
from signer_agent.replica.errors import explain
from signer_agent.replica.sync import has_checkpoint


def open_agent_at(home: AgentHome, invitation: Invitation) -> Agent:
    """Open an agent that calls only the invitation's server. This does not change the settings."""
    return Agent(home, server=fetch_server(invitation))


def check_new_server(agent: Agent) -> None:
    """Fail unless the agent's server is the saved one, or serves a whole log that contains the replica."""
    if not agent.has_unsaved_server:
        return

    # The replica's state is read before the download. If it were read afterward, another process could have
    # extended the replica beyond an honest server's answer.
    state = agent.refresh()
    with _explaining_refusal(agent), reading_whole_log(agent) as served:
        if served.state is None:
            raise _no_log_error(agent)

        if state is not None and not has_checkpoint(served, state.checkpoint):
            # The server is refused either way. An ordinary update comes first only for its better error: an
            # honest server that has lost entries makes it fail with a message about how the logs differ.
            agent.read_unconfirmed()
            raise _no_log_error(agent)


def update_replica(agent: Agent) -> None:
    """Read the server's new entries without sending any statement, and fail if there is no log."""
    with _explaining_refusal(agent):
        if agent.read_unconfirmed() is None:
            raise _no_log_error(agent)


@contextmanager
def _explaining_refusal(agent: Agent) -> Iterator[None]:
    """Add to an error from the invitation's server that the agent keeps its settings."""
    try:
        yield
    except QuorumsealError as unexplained:
        if unexplained.code == "caller.unknown":
            raise other_home_error(
                agent.home,
                f"The coordinator at {agent.server.address} does not know your agent. The invitation is for "
                f"another organization named {agent.settings.organization}, or you were removed",
            ) from None

        error = explain(unexplained, agent.home.option)
        error.lead = "Your agent's settings were not changed"
        raise error from None


def _no_log_error(agent: Agent) -> UserFacingError:
    reason = f"The server at {agent.server.address} does not have the log of {agent.settings.organization}"
    next_step = "The invitation may be false. Call the operator, and confirm the coordinator's address."
    return UserFacingError("join.mismatch", reason, next_step, cause="log")


def save_settings(agent: Agent, screen: Screen) -> None:
    """Save the agent's settings and its server, which must have passed ``check_new_server``."""
    former_address = agent.settings.coordinator
    if agent.has_unsaved_server:
        certificate = save_certificate(agent.home.directory, agent.server.certificate)
        agent.settings = replace(agent.settings, coordinator=agent.server.address, certificate=certificate)

    agent.home.write_settings(agent.settings)
    if agent.settings.coordinator != former_address:
        screen.say(Severity.FACT, f"Your agent now uses the coordinator at {agent.settings.coordinator}.")


def is_listed(agent: Agent) -> bool:
    """Return whether the policy in the replica lists this agent's agent key."""
    # "key rotate" can add a post-quantum second key to the agent key before the policy lists that addition.
    # The key's ID stays the same, so only the IDs are compared.
    listed = keyring_of(agent.state.policy).agents.get(agent.settings.name)
    return listed is not None and listed.id == agent.agent_key.public.id


def needs_to_enroll(agent: Agent) -> bool:
    """Return whether an agent that has joined before must use its new invitation to enroll again.

    The replica may be older than the policy that lists this agent, so the log is read first. That is safe
    before ``check_new_server``, because it verifies each entry and sends no statement.

    A listed agent does not enroll. The operator also invites existing members when the coordinator starts a
    new log, and such an invitation only provides the address, so enrolling with it would fail.
    """
    with suppress(QuorumsealError):  # The coordinator refuses an agent that it does not know.
        agent.read_unconfirmed()
    return agent.replica.state is None or not is_listed(agent)


def find_unlisted_keys(agent: Agent) -> tuple[Key, ...] | None:
    """Return the signing key and the agent key if a replacement is pending, or the agent is not listed."""
    settings = agent.settings

    # First look for a pending replacement. A key that cannot be read has no fingerprint to report.
    new = find_key(settings.next_key) if settings.next_key else None
    if new is not None and new not in keyring_of(agent.state.policy).keys_of(settings.name):
        return new, Key.of(agent.agent_key.public)

    # Otherwise, only a signer whose agent key is not listed has keys to add. An auditor has no signing key.
    if settings.key is None or is_listed(agent):
        return None
    return own_keys(agent)


def find_pending_key_source(agent: Agent) -> str | None:
    """Return ``next_key`` if it is pending or cannot be read, or None if it is absent or has taken over."""
    source = agent.settings.next_key
    listed = keyring_of(agent.state.policy).keys_of(agent.settings.name)
    if source is None or find_key(source) in listed:
        return None
    return source


def warn_of_pending_key(source: str, screen: Screen) -> None:
    """Name the pending key that another replacement would forget. ``key rotate`` uses this too."""
    screen.say(Severity.WARNING, "You already have a new key that is waiting for the administrators.")
    screen.command("If you continue, your agent forgets that key:", shell_quote(source))


def replace_lost_key(
    agent: Agent, invitation: Invitation, choice: KeyOptions, screen: Screen, *, yes: bool
) -> None:
    """Enroll a new signing key with the same agent key, and make it the pending ``next_key``.

    The caller saves the changed ``agent.settings``. The new key's file is named after the invitation, so that
    an interrupted run finds the same key again.
    """
    from quorumseal.rpc.grpc_client import fetch_needs_signing_key

    settings = agent.settings
    file = agent.home.directory / f"signing-{invitation.key.public.id[-8:]}.key"

    # 1. Fail before the prompts if the invitation is used or has expired. The call's answer does not matter.
    # If the file exists, an interrupted run may have used the invitation, and must be able to continue.
    # An air-gapped agent cannot call the coordinator.
    if not (agent.is_air_gapped or os.path.lexists(file)):
        fetch_needs_signing_key(invitation, agent.server.certificate)

    screen.say(Severity.FACT, "This invitation replaces your signing key, once the administrators agree.")

    # 2. Warn before forgetting a pending key. Anyone with a copy of the log can forge an invitation, which
    # must not silently undo a key rotation.
    pending = find_pending_key_source(agent)
    new_source = choice.source or str(file)
    if pending is not None and pending != new_source:
        warn_of_pending_key(pending, screen)
        if not yes and not is_confirmed("replace that key"):
            raise declined()

    # 3. Create or unlock the new key, and enroll it. If the coordinator refuses, any new files that match
    # the two patterns are deleted. They are the key's file and that of its post-quantum second key.
    with undoing_refused_enrollment(agent.home, invitation, f"{file.name} *.second.key"):
        choice = replace(choice, passphrase_file=settings.passphrase_file)
        chosen = choose_key(choice, file, screen, yes=yes)
        new_key = chosen.made or unlock_key(chosen.source, settings.passphrase_file)
        enroll(agent, invitation, new_key)

    # 4. The former ``next_key`` becomes ``key`` if it has taken over, as in the module's example.
    has_taken_over = settings.next_key is not None and pending is None
    current = settings.next_key if has_taken_over else settings.key
    agent.settings = replace(settings, key=current, next_key=chosen.source)
