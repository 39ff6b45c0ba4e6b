# SPDX-License-Identifier: Apache-2.0
"""Membership changes made by the operator's commands. A running coordinator notices them within a second."""

from datetime import datetime

from coordinator.log.tip import load_tip
from coordinator.membership.members import MemberDirectory
from coordinator.membership.store import (
    INVITATION_LIFETIME,
    BootstrapConfig,
    EnrollmentCredential,
    StoredProposal,
    load_membership,
    put,
    remove,
)
from coordinator.storage.storage import Transaction
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.policy.bootstrap import read_initial_signers
from quorumseal.proofs.strict_json.values import check_name, truncate_to_milliseconds
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.invitations import Invitation
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import Proposal


def store_bootstrap_config(transaction: Transaction, policy_file: str, *, origin: str, log_key: Key) -> None:
    """Store the inputs for the first policy, which is drafted once all initial signers have enrolled."""
    earlier = load_membership(transaction).bootstrap
    absent = earlier.absent if earlier else None
    bootstrap = BootstrapConfig(policy_file=policy_file, origin=origin, log_key=log_key, absent=absent)
    put(transaction, "", bootstrap)


def set_absent(transaction: Transaction, name: str, *, is_absent: bool) -> None:
    """Decide whether the first policy waits for an initial signer, or lists that signer without keys.

    Raises:
        PolicyError: The organization could not work without this signer's keys.
    """
    bootstrap = load_membership(transaction).bootstrap
    if bootstrap is None:
        return

    absent = bootstrap.absent or frozenset()
    if is_absent:
        absent |= {name}
    else:
        absent -= {name}

    read_initial_signers(bootstrap.policy_file, absent=absent)  # This raises the PolicyError.
    put(transaction, "", replace(bootstrap, absent=absent or None))


def invite(transaction: Transaction, sent: Invitation, *, auditor: bool = False, at: datetime) -> None:
    """Register an invitation, and withdraw earlier invitations for its name. Its secret is never stored."""
    name = check_name(sent.name)
    key = Key.of(sent.key.public)
    withdraw(transaction, name)

    # The invitation records the name's current keys, so that it ends if they are replaced or removed.
    tip = load_tip(transaction)
    members = MemberDirectory(load_membership(transaction), tip.state if tip else None)
    credential = EnrollmentCredential(
        name=name,
        key=key,
        expires=truncate_to_milliseconds(at) + INVITATION_LIFETIME,
        is_for_auditor=auditor,
        previous_keys=members.listed.get(name),
    )
    put(transaction, key.id, credential)


def withdraw(transaction: Transaction, name: str) -> bool:
    """Withdraw a name's invitations and pending enrollments, and return whether there were any."""
    credentials = load_membership(transaction).credentials.values()
    for_name = (credential for credential in credentials if credential.name == name)
    ending = [credential for credential in for_name if not (credential.is_over or credential.is_withdrawn)]
    for credential in ending:
        put(transaction, credential.key.id, replace(credential, is_withdrawn=True))
    return bool(ending)


def put_drafted(transaction: Transaction, proposal: Proposal, *, at: datetime) -> None:
    """Store an unsigned proposal from the operator, replacing any earlier proposal from the operator."""
    withdraw_drafted(transaction)
    stored = StoredProposal(proposal=proposal, at=truncate_to_milliseconds(at))
    put(transaction, proposal.policy.digest, stored)


def withdraw_drafted(transaction: Transaction) -> None:
    """Delete the proposal that the operator drafted, if there is one."""
    for name, stored in load_membership(transaction).proposals.items():
        if not stored.accounts:
            remove(transaction, StoredProposal, name)


def read_pending(transaction: Transaction, state: LogState | None, *, at: datetime) -> PendingPolicyChanges:
    """Return the pending proposals, enrollments, and invitations."""
    return MemberDirectory(load_membership(transaction), state).pending(at=at)
