# SPDX-License-Identifier: Apache-2.0
"""Validates a proposal on the signer's own computer, before it is displayed or signed.

The coordinator or another administrator could try to hide something in a proposal, such as an unknown
setting, a second agent key, or an extra key in the root of trust. One rule prevents all of these: the
proposal is converted to ``policy.toml``, parsed, and drafted again, and the result must be identical byte for
byte. A proposal that passes therefore contains only the kinds of data that the screens know how to display.
"""

from datetime import datetime, timedelta
from typing import Final

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key, load_key
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.policy.key_and_release_history import PolicyContext, hybrid_keys_of, reuses_second_key
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.proposal_builder import DraftBase, Keyring, draft, keyring_of
from quorumseal.policy.proposal_review import sponsors_of
from quorumseal.policy.report_types import unsafe
from quorumseal.policy.retirement import check_retirement, is_retirement
from quorumseal.policy.satisfiability import check_policy_config
from quorumseal.policy.threshold_keys import check_threshold_keys
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.policy_lookup import all_policies, is_planned_log
from quorumseal.rules.proposals import Proposal, check_valid_successor
from quorumseal.statements.policy_settings import (
    agent_keys_of,
    blocks_of,
    discarded_of,
    is_demo,
    require_settings,
    targets_in,
    unblocks_of,
)

MAX_POLICY_LIFETIME: Final = timedelta(days=2 * 366)


def check_first_policy(
    proposal: Proposal, organization: str, name: str, own: tuple[Key, ...], *, at: datetime
) -> Root:
    """Check an organization's first policy for one of its initial signers, and return the root of trust.

    Every signer who has keys must have exactly one signing key and one agent key, which is what ``join``
    enrolls. This prevents the coordinator from adding a key of its own next to a signer's real key. The
    keys that are listed under ``name`` must be ``own``, which are that signer's signing key and agent key.
    """
    root = proposal.root
    policy = proposal.policy
    if root is None or root.organization != organization:
        raise unsafe("wrong_organization", organization=organization)

    check_valid_successor(proposal, None, MemoryStore())
    keyring = replace(keyring_of(policy), revoked=())
    _check_drafted(proposal, root, keyring, DraftBase(), at=at)

    if keyring.keys_of(name) != own:
        raise unsafe("own_keys_differ", name=name)
    for signer in policy.signers:
        if not signer.keys:
            continue
        has_one_signing_key = len(signer.keys) == 1 and not signer.keys[0].is_passkey
        if not has_one_signing_key or signer.name not in keyring.agents:
            raise unsafe("unexpected_initial_keys", name=signer.name)

    check_expiry(policy, at)
    return root


def check_change(proposal: Proposal, context: PolicyContext, *, at: datetime) -> None:
    """Check a proposed policy change, as described under "What signers must check" in the specification.

    No later verification step detects these problems, so they have to be caught before signing.
    """
    state = context.state
    policy = proposal.policy
    check_valid_successor(proposal, state, context.history)

    if is_planned_log(state.policy, policy) or is_retirement(proposal, context):
        check_retirement(proposal, context, at=at)
        check_expiry(policy, at)
        return

    root = proposal.root or state.root
    base = DraftBase(
        root=state.root,
        history=state.policy.lineage,
        seen=policy.seen,
        inherited=proposal.inherited,
        blocks=blocks_of(policy),
        discarded=discarded_of(policy),
        seal=require_settings(policy).seal,
    )
    _check_drafted(proposal, root, keyring_of(policy), base, at=at)

    _check_revocations(policy, context)
    if reuses_second_key(hybrid_keys_of(policy, root), context):
        raise unsafe("second_key_reused")
    _check_target_names(policy, context)
    _check_release_keys_not_moved(policy, context)
    check_threshold_keys(state.root.organization, state.policy, policy)
    if is_demo(policy) != is_demo(state.policy):
        raise unsafe("demo_changed")
    check_expiry(policy, at)


def _check_revocations(policy: Policy, context: PolicyContext) -> None:
    """Reject a policy that repeats or drops a key's revocation, or that moves its cutoff later."""
    good_until = {key.id: key.good_until for key in policy.revoked_keys}
    if len(good_until) < len(policy.revoked_keys):
        raise unsafe("key_revoked_twice")

    for changed in set(context.state.policy.revoked_keys) - set(policy.revoked_keys):
        old_cutoff = context.heads.index(changed.good_until)
        same_or_earlier = context.heads[: old_cutoff + 1]
        if good_until.get(changed.id) not in same_or_earlier:
            raise unsafe("revocation_weakened")


def _check_target_names(policy: Policy, context: PolicyContext) -> None:
    """Reject a policy in which a target's name has another product or location than it ever had before.

    Receipts name only the target, so moving one would hide a revoked release at the old location.
    """
    targets = targets_in(policy)
    if targets == targets_in(context.state.policy):
        return

    places = {target.name: (target.product, target.location) for target in targets}
    for logged in all_policies(context.history):
        for old in targets_in(logged.policy):
            if old.name in places and places[old.name] != (old.product, old.location):
                raise unsafe("target_moved", name=old.name)


def check_sponsored(proposal: Proposal, context: PolicyContext, *, at: datetime) -> None:
    """Reject a proposal that no current administrator has signed, unless it only changes the log.

    This prevents the coordinator from presenting its own policy changes to signers. The proposal's signatures
    must already have been verified. A signature on the new root of trust alone is not sufficient, because
    anyone could combine that root with a different policy.
    """
    if sponsors_of(proposal, context.state) or changes_only_log(proposal, context, at=at):
        return

    if is_retirement(proposal, context):
        raise unsafe("new_log_differs")
    raise unsafe("not_sponsored")


def changes_only_log(proposal: Proposal, context: PolicyContext, *, at: datetime) -> bool:
    """Return whether a proposal changes only the log's key, and possibly its origin.

    The proposal may also renew a policy that is about to expire. It may not retire anything, because a
    coordinator could otherwise invalidate releases with the help of administrators who sign with ``--yes``.
    A new log may list blocks that this copy lacks, and discarded versions. ``--yes`` signs neither.
    """
    policy = proposal.policy
    state = context.state
    allowed = draft_log_change(
        state,
        context.history,
        origin=policy.log.origin,
        log_key=policy.log.key,
        at=at,
        also_blocked=blocks_of(policy),
        discarded=discarded_of(policy),
    ).policy

    comparable = replace(policy, digest=allowed.digest, seen=allowed.seen, expires=allowed.expires)
    if comparable != allowed:
        return False

    is_renewed = allowed.expires != state.policy.expires and policy.expires <= allowed.expires
    if policy.expires != state.policy.expires and not is_renewed:
        return False

    if is_planned_log(state.policy, policy):
        return False  # Only an administrator has a reason to propose this.
    return not is_retirement(proposal, context)


def check_since(proposal: Proposal, context: PolicyContext, since: datetime) -> None:
    """Reject a revocation that keeps releases valid which this signer cannot prove to predate the theft."""
    revoked = () if is_retirement(proposal, context) else proposal.policy.revoked_keys
    proven_head = context.head_before(since, {key.id for key in revoked})
    latest = context.heads.index(proven_head)

    for key in set(revoked) - set(context.state.policy.revoked_keys):
        if context.heads.index(key.good_until) > latest:
            raise unsafe("revocation_too_late", since=since)


def _check_drafted(
    proposal: Proposal, root: Root, keyring: Keyring, base: DraftBase, *, at: datetime
) -> None:
    """Reject a proposal unless drafting it again from its own ``policy.toml`` produces the same bytes."""
    policy_file = write_policy_config(policy_config_of(root, proposal.policy))
    config = read_policy_config(policy_file)
    check_policy_config(config, is_first_policy=base.root is None)

    unblocks = unblocks_of(proposal.policy)
    drafted = draft(config, keyring, base, unblocks=unblocks, renews_root=proposal.root is not None, at=at)
    if drafted != replace(proposal, root_signatures=(), policy_signatures=()):
        raise unsafe("hidden_content")

    _check_keys(proposal.policy)


def _check_release_keys_not_moved(policy: Policy, context: PolicyContext) -> None:
    """Reject a new listing of a release key that any earlier policy listed for another product.

    Other tools check only the key, so they would accept its earlier signatures for the new product.
    """
    for listed in set(policy.release_keys) - set(context.state.policy.release_keys):
        earlier = (old for logged in all_policies(context.history) for old in logged.policy.release_keys)
        products = {product for old in earlier if old.key.id == listed.key.id for product in old.products}
        if others := products - listed.products:
            raise unsafe("release_key_moved", products=others)


def _check_keys(policy: Policy) -> None:
    """Reject keys that this version cannot load, because no one could confirm whose keys they are."""
    agent_keys = [agent.key for agent in agent_keys_of(policy)]
    if any(load_key(key) is None for key in (*policy.keys, *agent_keys)):
        raise unsafe("unsupported_key")


def check_expiry(policy: Policy, at: datetime) -> None:
    """Reject a policy that has already expired, or that would be valid for more than two years."""
    if not at < policy.expires <= at + MAX_POLICY_LIFETIME:
        raise unsafe("expiry_out_of_range", expires=policy.expires)
