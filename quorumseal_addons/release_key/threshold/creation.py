# SPDX-License-Identifier: Apache-2.0
"""``quorumseal release-key create --holders``: the holders' agents make a key, and it is proposed."""

import sys
import time
from argparse import ArgumentParser
from typing import Final

from quorumseal.addon_api.host import AgentHost, add_host_options, open_host
from quorumseal.addon_api.proposals import propose
from quorumseal.cli.options import AgentOptions, read_name
from quorumseal.cli.prompts import YesOption, add_yes_option
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.governance.changes import PolicyEditOptions
from quorumseal.governance.key_share_holders import agents_of, check_needed
from quorumseal.governance.policy_config import plan_of
from quorumseal.kernel.policy import Policy, ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.policy_text.formatting import all_of
from quorumseal.record.severity import Severity
from quorumseal.rules.notes import require_readable
from quorumseal.rules.policy_settings import MAX_HOLDERS, MIN_NEEDED_HOLDERS, DkgAttestation, KeyShareHolders
from quorumseal.terminal.screen import Screen
from quorumseal_addons.release_key.threshold.dkg import ThresholdKey, read_shared_key
from quorumseal_addons.release_key.threshold.long_polling import HolderFailure, HoldersMissingError
from quorumseal_addons.release_key.threshold.protocol import ORDERING, KeyGenerationRequest, write_message

MAX_WAIT_SECONDS: Final = 150.0
"""Long enough for a colleague who is called to start their agent."""
_CALL_SECONDS: Final = 30.0


class HolderOptions(AgentOptions, YesOption):
    """The options that ``add_holder_options`` adds."""

    holders: frozenset[str] | None
    threshold: int | None
    one_administrator: frozenset[str] | None


def add_holder_options(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--holders", type=_read_names, metavar="NAME,…", help="those whose agents get a share each")
    add("--threshold", type=int, metavar="N", help="how many of the holders make a signature")
    add(
        "--one-administrator",
        type=_read_names,
        metavar="NAME,…",
        help="the holders whose machines one person runs",
    )
    add_yes_option(parser)
    add_host_options(parser)


def create_in_shares(options: HolderOptions, products: frozenset[str]) -> None:
    """The root's checks, which ``propose`` runs, find out whether the holders really made the key."""
    names = options.holders or frozenset()
    needed, one_administrator = options.threshold or 0, options.one_administrator or frozenset()
    with open_host(options) as host:
        with host.log() as (state, _):
            config, former = plan_of(state.root, state.policy), require_readable(state.settings).holders
        check_wish(names, needed, one_administrator, state.policy)
        if host.name not in config.root:
            reason = "Only a member of the root proposes a release key"
            raise UserFacingError("proposal.not_yours", reason, f"Ask {all_of(config.root, 'or')}.")
        if former and (left := _products_of(former.key, state.policy) - products):
            reason = f"Only one key can be in shares, and the present one also signs {all_of(left)}"
            raise UserFacingError("usage.arguments", reason, "Name these with --product, too.")
        made = _order(host, KeyGenerationRequest(names=names, needed=needed))
        key = Key.of(made.public_key)
        others = (replace(key, products=key.products - products) for key in config.release_keys)
        listed = (*(key for key in others if key.products), ReleaseKey(key=key, products=products))
        holders = KeyShareHolders(
            key=key.id,
            names=names,
            needed=needed,
            one_administrator=one_administrator,
            making=DkgAttestation(dealings=made.digest, confirmations=made.confirmations),
        )
        edit_options = PolicyEditOptions(holders=holders, is_unattended=options.yes)
        propose(options, replace(config, release_keys=listed), edit_options, yes=options.yes)


def check_wish(names: frozenset[str], needed: int, one_administrator: frozenset[str], policy: Policy) -> None:
    if not MIN_NEEDED_HOLDERS <= needed <= len(names) <= MAX_HOLDERS:
        reason = f"A key in shares has up to {MAX_HOLDERS} holders, of whom two or more sign"
        raise UserFacingError(
            "usage.arguments", reason, "Write it like --holders alice,bob,carol --threshold 2"
        )
    if without := names - {key.name for key in agents_of(names, policy)}:
        reason = f"The policy lists no agent of {all_of(without)} that could keep a share"
        raise UserFacingError("usage.arguments", reason, "Name other --holders.")
    if others := one_administrator - names:
        reason = f"--one-administrator names {all_of(others)}, and --holders does not"
        raise UserFacingError("usage.arguments", reason, "Name only holders there.")
    check_needed(names, needed, policy)


def _products_of(key: str, policy: Policy) -> frozenset[str]:
    return frozenset(
        name
        for release_key in policy.release_keys
        if release_key.key.id == key
        for name in release_key.products
    )


def _order(host: AgentHost, order: KeyGenerationRequest) -> ThresholdKey:
    """Wait for holders who are away, and for no others."""
    said, until = "", time.monotonic() + MAX_WAIT_SECONDS
    while True:
        faults = {}
        try:
            if answer := host.call(ORDERING, write_message(order), wait_seconds=_CALL_SECONDS):
                return read_shared_key(answer)
        except QuorumsealError as error:
            if error.code != "add_on.holders":
                raise
            named = ((fault, error.facts.get(fault)) for fault in HolderFailure)
            faults = {name: fault for fault, names in named if isinstance(names, tuple) for name in names}
        missing = HoldersMissingError({name: faults[name] for name in order.names & faults.keys()})
        if time.monotonic() >= until or {*faults.values()} - {HolderFailure.AWAY, HolderFailure.SILENT}:
            raise missing
        if faults and missing.reason != said:
            Screen(sys.stderr).say(Severity.WAITING, f"{missing.reason}. Waiting for quorumseal agent run.")
            said = missing.reason
        time.sleep(1)


def _read_names(text: str) -> frozenset[str]:
    return frozenset(read_name(each.strip()) for each in text.split(","))
