# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal key dismiss``, which ends warnings about signatures from another computer."""

from argparse import ArgumentParser

from quorumseal.cli.options import HomeOption, add_home_option
from quorumseal.cli.prompts import YesOption, add_yes_option, is_confirmed
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.screens import open_screen

ABOUT = """\
List what your key has signed on another computer, and end those warnings.

Do this if you signed the statements yourself, for example before you restored
this computer from a backup, or if a stolen key has been replaced. Your agent
still warns you about any other statement."""


class Options(HomeOption, YesOption):
    """The options of ``quorumseal key dismiss``."""

    ids: list[str]


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("ids", nargs="*", metavar="ID", help="dismiss only the warning with this ID")
    add_yes_option(parser)
    add_home_option(parser)


def run(options: Options) -> int:
    screen = open_screen(as_json=options.json)
    # Updating the replica first would let --yes dismiss a statement that has only just arrived.
    with Agent(AgentHome.find(options.home)) as agent:
        signatures = agent.signatures.examine(agent.history)
        if agent.signatures.error:
            raise agent.signatures.error

        if unknown := set(options.ids) - {signature.short_id for signature in signatures}:
            reason = f"No warning has the ID {shell_quote(min(unknown))}"
            command = agent.home.command("key dismiss")
            raise UserFacingError("usage.arguments", reason, "To list the warnings:", command=command)
        if options.ids:
            signatures = [signature for signature in signatures if signature.short_id in options.ids]

        if signatures:
            screen.say(Severity.WAITING, "Dismiss the warnings about these signatures from another computer?")
            for signature in signatures:
                screen.say(Severity.WARNING, signature.description, indent=GAP)
            if not options.yes and not is_confirmed("dismiss them"):
                reason = "Canceled. Nothing was dismissed"
                raise UserFacingError("prompt.declined", reason, "Your agent keeps warning you.")
        for signature in signatures:
            agent.signatures.dismiss(signature)

    if options.json:
        print_json({"done": True, "dismissed": [signature.short_id for signature in signatures]})
    elif signatures:
        screen.say(Severity.PROVED, "Your agent no longer warns about these signatures.")
    else:
        screen.say(Severity.FACT, "There is no warning to dismiss.")
    return ExitCode.DONE
