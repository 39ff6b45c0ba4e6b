# SPDX-License-Identifier: Apache-2.0
"""Drafts and checks an administrator's proposal for a new log, which can retire old releases.

A new log inherits a list of outcomes, as in the worked example in the docstring of ``quorumseal.kernel``.
To *retire* a release is to leave its outcome out of that list. This makes the status file smaller, and
verifiers then refuse the release. Holds that have ended can be retired too, but revocations cannot.

Only *settled* outcomes can be retired, which are those from before the active policy was logged. Witnesses
require a new log to inherit all later outcomes (specification rule W5), so that a release which is approved
while the proposal is being signed cannot be dropped unnoticed. To settle them, the administrators *renew* the
policy, which means that they sign an unchanged copy with a later expiry.

In this example, the administrators retire 1.0. The active policy was logged at H3, so 1.2 must stay::

    the old list:   (empty)   1.0 is released   1.1 is released   1.1 is revoked   1.2 is released
    its heads:      H0        H1                H2                H3               H4
    the new list:   (empty)                     1.1 is released   1.1 is revoked   1.2 is released
    its heads:      N0                          N1                N2               N3

The new policy must use the new heads. Its ``seen`` is N3. If a revoked key had the cutoff (``good_until``)
H2, it gets N1, and if it had H1, it gets N0.

The proposer calls ``select_retired`` and ``draft_new_log``. A malicious proposer could instead drop a
revocation, reorder or invent outcomes, or move a cutoff so that a thief's release becomes valid. Each
administrator's agent therefore calls ``check_retirement``, which drafts the proposal again from that agent's
own replica, and then ``describe_retirement``, which tells the administrator what would be retired.

The functions get the replica as a ``PolicyContext``, whose ``outcomes`` and ``heads`` are the old list and
its heads. An outcome is identified by the digest of its commit entry, and ``commits`` has those entries.
"""

from collections.abc import Iterator, Set
from datetime import datetime
from itertools import accumulate
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import Entry, heads_of
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.report_types import PolicyError, PolicyNotice, invalid, notice, unsafe
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.rules.proposals import Proposal
from quorumseal.statements.policy_settings import products_of
from quorumseal.suggestions import did_you_mean

MAX_NAMED_RELEASES: Final = 19
"""How many of each product's retired releases a review names. A count of the rest is the 20th item."""


def select_retired(context: PolicyContext, before: datetime, keep: Set[str]) -> set[str]:
    """Return the commit digests of the releases and ended holds that the log dates before a given time.

    Args:
        context: The history from the proposer's own copy of the log.
        before: The time before which releases are retired.
        keep: The products, and the releases as ``PRODUCT@VERSION``, that are not retired.

    Raises:
        PolicyError: A name in ``keep`` is unknown, nothing is selected, or the policy must be renewed first.
    """
    state = context.state
    kept = set[str]()
    for name in sorted(keep):
        product_and_version = name.split("@", 1)  # Without a version, this finds all of a product's releases.
        commits = context.history.find(index_keys.released(*product_and_version))
        if not commits:
            raise invalid("keep_unknown", name=name, suggestion=did_you_mean(name, products_of(state.policy)))
        kept.update(stored.entry.digest for stored in commits)
    selected = {digest for digest, stored in context.commits.items() if stored.entry.at < before} - kept

    # The proposer expects every selected release to be retired, so an unsettled one is an error. That does
    # not apply to a hold or a revocation (an outcome with a ``revocation``), which is kept if it must stay.
    unsettled = context.outcomes[_count_settled(context) :]
    if any(outcome.commit in selected and not outcome.revocation for outcome in unsettled):
        raise PolicyError("policy.renew_first", "renew_first")

    retired = selected & _retirable(context)
    if not retired:
        raise invalid("nothing_to_retire", before=before)
    return retired


def _count_settled(context: PolicyContext) -> int:
    """Return how many outcomes are settled. In the example, the last settled head is H3, so there are 3."""
    return context.heads.index(context.state.witness_state.settled)


def _retirable(context: PolicyContext) -> set[str]:
    """Return the commit digests of the settled releases, and of the settled holds that have ended."""
    # A hold's end is compared with the log's time instead of a clock, so that all administrators agree.
    latest_entry_at = context.state.witness_state.at

    retirable = set()
    for outcome in context.outcomes[: _count_settled(context)]:
        is_in_effect = outcome.revocation and outcome.revocation.is_active_at(latest_entry_at)
        if not is_in_effect:
            retirable.add(outcome.commit)
    return retirable


def draft_new_log(context: PolicyContext, retired: Set[str], *, origin: str, at: datetime) -> Proposal:
    """Draft a copy of the current policy that starts the log ``origin`` without the ``retired`` commits."""
    state = context.state
    draft = draft_log_change(state, context.history, origin=origin, log_key=state.policy.log.key, at=at)
    inherited = tuple(outcome for outcome in context.outcomes if outcome.commit not in retired)

    # Each old head maps to the new head that covers the same outcomes, apart from the retired ones. In the
    # example, H0 to H4 cover 0, 0, 1, 2, and 3 kept outcomes, so they map to N0, N0, N1, N2, and N3.
    kept_counts = accumulate((outcome.commit not in retired for outcome in context.outcomes), initial=0)
    new_heads = heads_of(inherited)
    new_head_of = {old: new_heads[count] for old, count in zip(context.heads, kept_counts, strict=True)}
    revoked_keys = [replace(key, good_until=new_head_of[key.good_until]) for key in draft.policy.revoked_keys]

    # The administrators sign the inherited list by signing its last head, as ``seen``.
    policy = replace(draft.policy, seen=new_heads[-1], revoked_keys=tuple(revoked_keys))
    return Proposal(policy_payload=write_payload(policy), inherited=inherited)


def is_retirement(proposal: Proposal, context: PolicyContext) -> bool:
    """Return whether a proposal starts a new log whose list differs in any way from the old list.

    A list with reordered or invented outcomes counts too, so that ``check_retirement`` gets to refuse it.
    """
    is_new_log = proposal.policy.log.origin != context.state.policy.log.origin
    return is_new_log and proposal.inherited != context.outcomes


def _retired_by(proposal: Proposal, context: PolicyContext) -> set[str]:
    """Return what a proposal leaves out, but only if it may be retired. This never includes a revocation."""
    return _retirable(context) - {outcome.commit for outcome in proposal.inherited}


def check_retirement(proposal: Proposal, context: PolicyContext, *, at: datetime) -> None:
    """Refuse a proposal, for which ``is_retirement`` is true, unless an honest proposer could have made it.

    Only three choices are taken from the proposal: what it retires, the new log's name, and the policy's
    expiry. Everything else must equal this agent's own draft.
    """
    policy = proposal.policy
    honest = draft_new_log(context, _retired_by(proposal, context), origin=policy.log.origin, at=at)

    # If the proposal drops a revocation, our draft still has it, so the lists differ. A new log with another
    # key is a recovery, which must inherit the whole list.
    if proposal.inherited != honest.inherited or policy.log.key != honest.policy.log.key:
        raise unsafe("new_log_differs")
    if proposal.policy_payload != write_payload(replace(honest.policy, expires=policy.expires)):
        raise unsafe("retirement_changes_more")


def describe_retirement(proposal: Proposal, context: PolicyContext) -> Iterator[PolicyNotice]:
    """Yield the notices that tell an administrator which releases a checked proposal retires.

    There can be thousands, so each product gets two notices. The first counts the retired releases, and names
    the ones that were approved last. The second names the releases that are kept although they are older than
    a retired one, so an older release that it does not name is retired. For example: "Retires 3.2, 3.1, and
    500 more" and "Keeps the older 2.9".
    """
    history = context.history
    retired = _retired_by(proposal, context)
    inherited = {outcome.commit for outcome in proposal.inherited}

    def versions_of(commits: list[Entry]) -> list[str]:
        return [load_ceremony(history, entry.ceremony or "").request.version for entry in reversed(commits)]

    for product in sorted(_all_products(context)):
        commits = [stored.entry for stored in history.find(index_keys.released(product))]
        retiring = [entry for entry in commits if entry.digest in retired]
        if not retiring:
            continue

        newest = retiring[-1]
        versions = versions_of(retiring[-MAX_NAMED_RELEASES:])
        if unnamed := len(retiring) - len(versions):
            versions.append(f"{unnamed:,} more")
        yield notice(
            "releases_retired", product=product, count=len(retiring), at=newest.at, versions=versions
        )

        older = commits[: commits.index(newest)]
        kept = [entry for entry in older if entry.digest in inherited]
        if kept:
            yield notice("older_kept", product=product, versions=versions_of(kept))
        else:
            yield notice("no_older_kept", product=product)


def _all_products(context: PolicyContext) -> set[str]:
    """Return the products of the current policy and of all earlier ones."""
    rules = (rule for logged in all_policies(context.history) for rule in logged.policy.rules)
    return {product for rule in rules for product in rule.products}
