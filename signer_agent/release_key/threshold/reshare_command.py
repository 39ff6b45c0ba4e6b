# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal release-key reshare``, which moves a threshold key to a new set of holders.

A reshare needs the explicit agreement of existing key share holders. Without the holders' agreement, the
policy administrators could appoint holders whom they control, and so obtain the key permanently.
"""

import sys
from collections.abc import Set
from typing import Final

from quorumseal.cli.options import home_option
from quorumseal.cli.prompts import is_confirmed
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy
from quorumseal.messages.formatting import all_of, holders_text
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_share_holders import find_old_shares
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.record.severity import Severity
from quorumseal.release_key.dkg import Participant
from quorumseal.release_key.resharing import is_in_use, list_holders, matches_policy
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.statements.notes import require_readable
from quorumseal.statements.policy_settings import KeyShareHolders, agent_keys_of
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from signer_agent.context import AgentContext, open_agent_context
from signer_agent.organization.edit_command import propose_policy
from signer_agent.release_key.threshold.creation import (
    HolderOptions,
    add_holder_options,
    check_holder_options,
)
from signer_agent.release_key.threshold.holder import StoredShares

ABOUT: Final = """\
Agree to reshare the threshold release key to the holders that the policy now
lists. The public key does not change. The number of holders who must agree is
the same as the number who are required to sign.

With --holders or --threshold, a policy administrator proposes new holders or a
new threshold instead."""

add_arguments: Final = add_holder_options


class Options(HolderOptions):
    """The options of ``quorumseal release-key reshare``."""


def run(options: Options) -> int:
    with open_agent_context(options) as context:
        state, history = context.synced_log()
        holders = require_readable(state.settings).holders
        policies = [policy.policy for policy in all_policies(history)]
        if holders is None:
            reason = "The policy has no threshold release key, so there is nothing to reshare"
            command = "quorumseal release-key create --help"
            raise UserFacingError(
                "shares.unusable",
                reason,
                "To learn how to create one, run:",
                cause="missing",
                command=command,
            )
        if options.holders or options.threshold is not None or options.one_administrator:
            edit_options = PolicyEditOptions(
                holders=_changed(holders, options, state.policy), is_unattended=options.yes
            )
            return propose_policy(options, policy_config_of(state.root, state.policy), edit_options)
        screen = Screen(sys.stderr if options.json else sys.stdout)
        needed = _agree(context, holders, policies, screen, yes=options.yes)
    if options.json:
        print_json({"done": True, "handed_on": needed is None})
    elif needed is None:
        screen.say(Severity.FACT, "The release key already has the holders that the policy lists.")
    else:
        screen.say(
            Severity.WAITING, f"You agreed. The key will be reshared when {needed} holders have agreed."
        )
        option = home_option(["--home", options.home]) if options.home else ""
        screen.command("You and all new holders must keep an agent running:", f"quorumseal agent run{option}")
    return ExitCode.DONE


def _changed(holders: KeyShareHolders, options: Options, policy: Policy) -> KeyShareHolders:
    names = options.holders or holders.names
    needed = holders.needed if options.threshold is None else options.threshold
    one_administrator = options.one_administrator or holders.one_administrator & names
    check_holder_options(names, needed, one_administrator, policy)
    return replace(holders, names=names, needed=needed, one_administrator=one_administrator)


def _agree(
    context: AgentContext, holders: KeyShareHolders, policies: list[Policy], screen: Screen, *, yes: bool
) -> int | None:
    """Ask the user to agree to the reshare, and record the agreement.

    Returns:
        The number of holders who must agree, or None if the key has already been reshared.
    """
    storage, policy = StoredShares(context.directory), policies[-1]
    record = storage.find_key()
    if record is None or not is_in_use(record, policy):
        reason = "This computer has no share of the release key"
        raise UserFacingError(
            "shares.unusable",
            reason,
            'Run "quorumseal agent run" to receive your share, if any.',
            cause="missing",
        )
    if matches_policy(record.plan, policy):
        return None
    departed, old_threshold = find_old_shares(policies, holders.key)
    if len(departed) >= old_threshold:
        reason = f"Former holders ({all_of(departed)}) have enough old shares of this key to sign together"
        command = "quorumseal release-key create --help"
        raise UserFacingError(
            "shares.unusable",
            reason,
            "Create a new key. For help, run:",
            cause="former_holders",
            command=command,
        )
    if not storage.has_agreed(policy, record):
        before, after = {*record.plan.holders}, {*list_holders(policy, holders.names)}
        screen.say(Severity.WAITING, f"Reshare the release key? Afterward, {holders_text(holders)}.")
        screen.say(Severity.FACT, f"Departing holders: {_agents_text(before - after, policies)}", indent=GAP)
        screen.say(Severity.FACT, f"New holders: {_agents_text(after - before, policies)}", indent=GAP)
        if after - before:
            text = (
                "Quorumseal cannot confirm who owns these agents. Call the holders to compare fingerprints."
            )
            screen.say(Severity.UNKNOWN, text, indent=GAP)
        if departed:
            text = (
                f"Old shares remain with {all_of(departed)}. Any {old_threshold} old shares can still sign."
            )
            screen.say(Severity.WARNING, text, indent=GAP)
        if not yes and not is_confirmed("agree to the reshare"):
            reason = "Canceled. Your agreement was not recorded"
            raise UserFacingError("prompt.declined", reason, "To agree, run the command again.")
        storage.agree(policy, record)
    return record.plan.needed


def _agents_text(holders: Set[Participant], policies: list[Policy]) -> str:
    """List holders with their agent fingerprints, so that the user can detect an attacker's agent."""
    listed = {agent.key.id: agent.key for policy in policies for agent in agent_keys_of(policy)}
    labels = {f"{holder.name} (agent {fingerprint(listed[holder.agent_key.id])})" for holder in holders}
    return all_of(labels) or "none"
