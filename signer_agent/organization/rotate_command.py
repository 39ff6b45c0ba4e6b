# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal key rotate``, which enrolls a replacement or spare signing key.

The current key signs the enrollment, so the administrators can verify that the new key comes from its owner.

When a signer moves to hybrid keys, the agent keeps its Ed25519 key and gets a second key. The Ed25519 key
authenticates the agent's calls, so the agent stays connected during the rotation.
"""

from argparse import ArgumentParser
from pathlib import Path

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.cli.prompts import YesOption, add_yes_option, confirm
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import (
    add_second_key,
    open_unencrypted_key,
    read_public_key,
    resolve_source,
    unlock_key,
)
from quorumseal.messages.formatting import root_text
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_confirmation import Reply
from quorumseal.policy.proposal_builder import keyring_of
from quorumseal.record.severity import Severity
from quorumseal.replay.log_state import LogState
from quorumseal.rules.proposals import Enrollment
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.organization.introductions import reply_of
from signer_agent.organization.key_selection import (
    ChosenKey,
    KeyOptions,
    add_classical_option,
    choose_key,
    sign_enrollment,
)
from signer_agent.organization.rejoining import find_pending_key_source, warn_of_pending_key
from signer_agent.organization.screens import TRANSFER_HINT, open_screen
from signer_agent.startup import open_agent

ABOUT = """\
Replace your signing key, or add a spare key.

Your current key vouches for the new key, and remains valid until the policy
administrators have added the new key to the policy. If your key was stolen,
use "quorumseal key block" instead.

Your agent key stays. To replace both keys, ask an administrator to run
"quorumseal team reset NAME", and join again with a new --home directory.

The new key is hybrid (post-quantum), and your agent key becomes hybrid too.
To add a second key to your current classical key, specify it with --key."""


class Options(AgentOptions, YesOption):
    """The options of ``quorumseal key rotate``."""

    key: str | None
    spare: bool
    classical: bool
    no_passphrase: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--key", metavar="SOURCE", help="use a key file, fingerprint, or ADDRESS#PEM (default: create a key)")
    add("--spare", action="store_true", help="add the key as a spare, and keep your current key")
    add("--no-passphrase", action="store_true", help="store a new key unencrypted")
    add_classical_option(parser)
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    screen = open_screen(as_json=options.json)
    with open_agent(options) as agent:
        state = agent.sync()
        current = agent.listed_key()
        if current.id in state.blocked:
            reason = "Your key is blocked, so it cannot vouch for a new key"
            next_step = "Ask an administrator for a new invitation, and run:"
            raise UserFacingError("key.blocked", reason, next_step, command=agent.home.command("join -"))

        chosen = _choose_key(agent, current, options, screen)
        new = Key.of(read_public_key(chosen.source))
        _check_not_taken(new, agent.settings.name, state)
        agent_file = Path(add_second_key(str(agent.settings.agent_key), agent.home.directory))
        agent_key = fingerprint(Key.of(read_public_key(str(agent_file))))

        screen.say(Severity.WAITING, "Add a spare key?" if options.spare else "Replace your signing key?")
        screen.facts(
            [("Current key", fingerprint(current)), ("New key", fingerprint(new)), ("Agent key", agent_key)]
        )
        pending = find_pending_key_source(agent)
        becomes_next_key = not options.spare or new.id == current.id
        if becomes_next_key and pending is not None and pending != chosen.source:
            warn_of_pending_key(pending, screen)
        confirm(yes=options.yes)
        _enroll(agent, chosen, current, agent_file, is_spare=options.spare)

        reply = reply_of(agent.settings.name, (new, Key.of(read_public_key(str(agent_file)))), state)
        if options.json:
            keys = {"key": fingerprint(new), "agent_key": agent_key}
            print_json({"done": True, **keys, "source": chosen.source, "reply": str(reply)})
        else:
            _draw_enrolled(agent, screen, chosen.source, reply, is_spare=options.spare)
    return ExitCode.DONE


def _check_not_taken(new: Key, name: str, state: LogState) -> None:
    """Fail if the policy lists or revokes the key, unless it is the signer's own and gains a second key."""
    signing_keys = keyring_of(state.policy).signing[name]
    gains_second_key = new.is_hybrid and replace(new, mldsa44=None) in signing_keys
    taken = {key.id for key in state.policy.keys} | {key.id for key in state.policy.revoked_keys}
    if new.id in taken and not gains_second_key:
        reason = "The policy already lists that key, or has revoked it"
        raise UserFacingError("key.taken", reason, "Specify a different key with --key.")


def _choose_key(agent: Agent, current: Key, options: Options, screen: Screen) -> ChosenKey:
    """Return the key that ``--key`` specifies, or else create a key file.

    The file is named after the key that it replaces or, for a spare, the current policy. Running the command
    again then reuses the same file, while a later rotation creates a different file.
    """
    if options.spare:
        kind = "spare"
        digest = agent.state.policy.digest
    else:
        kind = "signing"
        digest = current.id
    short_digest = digest.partition(":")[2][:8]
    file = agent.home.directory / f"{kind}-{short_digest}.key"

    choice = KeyOptions(
        source=resolve_source(options.key, Path.cwd()) if options.key else options.key,
        is_classical=options.classical,
        passphrase_file=agent.settings.passphrase_file,
        no_passphrase=options.no_passphrase,
    )
    return choose_key(choice, file, screen, yes=options.yes)


def _enroll(agent: Agent, chosen: ChosenKey, current: Key, agent_file: Path, *, is_spare: bool) -> None:
    settings = replace(agent.settings, agent_key=agent_file)
    new_key = chosen.made or unlock_key(chosen.source, settings.passphrase_file)
    agent_key = open_unencrypted_key(agent_file)
    enrollment = Enrollment(
        organization=settings.organization,
        name=settings.name,
        key=Key.of(new_key.public),
        agent_key=Key.of(agent_key.public),
        voucher=current,
        is_spare=is_spare,
    )

    # If the current key only gains a second key, the hybrid signature includes the current key's signature.
    gains_second_key = current.id == new_key.public.id
    vouchers = [] if gains_second_key else [agent.open_unrecorded_key()]

    # Save the new keys' locations first, because the enrollment may succeed even if the response is lost.
    if gains_second_key or not is_spare:
        settings = replace(settings, key=agent.find_key_source(), next_key=chosen.source)
    agent.home.write_settings(settings)

    envelope = sign_enrollment(enrollment, [*vouchers, new_key, agent_key])
    agent.transport.enroll(envelope)


def _draw_enrolled(agent: Agent, screen: Screen, source: str, reply: Reply, *, is_spare: bool) -> None:
    state = agent.state
    screen.say(Severity.WAITING, f"The new key is enrolled. It must be approved by {root_text(state.root)}.")
    screen.add("The administrators may call you to compare the fingerprints that their screens show.")
    screen.command("If their agents ask for a line from you, send them this one:", str(reply))
    screen.command(
        "Your agent key stays, so any copy of it can still read the log and confirm vetoes in your name. To"
        " replace it too, join with a new --home directory after an administrator runs:",
        f"quorumseal team reset {agent.settings.name}",
    )

    if is_spare:
        screen.add(f"Store the spare key separately from this computer: {shell_quote(source)}")
    if agent.is_air_gapped:
        screen.add(TRANSFER_HINT)
    screen.command("To add the key to the policy, ask an administrator to run:", "quorumseal policy sign")
