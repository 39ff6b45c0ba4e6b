# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal key rotate``, which enrolls a replacement or spare signing key.

The current key signs the enrollment, so the administrators can verify that the new key comes from its owner.
"""

from argparse import ArgumentParser
from pathlib import Path

from quorumseal.cli.options import AgentOptions
from quorumseal.cli.prompts import YesOption, add_yes_option, confirm
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import read_public_key, resolve_source, unlock_key
from quorumseal.policy_text.formatting import root_text
from quorumseal.record.severity import Severity
from quorumseal.rules.log_state import LogState
from quorumseal.rules.proposals import Enrollment
from quorumseal.terminal.screen import print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.organization.key_selection import ChosenKey, KeyOptions, find_key, make_key, sign_enrollment
from signer_agent.organization.screens import TRANSFER_HINT, open_screen

ABOUT = """\
Replace your signing key, or add a spare key.

Your current key vouches for the new key, and remains valid until the policy
administrators have added the new key to the policy. If your key was stolen,
use "quorumseal key block" instead."""


class Options(AgentOptions, YesOption):
    """The options of ``quorumseal key rotate``."""

    key: str | None
    spare: bool
    no_passphrase: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--key", metavar="SOURCE", help="use a key file, fingerprint, or ADDRESS#PEM (default: create a key)")
    add("--spare", action="store_true", help="add the key as a spare, and keep your current key")
    add("--no-passphrase", action="store_true", help="store a new key unencrypted")
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    screen = open_screen(as_json=options.json)
    with open_agent(options) as agent:
        state, current = agent.sync(), agent.listed_key()
        if current.id in state.blocked:
            reason = "Your key is blocked, so it cannot vouch for a new key"
            raise UserFacingError("key.blocked", reason, "Get a new invitation, and join with a new --home.")
        chosen = (
            ChosenKey(resolve_source(options.key, Path.cwd()))
            if options.key
            else _make_key(agent, current, is_spare=options.spare, no_passphrase=options.no_passphrase)
        )
        source, new = chosen.source, Key.of(read_public_key(chosen.source))
        if new.id in {key.id for key in state.policy.keys} | {key.id for key in state.policy.revoked_keys}:
            reason = "The policy already lists that key, or has revoked it"
            raise UserFacingError("key.taken", reason, "Specify a different key with --key.")
        screen.say(Severity.WAITING, "Add a spare key?" if options.spare else "Replace your signing key?")
        screen.facts([("Current key", fingerprint(current)), ("New key", fingerprint(new))])
        confirm(yes=options.yes)
        _enroll(agent, chosen, current, is_spare=options.spare)
        if options.json:
            print_json({"done": True, "key": fingerprint(new), "source": source})
        else:
            _draw_enrolled(agent, state, source, is_spare=options.spare)
    return ExitCode.DONE


def _make_key(agent: Agent, current: Key, *, is_spare: bool, no_passphrase: bool) -> ChosenKey:
    """Create the new key file, named after the key that it replaces or, for a spare, the current policy.

    Running the command again then reuses the same file, while a later rotation creates a different file.
    """
    follows = (agent.state.policy.digest if is_spare else current.id).partition(":")[2][:8]
    choice = KeyOptions(
        source=None, is_new=True, passphrase_file=agent.settings.passphrase_file, no_passphrase=no_passphrase
    )
    return make_key(choice, agent.home.directory / f"{'spare' if is_spare else 'signing'}-{follows}.key")


def _enroll(agent: Agent, chosen: ChosenKey, current: Key, *, is_spare: bool) -> None:
    settings, source = agent.settings, chosen.source
    current_key = agent.open_signing_key()
    keys = [current_key, chosen.made or unlock_key(source, settings.passphrase_file), agent.agent_key]
    enrollment = Enrollment(
        organisation=settings.organisation,
        name=settings.name,
        key=Key.of(keys[1].public),
        agent_key=Key.of(keys[2].public),
        voucher=current,
        is_spare=is_spare,
    )
    # Save the new key's location first, because the enrollment may succeed even if the response is lost.
    if not is_spare:
        has_taken_over = settings.next_key is not None and find_key(settings.next_key) == current
        agent.home.write_settings(
            replace(settings, key=settings.next_key if has_taken_over else settings.key, next_key=source)
        )
    agent.transport.enroll(sign_enrollment(enrollment, keys))


def _draw_enrolled(agent: Agent, state: LogState, source: str, *, is_spare: bool) -> None:
    screen = open_screen(as_json=False)
    screen.say(Severity.WAITING, f"The new key is enrolled. It must be approved by {root_text(state.root)}.")
    if is_spare:
        screen.add(f"Store the spare key separately from this computer: {shell_quote(source)}")
    if agent.is_air_gapped:
        screen.add(TRANSFER_HINT)
    screen.command("To add the key to the policy, ask an administrator to run:", "quorumseal policy sign")
