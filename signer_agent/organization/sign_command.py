# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal policy sign``, with which an administrator reviews and signs a proposal."""

import sys
from argparse import ArgumentParser

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.cli.prompts import YesOption, add_yes_option
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.messages.formatting import all_of
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.key_confirmation import (
    check_all_confirmed,
    check_replies_listed,
    find_unconfirmed_keys,
)
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.proposal_checks import changes_only_log, check_change, check_since, check_sponsored
from quorumseal.policy.proposal_review import blocked_signers_of, sponsors_of
from quorumseal.record.severity import Severity
from quorumseal.replay.seals import has_seal
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import Proposal, awaited_signers, unresolved_blocks
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.organization import proposals
from signer_agent.organization.introductions import own_replies
from signer_agent.organization.screens import open_screen
from signer_agent.organization.shipped_changes import digest_of_list
from signer_agent.replica.errors import seal_error
from signer_agent.signing.pending_proposals import open_proposals
from signer_agent.signing.statements import now
from signer_agent.startup import open_agent

ABOUT = """\
Review and sign a proposed change to the policy.

If there is no proposal, this command drafts one from the pending key changes:
it revokes blocked keys, and adds the keys that their owners have enrolled.

If the proposal adds someone's keys, you paste the line that they send you.

With --yes, you must pass that line to --key. You must also specify another
administrator's proposal by name, unless the proposal changes only the log."""


class Options(AgentOptions, YesOption, proposals.KeyChangeOptions):
    """The options of ``quorumseal policy sign``."""

    proposal: str | None
    shipped: list[str]


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("proposal", nargs="?", metavar="PROPOSAL", help='a proposal name from "policy show"')
    about = "your copy of the new or old shipped.txt, if it cannot be downloaded"
    parser.add_argument("--shipped", action="append", default=[], metavar="FILE", help=about)
    proposals.add_key_change_options(parser)
    add_yes_option(parser)
    add_agent_options(parser)


def run(options: Options) -> int:
    copies = {digest_of_list(path): path for path in options.shipped}
    edit_options = PolicyEditOptions(
        since=options.since,
        confirmed=frozenset(options.key),
        is_unattended=options.yes,
        shipped_copies=copies,
    )
    with open_agent(options) as agent:
        return sign_pending_proposal(agent, options.proposal, edit_options, as_json=options.json)


def sign_pending_proposal(
    agent: Agent, named: str | None, options: PolicyEditOptions, *, as_json: bool
) -> int:
    """Sign the ``named`` proposal, or else a pending proposal, or else a draft of the pending key changes.

    Returns:
        The command's exit code.
    """
    context = proposals.read_policy_context(agent)
    pending = agent.transport.get_pending()
    state = context.state
    _check_nothing_lost(agent, pending)
    proposed = open_proposals(pending, agent)

    if named is not None:
        proposal = _find_named(agent, named, proposed)
        _check(proposal, context, options)
        return proposals.show_and_sign(agent, proposal, context, options, as_json=as_json)

    _warn_of_skipped(agent, proposed, context)
    sound = [proposal for proposal in proposed if can_offer(proposal, context, options)]
    if sound:
        proposal = _choose(agent, sound, context)
        if options.is_unattended:
            check_may_sign_unnamed(agent, proposal, context)
        return proposals.show_and_sign(agent, proposal, context, options, as_json=as_json)

    enrollments = proposals.open_enrollments(pending, state)
    config = policy_config_of(state.root, state.policy)
    draft = draft_change(config, options, enrollments, context, at=now())
    if not proposals.changes_in(draft, state):
        for skipped in proposed:  # Raise the error that made a pending proposal unacceptable, if any.
            _check(skipped, context, options)
        _report_nothing(agent, as_json=as_json)
        return ExitCode.DONE

    check_change(draft, context, at=now())
    proposals.check_may_propose(agent, draft)
    if options.is_unattended:
        _check_key_owners_named(agent, draft, options)
    return proposals.show_and_sign(agent, draft, context, options, as_json=as_json)


def _warn_of_skipped(agent: Agent, proposed: list[Proposal], context: PolicyContext) -> None:
    for proposal in proposed:
        if names := blocked_signers_of(proposal, context.state):
            agent.warn(
                f"A proposal was skipped because a blocked key of {all_of(names)} signed it."
                " To sign it anyway, get its name from the administrator who proposed it."
            )


def check_may_sign_unnamed(agent: Agent, proposal: Proposal, context: PolicyContext) -> None:
    """Refuse to sign another administrator's proposal that the user has neither read nor named.

    Otherwise, a thief with one administrator's key could propose anything and wait for someone's ``--yes``.
    """
    sponsors = sponsors_of(proposal, context.state)
    if agent.settings.name in sponsors or changes_only_log(proposal, context, at=now()):
        return

    raise UserFacingError(
        "proposal.name",
        "Nothing was signed, because --yes requires the name of another administrator's proposal",
        "Get the name from the person who proposed the change. To review the proposal without --yes, run:",
        cause="missing",
        command=agent.home.command(f"policy sign {proposals.name_of(proposal)}"),
    )


def _check_key_owners_named(agent: Agent, proposal: Proposal, options: PolicyEditOptions) -> None:
    """Refuse to draft a new key for a signer whom the user has not named, even if the old key vouches for it.

    Otherwise, a thief could rotate a stolen key, and wait for someone's ``--yes`` to propose the new key.
    """
    named = {reply.name for reply in options.confirmed}
    unconfirmed = find_unconfirmed_keys(proposal, agent.state, agent.history, (), own_replies(agent))
    check_all_confirmed([name for name in unconfirmed if name not in named], ())


def _check_nothing_lost(agent: Agent, pending: PendingPolicyChanges) -> None:
    """Explain why a new log that seals another history is not offered, instead of finding nothing to sign."""
    state = agent.state
    error = agent.sync_error
    if error is None or error.code not in ("log.behind", "log.fork", "log.seal"):
        return

    policies = (proposal.policy for proposal in pending.proposals)
    new_logs = [policy for policy in policies if policy.log.origin != state.policy.log.origin]
    if new_logs and not any(has_seal(policy, state.seal) for policy in new_logs):
        raise seal_error(agent.home)


def _check(proposal: Proposal, context: PolicyContext, options: PolicyEditOptions) -> None:
    check_sponsored(proposal, context, at=now())
    check_change(proposal, context, at=now())
    check_replies_listed(proposal, options.confirmed)
    if options.since is not None:
        check_since(proposal, context, options.since)


def can_offer(proposal: Proposal, context: PolicyContext, options: PolicyEditOptions) -> bool:
    """Return whether a proposal may be offered to a signer who did not specify it by name.

    A proposal may come from a thief if a blocked key signed it, or if it ignores a block. Only a new log may
    ignore blocks, because no other policy can be adopted before it.
    """
    try:
        _check(proposal, context, options)
    except QuorumsealError:
        return False

    state = context.state
    if blocked_signers_of(proposal, state):
        return False

    is_new_log = proposal.policy.log.origin != state.policy.log.origin
    return is_new_log or not unresolved_blocks(proposal.policy, state)


def _choose(agent: Agent, sound: list[Proposal], context: PolicyContext) -> Proposal:
    """Return the proposal that is waiting for the user's signature, or else the last one in ``sound``.

    Raises an error if several proposals are waiting for the user.
    """
    name = agent.settings.name
    waiting = [proposal for proposal in sound if name in awaited_signers(proposal, context.state)]
    if not waiting:
        return sound[-1]
    if len(waiting) == 1:
        return waiting[0]

    screen = Screen(sys.stderr)
    text = f"{len(waiting)} proposals are waiting for you, and only one can be adopted."
    screen.say(Severity.WAITING, text)
    proposals.draw_summaries(agent, screen, waiting)

    reason = "Nothing was signed, because several proposals are waiting for you"
    next_step = "To review one of the proposals, run the command that is shown below it."
    raise UserFacingError("proposal.name", reason, next_step, cause="several")


def _find_named(agent: Agent, name: str, proposed: list[Proposal]) -> Proposal:
    for proposal in proposed:
        if proposals.name_of(proposal) == name:
            return proposal

    reason = f"There is no open proposal named {shell_quote(name)}"
    command = agent.home.command("policy show")
    raise UserFacingError(
        "proposal.name", reason, "To list the open proposals, run:", cause="unknown", command=command
    )


def _report_nothing(agent: Agent, *, as_json: bool) -> None:
    if as_json:
        print_json({"done": True, "proposal": None, "adopted": False, "locked_out": False, "awaited": []})
        return

    screen = open_screen(as_json=False)
    screen.say(Severity.FACT, "There is no proposal to sign, and no key is waiting to be added or revoked.")
    screen.command("To propose a change:", agent.home.command("policy edit"))
