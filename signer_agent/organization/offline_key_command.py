# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal key offline``, which sets up a key that signs only roots of trust and policies.

The key is not enrolled with the coordinator, because a thief with the owner's laptop could do the same. An
administrator writes its public key into ``policy.toml`` instead, and the others compare its fingerprint.
"""

from argparse import ArgumentParser
from pathlib import Path

from quorumseal.cli.options import CommandOptions, add_home_option
from quorumseal.errors import ExitCode
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import read_public_key
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_file_writer import write_offline_keys
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import print_json
from signer_agent.home.home import AgentHome
from signer_agent.organization.key_selection import KeyOptions, make_key
from signer_agent.organization.screens import open_screen

ABOUT = """\
Set up an offline key, which replaces your everyday key for signing policy
changes. Keep it on a removable drive or an offline computer, so that stolen
laptops cannot change the policy. Every policy change then needs offline keys,
including the change that revokes a stolen key.

If FILE does not exist, this command creates a key in it. Your agent remembers
the location, and uses the key once the administrators have listed it."""


class Options(CommandOptions):
    """The options of ``quorumseal key offline``."""

    file: str
    home: str | None
    no_passphrase: bool


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "file", metavar="FILE", help="the key file, on a drive that you normally keep offline"
    )
    parser.add_argument("--no-passphrase", action="store_true", help="store a new key unencrypted")
    add_home_option(parser)


def run(options: Options) -> int:
    home = AgentHome.find(options.home)
    file = Path(options.file).expanduser().absolute()
    settings = home.read_settings()

    # The agent's passphrase file is deliberately not used, because a thief would get it with the laptop.
    chosen = make_key(KeyOptions(no_passphrase=options.no_passphrase), file)
    key = Key.of(read_public_key(chosen.source))
    offline_keys = sorted({*settings.offline_keys, chosen.source})
    home.write_settings(replace(settings, offline_keys=tuple(offline_keys)))

    line = write_offline_keys(settings.name, [key]).strip()
    if options.json:
        print_json({"done": True, "key": fingerprint(key), "toml": line})
        return ExitCode.DONE

    screen = open_screen(as_json=False)
    verb = "Created" if chosen.made else "Found"
    screen.say(Severity.FACT, f"{verb} your offline key: {fingerprint(key)}")
    screen.command("If the policy does not list it yet, put this line under [root.offline_keys]:", line)
    screen.command("Read the fingerprint to the other administrators, and run:", home.command("policy edit"))
    return ExitCode.DONE
