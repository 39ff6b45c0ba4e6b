# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal release-key create --share``, which proposes a policy with a threshold key."""

import re
from argparse import ArgumentParser, ArgumentTypeError
from base64 import urlsafe_b64decode, urlsafe_b64encode

from quorumseal.cli.options import AgentOptions, add_agent_options, read_name
from quorumseal.cli.prompts import YesOption, add_yes_option
from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.statements.policy_settings import PublicShare, ThresholdKey
from quorumseal.threshold.shares import combine_shares
from signer_agent.organization.edit_command import propose
from signer_agent.organization.proposals import check_may_propose
from signer_agent.startup import open_agent


class ThresholdKeyOptions(AgentOptions, YesOption):
    """The options that ``add_threshold_key_options`` adds."""

    share: list[PublicShare]


def add_threshold_key_options(parser: ArgumentParser) -> None:
    about = 'the line that "release-key share" printed (once for each holder)'
    parser.add_argument(
        "--share", action="append", default=[], type=read_share_line, metavar="LINE", help=about
    )
    add_yes_option(parser)
    add_agent_options(parser)


def write_share_line(share: PublicShare) -> str:
    """Return the line with which a holder's operator sends the public part of a share to an administrator."""
    return f"{share.holder}:{urlsafe_b64encode(share.point + share.proof).decode()}"


def read_share_line(line: str) -> PublicShare:
    """Parse the result of ``write_share_line``, without verifying the proof."""
    name, _, encoded = line.strip().partition(":")
    if not re.fullmatch(r"[\w-]{128}", encoded, re.ASCII):
        holder = f"the share of {read_name(name)}" if encoded else "a share"
        raise ArgumentTypeError(f'{holder} is incomplete: paste the whole line from "release-key share"')

    data = urlsafe_b64decode(encoded)
    return PublicShare(holder=read_name(name), point=data[:32], proof=data[32:])


def propose_threshold_key(options: ThresholdKeyOptions, product: str) -> int:
    """Derive the public key from the holders' shares, and propose it as the product's release key."""
    with open_agent(options) as agent:
        state = agent.sync_if_possible()
        check_may_propose(agent)

        shares = tuple(sorted(options.share, key=lambda share: share.holder))
        key = Key.of(combine_shares(state.root.organization, product, shares))

        config = policy_config_of(state.root, state.policy)
        release_key = ReleaseKey(key=key, products=frozenset({product}))
        if release_key not in config.release_keys:
            others = [listed for listed in config.release_keys if product not in listed.products]
            config = replace(config, release_keys=(*others, release_key))

        threshold_key = ThresholdKey(key=key.id, shares=shares)
        edits = PolicyEditOptions(threshold_key=threshold_key, is_unattended=options.yes)
        return propose(agent, config, edits, as_json=options.json)
