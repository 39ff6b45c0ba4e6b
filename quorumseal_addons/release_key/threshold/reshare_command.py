# SPDX-License-Identifier: Apache-2.0
"""``quorumseal release-key reshare``.

It takes a yes by hand.  Otherwise two members of the root could name new holders, and have the key for good.
"""

import sys
from collections.abc import Set
from typing import Final

from quorumseal.addon_api.host import AgentHost, open_host
from quorumseal.addon_api.proposals import propose
from quorumseal.cli.options import home_option
from quorumseal.cli.prompts import confirm
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import replace
from quorumseal.governance.changes import PolicyEditOptions
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.governance.key_share_holders import find_old_shares, holders_text
from quorumseal.governance.policy_config import plan_of
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key
from quorumseal.policy_text.formatting import all_of
from quorumseal.record.severity import Severity
from quorumseal.rules.notes import require_readable
from quorumseal.rules.policies import all_policies
from quorumseal.rules.policy_settings import KeyShareHolders
from quorumseal.terminal.layout import GAP
from quorumseal.terminal.screen import Screen, print_json
from quorumseal_addons.release_key.threshold.creation import HolderOptions, add_holder_options, check_wish
from quorumseal_addons.release_key.threshold.dkg import Participant
from quorumseal_addons.release_key.threshold.resharing import is_handed_on, is_in_use, list_holders
from quorumseal_addons.release_key.threshold.share_storage import StoredShares

ABOUT: Final = """\
Agree to pass your share of the release key on to the holders that the policy
now names. The public key stays. It takes as many holders as make a signature.

With --holders or --threshold, a member of the root proposes other holders."""

add_arguments: Final = add_holder_options


class Options(HolderOptions):
    """The options of ``quorumseal release-key reshare``."""


def run(options: Options) -> int:
    with open_host(options) as host:
        with host.log() as (state, history):
            holders, policies = (
                require_readable(state.settings).holders,
                [policy.policy for policy in all_policies(history)],
            )
        if holders is None:
            reason = "The policy has no release key in shares, so there is nothing to hand on"
            command = "quorumseal release-key create --help"
            raise UserFacingError("shares.none", reason, "See how to make one:", command=command)
        if options.holders or options.threshold is not None or options.one_administrator:
            edit_options = PolicyEditOptions(
                holders=_changed(holders, options, state.policy), is_unattended=options.yes
            )
            propose(options, plan_of(state.root, state.policy), edit_options, yes=options.yes)
            return ExitCode.DONE
        screen = Screen(sys.stderr if options.json else sys.stdout)
        needed = _agree(host, holders, policies, screen, yes=options.yes)
    if options.json:
        print_json({"done": True, "handed_on": needed is None})
    elif needed is None:
        screen.say(Severity.FACT, "The holders of the release key are those of the policy already.")
    else:
        screen.say(Severity.WAITING, f"You agreed. The key changes hands once {needed} of its holders have.")
        option = home_option(["--home", options.home]) if options.home else ""
        screen.command("Your agent and all of theirs must run:", f"quorumseal agent run{option}")
    return ExitCode.DONE


def _changed(holders: KeyShareHolders, options: Options, policy: Policy) -> KeyShareHolders:
    names = options.holders or holders.names
    needed = holders.needed if options.threshold is None else options.threshold
    one_administrator = options.one_administrator or holders.one_administrator & names
    check_wish(names, needed, one_administrator, policy)
    return replace(holders, names=names, needed=needed, one_administrator=one_administrator)


def _agree(
    host: AgentHost, holders: KeyShareHolders, policies: list[Policy], screen: Screen, *, yes: bool
) -> int | None:
    """Return how many holders must agree; None if the key has changed hands."""
    kept, policy = StoredShares(host.directory), policies[-1]
    made = kept.find_key()
    if made is None or not is_in_use(made, policy):
        reason = "This machine has no share of the release key"
        raise UserFacingError("shares.none", reason, "A holder gets theirs while quorumseal agent run runs.")
    if is_handed_on(made.plan, policy):
        return None
    departed, least = find_old_shares(policies, holders.key)
    if len(departed) >= least:
        reason = f"{all_of(departed)} left with shares of this key, and could sign together"
        command = "quorumseal release-key create --help"
        raise UserFacingError("shares.spent", reason, "Make a new key:", command=command)
    if not kept.has_agreed(policy, made):
        before, after = {*made.plan.holders}, {*list_holders(policy, holders.names)}
        screen.say(Severity.WAITING, f"Hand the release key on? Then {holders_text(holders)}.")
        screen.say(Severity.FACT, f"Leaving: {_agents_text(before - after)}", indent=GAP)
        screen.say(Severity.FACT, f"Joining: {_agents_text(after - before)}", indent=GAP)
        if after - before:
            screen.say(Severity.UNKNOWN, "Whether these agents are really theirs: ask in a call", indent=GAP)
        if departed:
            text = f"Old shares stay with {all_of(departed)}; any {least} with old shares can sign together"
            screen.say(Severity.WARNING, text, indent=GAP)
        confirm(yes=yes)
        kept.agree(policy, made)
    return made.plan.needed


def _agents_text(holders: Set[Participant]) -> str:
    """An attacker may have a colleague's new agent."""
    return (
        all_of(
            {
                f"{participant.name} (agent {fingerprint(Key.of(participant.agent_key))})"
                for participant in holders
            }
        )
        or "nobody"
    )
