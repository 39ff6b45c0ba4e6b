# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal policy check``, which previews a ``policy.toml`` file without signing anything."""

from argparse import ArgumentParser

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.errors import ExitCode
from quorumseal.messages.policy_changes import changes_to_json
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.bootstrap import preview_first_policy
from quorumseal.policy.key_confirmation import find_unconfirmed_keys, hide_keys
from quorumseal.policy.policy_config import PolicyConfig, policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.policy.policy_warnings import find_warnings
from quorumseal.policy.proposal_checks import check_expiry
from quorumseal.policy.proposal_review import review_change
from quorumseal.record.severity import Severity
from quorumseal.terminal.screen import print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.organization.edit_command import draft_checked, read_policy_file
from signer_agent.organization.proposals import open_enrollments, read_policy_context
from signer_agent.organization.screens import draw_marked, draw_review, open_screen
from signer_agent.signing.statements import now
from signer_agent.startup import open_agent

ABOUT = """\
Check a policy.toml file, and show its changes and warnings. Nothing is signed.

If you have not joined the file's organization, this command shows the policy
that a new organization would start with."""


class Options(AgentOptions):
    """The options of ``quorumseal policy check``."""

    file: str


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", help="the policy.toml file to check")
    add_agent_options(parser)


def _is_member(options: Options, organization: str) -> bool:
    # A CI job has no agent, and often runs as root in a home directory that belongs to another user.
    if options.home is None and not AgentHome(AgentHome.usual_directory()).has_joined:
        return False
    home = AgentHome.find(options.home)
    return home.has_joined and bool(home.read_trust()) and home.read_settings().organization == organization


def run(options: Options) -> int:
    config, file = read_policy_file(options.file), shell_quote(options.file)
    if _is_member(options, config.organization):
        with open_agent(options) as agent:
            _check_change(agent, options.file, as_json=options.json)
    else:
        _check_first_policy(config, file, as_json=options.json)
    return ExitCode.DONE


def _check_change(agent: Agent, path: str, *, as_json: bool) -> None:
    context, file = read_policy_context(agent), shell_quote(path)
    config = read_policy_file(path, policy_config_of(context.state.root, context.state.policy))
    proposal = draft_checked(agent, config, PolicyEditOptions(), context)
    enrollments = open_enrollments(agent.transport.get_pending(), context.state)
    unconfirmed = find_unconfirmed_keys(proposal, context.state, context.history, enrollments, ())
    review = hide_keys(review_change(proposal, context, at=now()), unconfirmed)
    if as_json:
        differences, warnings = changes_to_json(review.differences), notice_texts(review.warnings)
        print_json({"done": True, "differences": differences, "warnings": warnings})
        return
    screen = open_screen(as_json=False)
    screen.say(Severity.FACT, f"{file} can be proposed as the next policy of {config.organization}.")
    draw_review(screen, review, if_unchanged="There are no changes.")
    if review.differences:  # "policy edit" refuses a file that changes nothing.
        screen.command("To propose it:", agent.home.command(f"policy edit {file}"))


def _check_first_policy(config: PolicyConfig, file: str, *, as_json: bool) -> None:
    root, policy = preview_first_policy(config, at=now())
    check_expiry(policy, now())
    lines = describe_policy(root, policy, with_keys=False)
    warnings = notice_texts(find_warnings(root, policy, at=now()))
    if as_json:
        print_json({"done": True, "description": lines, "warnings": warnings})
        return
    screen = open_screen(as_json=False)
    screen.say(Severity.FACT, f"{file} can be used to create the organization {config.organization}.")
    screen.facts(lines)
    draw_marked(screen, Severity.WARNING, warnings)
    screen.command("To create it:", f"quorumseal coordinator init {config.organization} --policy {file}")
