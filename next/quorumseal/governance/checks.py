# SPDX-License-Identifier: Apache-2.0
"""What a signer's own machine checks of a proposal, before any screen shows it.

One rule leaves nothing to hide: a proposal is, byte for byte, what its own ``policy.toml`` and keys would be
drafted as.  So no unknown note, second agent, or key that only the root lists can be in it.
"""

from datetime import datetime, timedelta
from typing import Final

from quorumseal.governance.commented_file import write_plan
from quorumseal.governance.drafts import Keyring, Past, draft, keyring_of
from quorumseal.governance.mistakes import unsafe
from quorumseal.governance.plan import plan_of
from quorumseal.governance.policy_file import read_plan
from quorumseal.governance.words import expiry_text
from quorumseal.governance.workability import check_plan
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.signers import Key, load_key
from quorumseal.proofs.signatures.keys import Scheme
from quorumseal.rules.history import MemoryStore
from quorumseal.rules.proposals import Proposal, check_follows
from quorumseal.rules.terms import terms_of
from quorumseal.value import replace

MAX_POLICY_LIFE: Final = timedelta(days=2 * 366)


def check_founding(
    proposal: Proposal, organisation: str, name: str, own: tuple[Key, ...], *, at: datetime
) -> Root:
    """Return the first root, if everybody has one key and one agent, and this founder has their own two."""
    root, policy = proposal.root, proposal.policy
    if root is None or root.organisation != organisation:
        raise unsafe(f"What the coordinator proposes does not found {organisation}")
    check_follows(proposal, None, MemoryStore())
    keyring = replace(keyring_of(policy), revoked=(), release_keys=())
    _check_drafted(proposal, root, keyring, Past(), at_once=False, at=at)
    if keyring.keys_of(name) != own:
        raise unsafe(f"The founding does not list the keys of this home, and no others, for {name}")
    for each in policy.signers:
        if each.keys and (len(each.keys) > 1 or each.keys[0].is_passkey or each.name not in keyring.agents):
            raise unsafe(f"The founding lists keys for {each.name} that no join makes")
    _check_expiry(policy, at)
    return root


def _check_drafted(
    proposal: Proposal, root: Root, keyring: Keyring, past: Past, *, at_once: bool, at: datetime
) -> None:
    plan = read_plan(write_plan(plan_of(root, proposal.policy)))
    check_plan(plan, is_founding=past.root is None)
    drafted = draft(plan, keyring, past, at_once=at_once, renews_root=proposal.root is not None, at=at)
    if drafted != replace(proposal, root_signatures=(), policy_signatures=()):
        raise unsafe("The proposal holds something that no policy.toml says, so it cannot be shown whole")
    _check_keys(proposal.policy)


def _check_keys(policy: Policy) -> None:
    """Format 1 ignores the keys of agents that are no witnesses, and lets unusable keys be listed."""
    agents = [each.key for each in terms_of(policy).agents]
    others = {key.id for key in policy.keys} - {each.key.id for each in policy.log.witnesses}
    others |= {each.id for each in policy.revoked_keys}
    if len({key.id for key in agents} - others) < len(agents):
        raise unsafe("The proposal lists the key of an agent twice, or one that is revoked")
    signs_notes = all(key.scheme == Scheme.ED25519 for key in (*agents, policy.log.key))
    if not signs_notes or any(load_key(key) is None for key in (*agents, *policy.keys)):
        raise unsafe("The proposal lists a key that this version cannot use")


def _check_expiry(policy: Policy, at: datetime) -> None:
    if not at < policy.expires <= at + MAX_POLICY_LIFE:
        reason = f"The policy ends on {expiry_text(policy.expires)}, which is not within the next two years"
        raise unsafe(reason, "Check this machine's clock, and expires in policy.toml.")
