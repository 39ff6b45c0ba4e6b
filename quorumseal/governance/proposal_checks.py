# SPDX-License-Identifier: Apache-2.0
"""What a signer's own machine checks of a proposal, before any screen shows it.

One rule leaves nothing to hide: a proposal is, byte for byte, what its own ``policy.toml`` and keys would be
drafted as.  So no unknown note, second agent, or key that only the root lists can be in it.
"""

from collections.abc import Set
from datetime import datetime, timedelta
from typing import Final

from quorumseal.frozen import replace
from quorumseal.governance.bootstrap import draft_log_change
from quorumseal.governance.drafts import DraftBase, Keyring, draft, keyring_of
from quorumseal.governance.errors import unsafe
from quorumseal.governance.fingerprints import fingerprint
from quorumseal.governance.key_share_holders import check_holders
from quorumseal.governance.policy_config import plan_of
from quorumseal.governance.policy_context import PolicyContext
from quorumseal.governance.policy_file_reader import read_policy_config
from quorumseal.governance.policy_file_writer import write_policy_config
from quorumseal.governance.review import sponsors_of
from quorumseal.governance.satisfiability import check_plan
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key, load_key
from quorumseal.policy_text.formatting import expiry_text
from quorumseal.rules.log_store import MemoryStore
from quorumseal.rules.policy_settings import agent_keys_of, is_demo, unblocks_of
from quorumseal.rules.proposals import Proposal, check_valid_successor
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import shell_quote

MAX_POLICY_LIFE: Final = timedelta(days=2 * 366)


def check_founding(
    proposal: Proposal, organisation: str, name: str, own: tuple[Key, ...], *, at: datetime
) -> Root:
    """Return the first root, if everybody has one key and one agent, and this founder has their own two."""
    root, policy = proposal.root, proposal.policy
    if root is None or root.organisation != organisation:
        raise unsafe(f"What the coordinator proposes does not found {organisation}")
    check_valid_successor(proposal, None, MemoryStore())
    keyring = replace(keyring_of(policy), revoked=(), holders=None)
    _check_drafted(proposal, root, keyring, DraftBase(), at=at)
    if keyring.keys_of(name) != own:
        raise unsafe(f"The founding does not list the keys of this home, and no others, for {name}")
    for signer in policy.signers:
        if signer.keys and (
            len(signer.keys) > 1 or signer.keys[0].is_passkey or signer.name not in keyring.agents
        ):
            raise unsafe(f"The founding lists keys for {signer.name} that no join makes")
    check_expiry(policy, at)
    return root


def check_change(proposal: Proposal, policy_context: PolicyContext, *, at: datetime) -> None:
    """Refuse what no later rule could catch: the specification's "What signers must check"."""
    state, policy = policy_context.state, proposal.policy
    check_valid_successor(proposal, state, policy_context.history)
    is_new_log = policy.log.origin != state.policy.log.origin
    if is_new_log and proposal.inherited != policy_context.outcomes:
        reason = (
            "The new log would not take over exactly the releases and revocations that this machine knows"
        )
        raise unsafe(
            reason, "Have the operator restore it from the newest copy. Yours:", "fetch --log log.transfer"
        )
    base = DraftBase(
        root=state.root, history=state.policy.lineage, seen=policy.seen, inherited=proposal.inherited
    )
    _check_drafted(proposal, proposal.root or state.root, keyring_of(policy), base, at=at)
    good_until = {key.id: policy_context.heads.index(key.good_until) for key in policy.revoked_keys}
    if len(good_until) < len(policy.revoked_keys):
        raise unsafe("The proposal revokes one key twice")
    for revoked_key in state.policy.revoked_keys:
        if good_until.get(revoked_key.id, len(policy_context.heads)) > policy_context.heads.index(
            revoked_key.good_until
        ):
            raise unsafe("The proposal would let a revoked key count for more than it does now")
    check_holders(state.root.organisation, state.policy, policy)
    if is_demo(policy) != is_demo(state.policy):
        raise unsafe("A demo stays a demo, and nothing else becomes one", "Found another organization.")
    check_expiry(policy, at)


def check_sponsored(proposal: Proposal, policy_context: PolicyContext, *, at: datetime) -> None:
    """Refuse what no member of the present root has signed, unless a coordinator has a right to ask for it.

    The proposal has only valid signatures.  One on the next root is not enough: anybody could put another
    policy beside it.
    """
    if not sponsors_of(proposal, policy_context.state) and not changes_only_log(
        proposal, policy_context, at=at
    ):
        raise unsafe("No member of the root has signed this proposal, and it changes more than the log")


def changes_only_log(proposal: Proposal, policy_context: PolicyContext, *, at: datetime) -> bool:
    """Whether a proposal changes only the log's key or origin, and renews a policy that is about to end."""
    policy, state = proposal.policy, policy_context.state
    allowed = draft_log_change(
        state, policy_context.history, origin=policy.log.origin, log_key=policy.log.key, at=at
    ).policy
    is_renewed = allowed.expires != state.policy.expires and policy.expires <= allowed.expires
    same = replace(policy, digest=allowed.digest, seen=allowed.seen, expires=allowed.expires) == allowed
    return same and (is_renewed or policy.expires == state.policy.expires)


def check_chosen(proposal: Proposal, fingerprints: Set[str]) -> None:
    """Refuse a proposal without a key whose fingerprint this signer has from its owner."""
    keyring = keyring_of(proposal.policy)
    listed = {fingerprint(key) for name in keyring.signing for key in keyring.keys_of(name)}
    if missing := fingerprints - listed:
        reason = f"The policy would not list the key {shell_quote(min(missing))}"
        raise unsafe(reason, "Compare it with its owner again. If it is right, tell your colleagues.")


def check_since(proposal: Proposal, policy_context: PolicyContext, since: datetime) -> None:
    """Refuse a proposal that trusts the keys that it revokes for longer than this signer's evidence does."""
    revoked = proposal.policy.revoked_keys
    most = policy_context.heads.index(policy_context.head_before(since, {key.id for key in revoked}))
    for key in set(revoked) - set(policy_context.state.policy.revoked_keys):
        if policy_context.heads.index(key.good_until) > most:
            raise unsafe(
                "This machine cannot confirm that every release that the proposal retains existed before"
                f" {time_text(since)}",
                "If this machine was offline then, check the last retained release with the proposer, and"
                " sign the proposal by name without --since. Otherwise, propose your own revocation:",
                f"policy edit --since {since:%Y-%m-%dT%H:%M:%S}",
            )


def _check_drafted(
    proposal: Proposal, root: Root, keyring: Keyring, base: DraftBase, *, at: datetime
) -> None:
    config = read_policy_config(write_policy_config(plan_of(root, proposal.policy)))
    check_plan(config, is_founding=base.root is None)
    unblocks = unblocks_of(proposal.policy)
    drafted = draft(config, keyring, base, unblocks=unblocks, renews_root=proposal.root is not None, at=at)
    if drafted != replace(proposal, root_signatures=(), policy_signatures=()):
        raise unsafe("The proposal holds something that no policy.toml says, so it cannot be shown whole")
    _check_keys(proposal.policy)


def _check_keys(policy: Policy) -> None:
    """Format 1 lets keys be listed that verify nothing today.  Nobody could say whose they are."""
    if any(load_key(key) is None for key in (*policy.keys, *(key.key for key in agent_keys_of(policy)))):
        raise unsafe("The proposal lists a key that this version cannot use")


def check_expiry(policy: Policy, at: datetime) -> None:
    if not at < policy.expires <= at + MAX_POLICY_LIFE:
        reason = f"The policy ends on {expiry_text(policy.expires)}, which is not within the next two years"
        raise unsafe(
            reason, "Check this machine's clock. A member of the root renews it:", "policy edit --renew"
        )
