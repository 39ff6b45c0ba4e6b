# SPDX-License-Identifier: Apache-2.0
"""Determines which agents should hold a threshold key, and which of two sets of shares is newer."""

from collections.abc import Iterable, Sequence
from itertools import takewhile

from quorumseal.kernel.policy import Policy
from quorumseal.kernel.signers import Key, load_key
from quorumseal.policy.key_share_holders import agents_of
from quorumseal.release_key.dkg import (
    DkgParams,
    Participant,
    ThresholdKey,
    check_contribution,
)
from quorumseal.release_key.frost import ThresholdKeyError
from quorumseal.statements.policy_settings import has_readable_settings, require_settings


def list_holders(policy: Policy, names: Iterable[str]) -> tuple[Participant, ...]:
    """Return the named signers who have an agent, in the order that all DKG parameters use."""
    keys = ((key.name, load_key(key.key)) for key in agents_of(names, policy))
    return tuple(Participant(name=name, agent=key.raw) for name, key in keys if key)


def list_remaining(params: DkgParams, policy: Policy) -> tuple[Participant, ...]:
    """Return the holders who can reshare the key, namely the holders whose agents are still in the policy."""
    listed = list_holders(policy, (participant.name for participant in params.holders))
    return tuple(participant for participant in params.holders if participant in listed)


def is_in_use(record: ThresholdKey, policy: Policy) -> bool:
    """Return whether the given key is the threshold key that ``policy`` specifies."""
    holders = require_settings(policy).holders
    return holders is not None and holders.key == Key.of(record.public_key).id


def matches_policy(params: DkgParams, policy: Policy) -> bool:
    """Return whether the DKG parameters have exactly the holders and threshold that ``policy`` specifies."""
    holders = require_settings(policy).holders
    required = holders and (list_holders(policy, holders.names), holders.needed)
    return required == (params.holders, params.needed)


def is_newer(record: ThresholdKey, other: ThresholdKey, policies: Sequence[Policy]) -> bool:
    """Return whether ``record`` matches the holders of a more recent policy than ``other`` does.

    ``policies`` is ordered from oldest to newest. The search stops at a policy that this version cannot read,
    because that policy might match either record.
    """
    for policy in takewhile(has_readable_settings, reversed(policies)):
        if (fits := matches_policy(record.plan, policy)) != matches_policy(other.plan, policy):
            return fits
    return False


def check_key_record(record: ThresholdKey, policies: Sequence[Policy]) -> None:
    """Verify the record of a threshold key that another party sent.

    The record must be for the newest policy's key, list the holders of one of ``policies``, and have valid
    confirmations and contributions.
    """
    readable = filter(has_readable_settings, policies)
    if not is_in_use(record, policies[-1]) or not any(
        matches_policy(record.plan, policy) for policy in readable
    ):
        raise ThresholdKeyError("the received shares do not belong to the policy's release key")
    record.check_confirmations()
    for contribution in record.dealings:
        # Without this check, holders could forge a record for any public key.
        check_contribution(record.plan, contribution)
