# SPDX-License-Identifier: Apache-2.0
"""Who may call, and which enrollments wait for a policy.  That follows from the papers and the policy."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Any

from coordinator.membership.store import EnrollmentCredential, MembershipSnapshot
from quorumseal.frozen import Frozen
from quorumseal.kernel.signers import Key, load_key
from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from quorumseal.rules.policy_settings import agent_keys_of
from quorumseal.rules.proposals import Enrollment
from quorumseal.rules.state import LogState
from quorumseal.wire.transport import PendingPolicyChanges


class Caller(Frozen):
    """The owner of a key that opens the door."""

    name: str
    key: PublicKey
    account: str
    """What it uses counts here.  Nobody can open further accounts at will, or spend from another's."""
    is_invitation: bool = False
    is_blocked: bool = False
    is_in_root: bool = False
    """Whether the policy lists this key as the agent of a root member."""
    witness: str | None = None
    """The ID of this key, if it cosigns. A blocked key has none, so its reports are ignored."""
    start_for_job: Callable[[Any], None] | None = None
    """All that a pipeline's job may do."""


class MemberDirectory:
    """The members at one moment."""

    def __init__(self, papers: MembershipSnapshot, state: LogState | None) -> None:
        self.papers, self.state = papers, state
        self.blocked = frozenset[str]() if state is None else state.blocked
        listed = defaultdict[str, set[str]](set)
        if state is not None:
            for signer in (*state.root.signers, *state.policy.signers):
                listed[signer.name].update(key.id for key in signer.keys)
            for agent in agent_keys_of(state.policy):
                listed[agent.name].add(agent.key.id)
        self.listed = {name: frozenset(keys) for name, keys in listed.items()}
        """The ids of each name's signing keys and agent keys."""
        self.standing = {name: each for name, each in papers.vouchers.items() if not self._has_ended(each)}
        self.enrollments = tuple(found for each in self.standing.values() if (found := each.enrollment))

    def is_of(self, papers: MembershipSnapshot, state: LogState | None) -> bool:
        """Whether these would make the same roll."""
        if state is None or self.state is None:
            return papers is self.papers and state is self.state
        is_same_policy = state.policy.digest == self.state.policy.digest
        return papers is self.papers and is_same_policy and state.blocked == self.blocked

    def callers(self) -> dict[bytes, Caller]:
        """Return them by their bare keys."""
        found = {}
        witnesses = {each.key for each in self.state.policy.log.witnesses} if self.state else set()
        members = {signer.name for signer in self.state.root.signers} if self.state else set()
        agents = agent_keys_of(self.state.policy) if self.state else ()
        root_agents = {agent.key for agent in agents if agent.name in members}
        for name, listed, account, is_invitation in self._door_keys():
            key = load_key(listed)
            if key is not None and key.scheme is Scheme.ED25519:
                found[key.raw] = Caller(
                    name=name,
                    key=key,
                    account=account,
                    is_invitation=is_invitation,
                    is_blocked=listed.id in self.blocked,
                    is_in_root=listed in root_agents,
                    witness=listed.id if listed in witnesses and listed.id not in self.blocked else None,
                )
        return found

    def pending(self, *, at: datetime) -> PendingPolicyChanges:
        vouchers = self.standing.values()
        invited = {each.name for each in vouchers if not each.envelope and each.expires and at < each.expires}
        kept = sorted(self.papers.proposals.values(), key=lambda each: each.at)
        return PendingPolicyChanges(
            proposals=tuple(each.proposal for each in kept),
            enrollments=tuple(each.envelope for each in vouchers if each.envelope is not None),
            invited=tuple(sorted(invited)),
        )

    def _door_keys(self) -> Iterator[tuple[str, Key, str, bool]]:
        # An invitation that is over still gets in, to be told why it enrolls nobody.
        for each in self.papers.vouchers.values():
            if each.is_invitation and each.page is None:  # a changed page could keep its code
                yield each.name, each.key, f"invitation of {each.name} by {each.sponsor}", True
        # What a signer's own key vouches for waits for the root: a thief would keep a door open by it.
        for each in self.standing.values():
            if each.is_invitation and each.enrollment is not None and each.enrollment.agent_key is not None:
                yield each.name, each.enrollment.agent_key, f"{each.name} by {each.sponsor}", False
        for agent in () if self.state is None else agent_keys_of(self.state.policy):
            yield agent.name, agent.key, agent.key.id, False

    def _has_ended(self, voucher: EnrollmentCredential) -> bool:
        """Whether it is withdrawn, or a policy has settled it, or it rests on a key that counts no more."""
        if voucher.is_over or voucher.is_withdrawn:
            return True
        if (
            voucher.sponsor is not None
            and voucher.sponsor_key not in self.listed.get(voucher.sponsor, frozenset()) - self.blocked
        ):
            return True
        if voucher.sponsor is None and voucher.enrollment is None:
            return False
        had, has = voucher.had or frozenset(), self.listed.get(voucher.name)
        if has is None:
            return voucher.had is not None
        brought = {key.id for key in keys_of(voucher.enrollment)}
        is_settled = not has <= had or (bool(brought) and brought <= has)
        return is_settled or not {voucher.key.id, *brought}.isdisjoint(self.blocked | (had - has))


def keys_of(enrollment: Enrollment | None) -> tuple[Key, ...]:
    """Return the keys that an enrollment brings."""
    return () if enrollment is None else enrollment.keys
