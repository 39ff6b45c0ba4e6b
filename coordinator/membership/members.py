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

    def __init__(self, snapshot: MembershipSnapshot, state: LogState | None) -> None:
        self.papers, self.state = snapshot, state
        self.blocked = frozenset[str]() if state is None else state.blocked
        listed = defaultdict[str, set[str]](set)
        if state is not None:
            for signer in (*state.root.signers, *state.policy.signers):
                listed[signer.name].update(key.id for key in signer.keys)
            for agent in agent_keys_of(state.policy):
                listed[agent.name].add(agent.key.id)
        self.listed = {name: frozenset(keys) for name, keys in listed.items()}
        """The ids of each name's signing keys and agent keys."""
        self.standing = {
            name: credential
            for name, credential in snapshot.vouchers.items()
            if not self._has_ended(credential)
        }
        self.enrollments = tuple(
            found for credential in self.standing.values() if (found := credential.enrollment)
        )

    def is_of(self, snapshot: MembershipSnapshot, state: LogState | None) -> bool:
        """Whether these would make the same roll."""
        if state is None or self.state is None:
            return snapshot is self.papers and state is self.state
        is_same_policy = state.policy.digest == self.state.policy.digest
        return snapshot is self.papers and is_same_policy and state.blocked == self.blocked

    def callers(self) -> dict[bytes, Caller]:
        """Return them by their bare keys."""
        found = {}
        witnesses = {witness.key for witness in self.state.policy.log.witnesses} if self.state else set()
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
        invited = {
            credential.name
            for credential in vouchers
            if not credential.envelope and credential.expires and at < credential.expires
        }
        kept = sorted(self.papers.proposals.values(), key=lambda proposal: proposal.at)
        return PendingPolicyChanges(
            proposals=tuple(proposal.proposal for proposal in kept),
            enrollments=tuple(
                credential.envelope for credential in vouchers if credential.envelope is not None
            ),
            invited=tuple(sorted(invited)),
        )

    def _door_keys(self) -> Iterator[tuple[str, Key, str, bool]]:
        # An invitation that is over still gets in, to be told why it enrolls nobody.
        for enrollment_credential in self.papers.vouchers.values():
            if (
                enrollment_credential.is_invitation and enrollment_credential.page is None
            ):  # a changed page could keep its code
                yield (
                    enrollment_credential.name,
                    enrollment_credential.key,
                    f"invitation of {enrollment_credential.name} by {enrollment_credential.sponsor}",
                    True,
                )
        # What a signer's own key vouches for waits for the root: a thief would keep a door open by it.
        for credential in self.standing.values():
            if (
                credential.is_invitation
                and credential.enrollment is not None
                and credential.enrollment.agent_key is not None
            ):
                yield (
                    credential.name,
                    credential.enrollment.agent_key,
                    f"{credential.name} by {credential.sponsor}",
                    False,
                )
        for agent in () if self.state is None else agent_keys_of(self.state.policy):
            yield agent.name, agent.key, agent.key.id, False

    def _has_ended(self, credential: EnrollmentCredential) -> bool:
        """Whether it is withdrawn, or a policy has settled it, or it rests on a key that counts no more."""
        if credential.is_over or credential.is_withdrawn:
            return True
        if (
            credential.sponsor is not None
            and credential.sponsor_key not in self.listed.get(credential.sponsor, frozenset()) - self.blocked
        ):
            return True
        if credential.sponsor is None and credential.enrollment is None:
            return False
        had, has = credential.had or frozenset(), self.listed.get(credential.name)
        if has is None:
            return credential.had is not None
        brought = {key.id for key in keys_of(credential.enrollment)}
        is_settled = not has <= had or (bool(brought) and brought <= has)
        return is_settled or not {credential.key.id, *brought}.isdisjoint(self.blocked | (had - has))


def keys_of(enrollment: Enrollment | None) -> tuple[Key, ...]:
    """Return the keys that an enrollment brings."""
    return () if enrollment is None else enrollment.keys
