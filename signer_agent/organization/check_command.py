# SPDX-License-Identifier: Apache-2.0
"""``quorumseal policy check``."""

from argparse import ArgumentParser

from quorumseal.cli.options import AgentOptions
from quorumseal.errors import ExitCode
from quorumseal.frozen import plain
from quorumseal.governance.bootstrap import rehearse_founding
from quorumseal.governance.changes import PolicyEditOptions
from quorumseal.governance.policy_config import PolicyConfig
from quorumseal.governance.policy_warnings import advise
from quorumseal.governance.proposal_checks import check_expiry
from quorumseal.governance.review import review_change
from quorumseal.policy_text.summary import describe
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.edit_command import draft_checked, read_policy_file
from signer_agent.organization.proposals import read_memory
from signer_agent.organization.screens import draw_marked, draw_review, open_screen
from signer_agent.signing.statements import now

ABOUT = """\
Say what a policy.toml would change, and what it lacks. Nothing is signed.

Without a home of its organization, say what it would found."""


class Options(AgentOptions):
    """The options of ``quorumseal policy check``."""

    file: str


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE")
    add_agent_options(parser)


def run(options: Options) -> int:
    home, file = AgentHome.find(options.home), shell_quote(options.file)
    config = read_policy_file(options.file)
    if home.has_joined and home.read_trust() and home.read_settings().organisation == config.organisation:
        with open_agent(options) as agent:
            _check_change(agent, config, file, as_json=options.json)
    else:
        _check_founding(config, file, as_json=options.json)
    return ExitCode.DONE


def _check_change(agent: Agent, config: PolicyConfig, file: str, *, as_json: bool) -> None:
    policy_context = read_memory(agent)
    review = review_change(
        draft_checked(agent, config, PolicyEditOptions(), policy_context), policy_context, at=now()
    )
    if as_json:
        print_json({"done": True, "differences": plain(review.differences), "warnings": review.warnings})
        return
    screen = open_screen(as_json=False)
    screen.say(Severity.FACT, f"{file} could be the next policy of {config.organisation}.")
    draw_review(screen, review)
    screen.command("To propose it:", agent.home.command(f"policy edit {file}"))


def _check_founding(config: PolicyConfig, file: str, *, as_json: bool) -> None:
    root, policy = rehearse_founding(config, at=now())
    check_expiry(policy, now())
    lines, warnings = describe(root, policy, with_keys=False), advise(root, policy, at=now())
    if as_json:
        print_json({"done": True, "description": lines, "warnings": warnings})
        return
    screen = open_screen(as_json=False)
    screen.say(Severity.FACT, f"{file} could found {config.organisation}.")
    screen.facts(lines)
    draw_marked(screen, Severity.WARNING, warnings)
    screen.command("To found it:", f"quorumseal coordinator init {config.organisation} --policy {file}")
