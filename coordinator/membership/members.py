# SPDX-License-Identifier: Apache-2.0
"""Determines who can call the API and which enrollments are pending, from stored data and the policy."""

from collections import defaultdict
from collections.abc import Callable, Iterator
from datetime import datetime
from functools import cached_property
from typing import Any

from coordinator.membership.store import EnrollmentCredential, MembershipSnapshot
from quorumseal.frozen import Frozen
from quorumseal.kernel.signers import Key, load_key
from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import Enrollment
from quorumseal.statements.policy_settings import agent_keys_of


class Caller(Frozen):
    """A client of the API, such as a member's agent, the holder of an invitation, or a CI job."""

    name: str
    key: PublicKey
    account: str
    """The account for resource limits. A caller cannot freely create accounts or use someone else's."""
    is_invitation: bool = False
    is_blocked: bool = False
    is_in_root: bool = False
    """Whether the policy lists this key as the agent key of a policy administrator."""
    witness: str | None = None
    """The key's ID if it is a witness key. This is None for a blocked key, so its reports are ignored."""
    is_listed: bool = False
    """Whether the policy lists this key, which it does not for auditors or people who are joining."""
    expires: datetime | None = None
    """When the access of a signer who is joining ends, unless a policy lists the key by then."""
    start_for_job: Callable[[Any], Any] | None = None
    """For a CI job with an OIDC token, the handler of the only RPC that it can make: requesting a release."""
    ticket_for: str | None = None
    """For a CI job with an upload ticket, the digest of the only request whose files it can upload."""


class MemberDirectory:
    """A snapshot of the organization's members, invitations, and pending enrollments."""

    def __init__(self, snapshot: MembershipSnapshot, state: LogState | None) -> None:
        self.snapshot = snapshot
        self.state = state

        self.blocked = frozenset[str]()
        self._administrators = set[str]()
        self._keys = defaultdict[str, set[Key]](set)
        if state is not None:
            self.blocked = state.blocked
            self._administrators = {signer.name for signer in state.root.signers}
            for signer in (*state.root.signers, *state.policy.signers):
                self._keys[signer.name].update(signer.keys)
            for agent in agent_keys_of(state.policy):
                self._keys[agent.name].add(agent.key)
        self.listed = {name: frozenset(key.id for key in keys) for name, keys in self._keys.items()}
        """The IDs of the signing keys and agent keys that the policy lists for each name."""

        self.active_credentials = {
            key_id: credential
            for key_id, credential in snapshot.credentials.items()
            if not self._has_ended(credential)
        }
        enrollments = (credential.enrollment for credential in self.active_credentials.values())
        self.enrollments = tuple(enrollment for enrollment in enrollments if enrollment)

    def matches(self, snapshot: MembershipSnapshot, state: LogState | None) -> bool:
        """Return whether the same directory would result from these arguments, so that it can be reused."""
        if snapshot is not self.snapshot:
            return False
        if state is None or self.state is None:
            return state is self.state
        return state.policy.digest == self.state.policy.digest and state.blocked == self.blocked

    @cached_property
    def callers(self) -> dict[bytes, Caller]:
        """Everyone who can authenticate to the API, keyed by raw public key. Every RPC needs this table."""
        witnesses = set[Key]()
        root_agents = set[Key]()
        if self.state:
            policy = self.state.policy
            witnesses = {witness.key for witness in policy.log.witnesses}
            root_agents = {agent.key for agent in agent_keys_of(policy) if agent.name in self._administrators}

        callers = {}
        for name, listed, account, is_invitation, expires in self._api_keys():
            key = load_key(listed)
            if key is None or key.scheme is not Scheme.ED25519:
                continue

            is_blocked = listed.id in self.blocked
            is_witness = listed in witnesses and not is_blocked
            callers[key.raw] = Caller(
                name=name,
                key=key,
                account=account,
                is_invitation=is_invitation,
                is_blocked=is_blocked,
                is_listed=account == listed.id,
                expires=expires,
                is_in_root=listed in root_agents,
                witness=listed.id if is_witness else None,
            )
        return callers

    def pending(self, *, at: datetime) -> PendingPolicyChanges:
        """Return the pending proposals and enrollments, and the names that have an unused invitation."""
        enrollments = []
        invited = set()
        for credential in self.active_credentials.values():
            if credential.envelope is not None:
                enrollments.append(credential.envelope)
            elif credential.expires:
                # The setup still waits for an initial signer whose invitation has expired.
                if at < credential.expires or self.state is None:
                    invited.add(credential.name)

        oldest_first = sorted(self.snapshot.proposals.values(), key=lambda stored: stored.at)
        return PendingPolicyChanges(
            proposals=tuple(stored.proposal for stored in oldest_first),
            enrollments=tuple(enrollments),
            invited=tuple(sorted(invited)),
        )

    def find_end_of_access(self, credential: EnrollmentCredential) -> datetime | None:
        """Return when a pending enrollment ends, and with it the access to the log that it gives.

        No policy ever lists an auditor, so an auditor's access lasts until it is withdrawn. The initial
        signers can wait for each other without a limit, because there is no log to read yet.
        """
        if credential.is_for_auditor or self.state is None:
            return None
        return credential.expires

    def _api_keys(self) -> Iterator[tuple[str, Key, str, bool, datetime | None]]:
        """Yield the name, key, account, invitation flag, and expiry of each key that can authenticate."""
        # An expired or used invitation can still authenticate, so that its holder gets a specific error.
        for credential in self.snapshot.credentials.values():
            # Passkey invitations are excluded, because a tampered approval page could steal their secret.
            if credential.is_invitation and credential.page is None:
                yield credential.name, credential.key, _account_of(credential), True, None

        # An agent key that was enrolled with a signing key has no access until a policy lists it. Otherwise,
        # someone who stole the signing key could use it to keep access.
        for credential in self.active_credentials.values():
            enrollment = credential.enrollment
            if credential.is_invitation and enrollment is not None and enrollment.agent_key is not None:
                expires = self.find_end_of_access(credential)
                yield credential.name, enrollment.agent_key, _account_of(credential), False, expires

        if self.state is not None:
            for agent in agent_keys_of(self.state.policy):
                yield agent.name, agent.key, agent.key.id, False, None

    def _may_invite(self, name: str, key_id: str | None) -> bool:
        """Return whether this person is a policy administrator, and this key of theirs is still valid."""
        return name in self._administrators and key_id in self.listed[name] - self.blocked

    def _has_ended(self, credential: EnrollmentCredential) -> bool:
        """Return whether a credential is withdrawn, is superseded by a policy, or uses an invalid key."""
        if credential.is_over or credential.is_withdrawn:
            return True
        sponsor = credential.sponsor
        if sponsor is not None and not self._may_invite(sponsor, credential.sponsor_key):
            return True

        current_ids = self.listed.get(credential.name)
        if current_ids is None:
            return credential.previous_keys is not None  # If the name had keys, a policy has removed it.

        previous_ids = credential.previous_keys or frozenset()
        enrolled = set(keys_of(credential.enrollment))
        if current_ids - previous_ids:
            return True  # A policy has given this name new keys in the meantime.
        # Whole keys are compared, because an enrollment may only add second keys to keys that are listed.
        if enrolled and enrolled <= self._keys[credential.name]:
            return True

        used_ids = {key.id for key in (credential.key, *enrolled)}
        removed_ids = previous_ids - current_ids
        return not used_ids.isdisjoint(self.blocked | removed_ids)


def _account_of(credential: EnrollmentCredential) -> str:
    """Everyone whom one key invites shares an account. Otherwise, a thief could fill up the whole API."""
    if credential.sponsor:
        return f"invited by {credential.sponsor_key}"
    return f"invitation of {credential.name}"


def keys_of(enrollment: Enrollment | None) -> tuple[Key, ...]:
    """Return the keys in an enrollment, or an empty tuple for None."""
    return () if enrollment is None else enrollment.keys
