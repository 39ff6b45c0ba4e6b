# SPDX-License-Identifier: Apache-2.0
"""Drafts and checks an administrator's proposal for a new log, which can retire old releases.

A new log inherits a list of outcomes, as in the worked example in the docstring of ``quorumseal.kernel``.
To *retire* a release is to leave its outcome out of that list. This makes the status file smaller, and
verifiers then refuse the release. Holds that have ended can be retired too. Because the list changes, so do
its heads, and the cutoff of each revoked key (the head ``good_until``) must be restated.

Only *settled* outcomes can be retired, which are those from before the active policy was logged. Witnesses
require a new log to inherit all later outcomes, as well as every revocation (specification rule W5). A
release that is approved while the proposal is being signed therefore cannot be dropped unnoticed.

A malicious proposer could use a retirement to drop a revocation, to reorder or invent outcomes, or to move a
cutoff so that a thief's release becomes valid. Each administrator's agent therefore takes only the set of
retired outcomes from a proposal, drafts the proposal again from its own replica, and requires the same bytes.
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
        commits = context.history.find(index_keys.released(*name.split("@", 1)))
        if not commits:
            raise invalid("keep_unknown", name=name, suggestion=did_you_mean(name, products_of(state.policy)))
        kept.update(stored.entry.digest for stored in commits)
    selected = {digest for digest, stored in context.commits.items() if stored.entry.at < before} - kept

    # A selected release that is not settled cannot be retired yet. Instead of keeping it silently, ask for a
    # renewal of the policy, which settles it. An unsettled hold is simply kept.
    unsettled = context.outcomes[_count_settled(context) :]
    if any(outcome.commit in selected and not outcome.revocation for outcome in unsettled):
        raise PolicyError("policy.renew_first", "renew_first")

    retired = selected & _retirable(context)
    if not retired:
        raise invalid("nothing_to_retire", before=before)
    return retired


def _count_settled(context: PolicyContext) -> int:
    """Return how many outcomes are settled. ``heads[n]`` is the head that covers the first n outcomes."""
    return context.heads.index(context.state.witness_state.settled)


def _retirable(context: PolicyContext) -> set[str]:
    """Return the commit digests of the settled releases, and of the settled holds that have ended."""
    latest_entry_at = context.state.witness_state.at

    retirable = set()
    for outcome in context.outcomes[: _count_settled(context)]:
        is_active_stop = outcome.revocation and outcome.revocation.is_active_at(latest_entry_at)
        if not is_active_stop:
            retirable.add(outcome.commit)
    return retirable


def draft_new_log(context: PolicyContext, retired: Set[str], *, origin: str, at: datetime) -> Proposal:
    """Draft a copy of the current policy that starts a new log without the ``retired`` commits."""
    state = context.state
    policy = draft_log_change(
        state, context.history, origin=origin, log_key=state.policy.log.key, at=at
    ).policy
    inherited = tuple(outcome for outcome in context.outcomes if outcome.commit not in retired)

    # A cutoff must cover the same outcomes as before, apart from the retired ones. If an old head covered
    # five outcomes, of which three are kept, it becomes the new head that covers three outcomes.
    kept_counts = accumulate((outcome.commit not in retired for outcome in context.outcomes), initial=0)
    new_heads = heads_of(inherited)
    restated = {old: new_heads[count] for old, count in zip(context.heads, kept_counts, strict=True)}
    revoked_keys = tuple(replace(key, good_until=restated[key.good_until]) for key in policy.revoked_keys)

    # The administrators sign the inherited list by signing its last head, as ``seen``.
    policy = replace(policy, seen=new_heads[-1], revoked_keys=revoked_keys)
    return Proposal(policy_payload=write_payload(policy), inherited=inherited)


def is_retirement(proposal: Proposal, context: PolicyContext) -> bool:
    """Return whether a proposal starts a new log that does not inherit exactly the known outcomes."""
    is_new_log = proposal.policy.log.origin != context.state.policy.log.origin
    return is_new_log and proposal.inherited != context.outcomes


def _retired_by(proposal: Proposal, context: PolicyContext) -> set[str]:
    """Return what a proposal leaves out, but only if it may be retired. This never includes a revocation."""
    return _retirable(context) - {outcome.commit for outcome in proposal.inherited}


def check_retirement(proposal: Proposal, context: PolicyContext, *, at: datetime) -> None:
    """Reject a new log unless it only retires releases and ended holds, and possibly renews the policy.

    This applies only to a proposal for which ``is_retirement`` is true.
    """
    policy = proposal.policy
    allowed = draft_new_log(context, _retired_by(proposal, context), origin=policy.log.origin, at=at)

    # Our draft keeps everything that may not be retired, so the lists differ if the proposal drops a
    # revocation. Only a recovery changes the log key, and a recovery must not also retire releases.
    if proposal.inherited != allowed.inherited or policy.log.key != allowed.policy.log.key:
        raise unsafe("new_log_differs")
    if proposal.policy_payload != write_payload(replace(allowed.policy, expires=policy.expires)):
        raise unsafe("retirement_changes_more")


def describe_retirement(proposal: Proposal, context: PolicyContext) -> Iterator[PolicyNotice]:
    """Report, for each product, how many releases a checked proposal retires, and name the newest of them.

    Naming the newest keeps a proposer from hiding a current release among thousands of old releases. Every
    older release that is kept is named too, so every older release that the report does not name is retired.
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
