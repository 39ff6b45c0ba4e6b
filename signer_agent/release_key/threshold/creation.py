# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal release-key create --holders``, which creates and proposes a threshold key."""

import sys
import time
from argparse import ArgumentParser
from typing import Final

from quorumseal.cli.options import AgentOptions, add_agent_options, read_name
from quorumseal.cli.prompts import YesOption, add_yes_option
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy, ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.messages.formatting import all_of
from quorumseal.policy.key_share_holders import agents_of, check_share_threshold
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions
from quorumseal.record.severity import Severity
from quorumseal.release_key.dkg import ThresholdKey, read_threshold_key
from quorumseal.release_key.threshold_protocol import (
    KEY_GENERATION_RPC,
    HolderFailure,
    HoldersMissingError,
    KeyGenerationRequest,
    write_message,
)
from quorumseal.statements.notes import require_readable
from quorumseal.statements.policy_settings import (
    MAX_HOLDERS,
    MIN_KEY_THRESHOLD,
    DkgAttestation,
    KeyShareHolders,
)
from quorumseal.terminal.screen import Screen
from signer_agent.context import AgentContext, open_agent_context
from signer_agent.organization.edit_command import propose_policy

MAX_WAIT_SECONDS: Final = 150.0
"""How long to wait for the holders, which leaves time to ask a colleague to start their agent."""
_CALL_SECONDS: Final = 30.0


class HolderOptions(AgentOptions, YesOption):
    """The options that ``add_holder_options`` adds."""

    holders: frozenset[str] | None
    threshold: int | None
    one_administrator: frozenset[str] | None


def add_holder_options(parser: ArgumentParser) -> None:
    """Add the options that ``release-key create`` and ``release-key reshare`` use to specify the holders."""
    add = parser.add_argument
    add("--holders", type=_read_names, metavar="NAME,…", help="the signers whose agents each get a key share")
    add("--threshold", type=int, metavar="N", help="the number of holders that are required to sign")
    add(
        "--one-administrator",
        type=_read_names,
        metavar="NAME,…",
        help="the holders whose computers are administered by the same person",
    )
    add_yes_option(parser)
    add_agent_options(parser)


def create_threshold_key(options: HolderOptions, product: str) -> int:
    """Have the holders' agents generate a threshold key, and propose a policy that lists the key.

    The coordinator's response is not trusted. ``propose`` runs the policy administrators' checks, which
    verify that the holders really generated the key.
    """
    names, products = options.holders or frozenset(), frozenset({product})
    needed, one_administrator = options.threshold or 0, options.one_administrator or frozenset()
    with open_agent_context(options) as context:
        state, _ = context.synced_log()
        config = policy_config_of(state.root, state.policy)
        former = require_readable(state.settings).holders
        check_holder_options(names, needed, one_administrator, state.policy)
        if context.name not in config.root:
            reason = "Only a policy administrator can propose a release key"
            raise UserFacingError("proposal.not_allowed", reason, f"Ask {all_of(config.root, 'or')}.")
        if former and (left := _products_of(former.key, state.policy) - products):
            reason = f"There can be only one threshold key, and the current key signs {all_of(left)}"
            raise UserFacingError("usage.arguments", reason, f"Use a key on a signing host for {product}.")
        record = _request_key(context, KeyGenerationRequest(names=names, needed=needed))
        key = Key.of(record.public_key)
        others = (replace(key, products=key.products - products) for key in config.release_keys)
        listed = (*(key for key in others if key.products), ReleaseKey(key=key, products=products))
        holders = KeyShareHolders(
            key=key.id,
            names=names,
            needed=needed,
            one_administrator=one_administrator,
            making=DkgAttestation(dealings=record.digest, confirmations=record.confirmations),
        )
        edit_options = PolicyEditOptions(holders=holders, is_unattended=options.yes)
        return propose_policy(options, replace(config, release_keys=listed), edit_options)


def check_holder_options(
    names: frozenset[str], needed: int, one_administrator: frozenset[str], policy: Policy
) -> None:
    """Check that the requested holders and threshold are valid under ``policy``."""
    if not MIN_KEY_THRESHOLD <= needed <= len(names) <= MAX_HOLDERS:
        reason = f"A threshold key needs 2 to {MAX_HOLDERS} holders, and a threshold from 2 to their number"
        raise UserFacingError("usage.arguments", reason, "For example: --holders alice,bob,cy --threshold 2")
    if without := names - {key.name for key in agents_of(names, policy)}:
        reason = f"The policy lists no agent that could hold a key share for {all_of(without)}"
        raise UserFacingError("usage.arguments", reason, "Specify different signers with --holders.")
    if others := one_administrator - names:
        reason = f"--one-administrator lists {all_of(others)}, but --holders does not"
        raise UserFacingError("usage.arguments", reason, "List only key share holders in that option.")
    check_share_threshold(names, needed, policy)


def _products_of(key: str, policy: Policy) -> frozenset[str]:
    listings = (release_key for release_key in policy.release_keys if release_key.key.id == key)
    return frozenset(name for release_key in listings for name in release_key.products)


def _request_key(context: AgentContext, request: KeyGenerationRequest) -> ThresholdKey:
    """Ask the coordinator to run the DKG. Retry while holders are offline, but stop on any other failure."""
    last_reason, until = "", time.monotonic() + MAX_WAIT_SECONDS
    while True:
        faults = {}
        try:
            if response := context.call(
                KEY_GENERATION_RPC, write_message(request), wait_seconds=_CALL_SECONDS
            ):
                return read_threshold_key(response)
        except QuorumsealError as error:
            if error.code != "service.holders":
                raise
            named = ((fault, error.facts.get(fault)) for fault in HolderFailure)
            faults = {name: fault for fault, names in named if isinstance(names, tuple) for name in names}
        failure = HoldersMissingError({name: faults[name] for name in request.names & faults.keys()})
        if time.monotonic() >= until or {*faults.values()} - {HolderFailure.AWAY, HolderFailure.SILENT}:
            raise failure
        if faults and failure.reason != last_reason:
            Screen(sys.stderr).say(Severity.WAITING, f"{failure.reason}. Waiting for their agents to run.")
            last_reason = failure.reason
        time.sleep(1)


def _read_names(text: str) -> frozenset[str]:
    return frozenset(read_name(name.strip()) for name in text.split(","))
