# SPDX-License-Identifier: Apache-2.0
"""``quorumseal key rotate``."""

from argparse import ArgumentParser
from pathlib import Path

from quorumseal.cli.options import AgentOptions
from quorumseal.cli.prompts import YesOption, add_yes_option, confirm
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.kernel.signers import Key
from quorumseal.keys.sources import read_public_key, resolve_source, unlock_key
from quorumseal.policy_text.formatting import root_text
from quorumseal.record.severity import Severity
from quorumseal.rules.proposals import Enrollment
from quorumseal.rules.state import LogState
from quorumseal.terminal.screen import print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.organization.key_selection import ChosenKey, KeyOptions, find_key, make_key, sign_enrollment
from signer_agent.organization.screens import CARRY, open_screen

ABOUT = """\
Change to a new key, or add a spare one. Your present key vouches for it, and
works until the root has listed the new one. For a stolen key: key block."""


class Options(AgentOptions, YesOption):
    """The options of ``quorumseal key rotate``."""

    key: str | None
    spare: bool
    no_passphrase: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("--key", metavar="SOURCE", help="a file, fingerprint or ADDRESS#PEM (default: new)")
    parser.add_argument("--spare", action="store_true", help="keep the present key, too")
    parser.add_argument("--no-passphrase", action="store_true", help="keep a new key without a passphrase")
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    screen = open_screen(as_json=options.json)
    with open_agent(options) as agent:
        state, present = agent.sync(), agent.listed_key()
        if present.id in state.blocked:
            reason = "Your key is blocked, so it vouches for no other"
            raise UserFacingError("key.blocked", reason, "Join again in a new home, by a new invitation.")
        chosen = (
            ChosenKey(resolve_source(options.key, Path.cwd()))
            if options.key
            else _make_key(agent, present, is_spare=options.spare, no_passphrase=options.no_passphrase)
        )
        source, new = chosen.source, Key.of(read_public_key(chosen.source))
        if new.id in {key.id for key in state.policy.keys} | {key.id for key in state.policy.revoked_keys}:
            raise UserFacingError(
                "key.taken",
                "The policy lists that key already, or has revoked it",
                "Name another with --key.",
            )
        screen.say(Severity.WAITING, "Add a spare key?" if options.spare else "Change to a new key?")
        screen.facts([("present", fingerprint(present)), ("new", fingerprint(new))])
        confirm(yes=options.yes)
        _enroll(agent, chosen, present, is_spare=options.spare)
        if options.json:
            print_json({"done": True, "key": fingerprint(new), "source": source})
        else:
            _draw_enrolled(agent, state, source, is_spare=options.spare)
    return ExitCode.DONE


def _make_key(agent: Agent, present: Key, *, is_spare: bool, no_passphrase: bool) -> ChosenKey:
    """Name it after what it follows, so that a second run finds it, and a later rotation does not."""
    follows = (agent.state.policy.digest if is_spare else present.id).partition(":")[2][:8]
    choice = KeyOptions(
        source=None, is_new=True, passphrase_file=agent.settings.passphrase_file, no_passphrase=no_passphrase
    )
    return make_key(choice, agent.home.directory / f"{'spare' if is_spare else 'signing'}-{follows}.key")


def _enroll(agent: Agent, chosen: ChosenKey, present: Key, *, is_spare: bool) -> None:
    settings, source = agent.settings, chosen.source
    keys = [
        agent.open_signing_key(),
        chosen.made or unlock_key(source, settings.passphrase_file),
        agent.agent_key,
    ]
    enrollment = Enrollment(
        organisation=settings.organisation,
        name=settings.name,
        key=Key.of(keys[1].public),
        agent_key=Key.of(keys[2].public),
        voucher=present,
        is_spare=is_spare,
    )
    if not is_spare:  # first: the coordinator may take it though its answer is lost
        has_taken_over = settings.next_key is not None and find_key(settings.next_key) == present
        agent.home.write_settings(
            replace(settings, key=settings.next_key if has_taken_over else settings.key, next_key=source)
        )
    agent.link.enroll(sign_enrollment(enrollment, keys))


def _draw_enrolled(agent: Agent, state: LogState, source: str, *, is_spare: bool) -> None:
    screen = open_screen(as_json=False)
    screen.say(Severity.WAITING, f"The new key counts once {root_text(state.root)} have signed.")
    if is_spare:
        screen.add(f"Keep it away from this machine: {shell_quote(source)}")
    if agent.is_air_gapped:
        screen.add(CARRY)
    screen.command("They run:", "quorumseal policy sign")
