# SPDX-License-Identifier: Apache-2.0
"""Whose agents are to hold the key by a policy, and which of two sets of shares is the later."""

from collections.abc import Iterable, Sequence
from itertools import takewhile

from quorumseal.governance.key_share_holders import agents_of
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key, load_key
from quorumseal.rules.policy_settings import has_readable_settings, require_settings
from quorumseal_addons.release_key.threshold.dkg import DkgParams, Participant, ThresholdKey, check_dealing
from quorumseal_addons.release_key.threshold.ed25519_group import ThresholdKeyError


def list_holders(policy: Policy, names: Iterable[str]) -> tuple[Participant, ...]:
    """Return those of these signers who have an agent, in the order of every plan."""
    keys = ((key.name, load_key(key.key)) for key in agents_of(names, policy))
    return tuple(Participant(name=name, agent=key.raw) for name, key in keys if key)


def list_remaining(params: DkgParams, policy: Policy) -> tuple[Participant, ...]:
    """Return the holders whose agents the policy still lists: no others hand the key on."""
    listed = list_holders(policy, (participant.name for participant in params.holders))
    return tuple(participant for participant in params.holders if participant in listed)


def is_in_use(made: ThresholdKey, policy: Policy) -> bool:
    holders = require_settings(policy).holders
    return holders is not None and holders.key == Key.of(made.public_key).id


def is_handed_on(params: DkgParams, policy: Policy) -> bool:
    """Whether the holders of a plan are those of the policy, by their agents and by number."""
    holders = require_settings(policy).holders
    return (holders and (list_holders(policy, holders.names), holders.needed)) == (
        params.holders,
        params.needed,
    )


def is_newer(made: ThresholdKey, other: ThresholdKey, policies: Sequence[Policy]) -> bool:
    """Whether the holders of these shares were those of the policy after the holders of the other ones.

    A policy that this version cannot read may have named either, so earlier policies then decide nothing.
    """
    for policy in takewhile(has_readable_settings, reversed(policies)):
        if (fits := is_handed_on(made.plan, policy)) != is_handed_on(other.plan, policy):
            return fits
    return False


def check_copy(made: ThresholdKey, policies: Sequence[Policy]) -> None:
    """Refuse what are not shares of the newest policy's key, dealt to the holders of some policy."""
    readable = filter(has_readable_settings, policies)
    if not is_in_use(made, policies[-1]) or not any(is_handed_on(made.plan, policy) for policy in readable):
        raise ThresholdKeyError("these are not the shares of the policy's release key")
    made.check_confirmations()
    for contribution in made.dealings:
        check_dealing(made.plan, contribution)  # else holders could forge the shares of any key
