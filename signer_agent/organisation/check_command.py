# SPDX-License-Identifier: Apache-2.0
"""``quorumseal policy check``."""

from argparse import ArgumentParser, Namespace

from quorumseal.cli.refusals import Exit
from quorumseal.governance.advice import advise
from quorumseal.governance.changes import Wishes
from quorumseal.governance.checks import check_expiry
from quorumseal.governance.description import describe
from quorumseal.governance.founding import rehearse_founding
from quorumseal.governance.plan import Plan
from quorumseal.governance.review import review_change
from quorumseal.record.marks import Mark
from quorumseal.terminal.foreign_text import as_word
from quorumseal.terminal.screen import print_json
from quorumseal.value import plain
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.home.home import Home
from signer_agent.organisation.edit_command import draft_checked, read_policy_file
from signer_agent.organisation.proposals import read_memory
from signer_agent.organisation.screens import draw_marked, draw_review, open_screen
from signer_agent.signing.statements import now

ABOUT = """\
Say what a policy.toml would change, and what it lacks. Nothing is signed.

Without a home of its organisation, say what it would found."""


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE")
    add_agent_options(parser)


def run(arguments: Namespace) -> int:
    home, file = Home.find(arguments.home), as_word(arguments.file)
    plan = read_policy_file(arguments.file)
    if home.has_joined and home.read_trust() and home.read_settings().organisation == plan.organisation:
        with open_agent(arguments) as agent:
            _check_change(agent, plan, file, as_json=arguments.json)
    else:
        _check_founding(plan, file, as_json=arguments.json)
    return Exit.DONE


def _check_change(agent: Agent, plan: Plan, file: str, *, as_json: bool) -> None:
    memory = read_memory(agent)
    review = review_change(draft_checked(agent, plan, Wishes(), memory), memory, at=now())
    if as_json:
        print_json({"done": True, "differences": plain(review.differences), "warnings": review.warnings})
        return
    screen = open_screen(as_json=False)
    screen.say(Mark.FACT, f"{file} could be the next policy of {plan.organisation}.")
    draw_review(screen, review)
    screen.command("To propose it:", agent.home.command(f"policy edit {file}"))


def _check_founding(plan: Plan, file: str, *, as_json: bool) -> None:
    root, policy = rehearse_founding(plan, at=now())
    check_expiry(policy, now())
    lines, warnings = describe(root, policy, with_keys=False), advise(root, policy, at=now())
    if as_json:
        print_json({"done": True, "description": lines, "warnings": warnings})
        return
    screen = open_screen(as_json=False)
    screen.say(Mark.FACT, f"{file} could found {plan.organisation}.")
    screen.facts(lines)
    draw_marked(screen, Mark.WARNING, warnings)
    screen.command("To found it:", f"quorumseal coordinator init {plan.organisation} --policy {file}")
