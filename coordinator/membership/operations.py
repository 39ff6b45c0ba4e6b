# SPDX-License-Identifier: Apache-2.0
"""What the operator's commands do.  A server that runs on the same database notices it within a second."""

from datetime import datetime

from coordinator.membership.members import MemberDirectory
from coordinator.membership.store import (
    INVITATION_LIFETIME,
    BootstrapConfig,
    EnrollmentCredential,
    StoredProposal,
    load_papers,
    put,
    remove,
)
from coordinator.storage.storage import Transaction
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.proofs.strict_json.values import check_name, truncate_to_milliseconds
from quorumseal.rules.proposals import Proposal
from quorumseal.rules.state import LogState
from quorumseal.wire.invitations import Invitation, read_addresses
from quorumseal.wire.transport import PendingPolicyChanges


def store_founding(transaction: Transaction, policy_file: str, *, origin: str, log_key: Key) -> None:
    """Keep what the founding is drafted from, once all founders have enrolled."""
    put(transaction, "", BootstrapConfig(policy_file=policy_file, origin=origin, log_key=log_key))


def invite(
    transaction: Transaction,
    name: str,
    *,
    organisation: str,
    address: str,
    fingerprint: bytes,
    auditor: bool = False,
    page: str | None = None,
    at: datetime,
) -> Invitation:
    """Withdraw this name's invitations, and return a new one.  Its code is stored nowhere."""
    invitation = Invitation(
        name=check_name(name),
        organisation=organisation,
        address=",".join(read_addresses(address)),
        fingerprint=fingerprint,
    )
    withdraw(transaction, name)
    key, expires = Key.of(invitation.key.public), truncate_to_milliseconds(at) + INVITATION_LIFETIME
    put(
        transaction,
        key.id,
        EnrollmentCredential(name=name, key=key, expires=expires, is_for_auditor=auditor, page=page),
    )
    return invitation


def withdraw(transaction: Transaction, name: str) -> bool:
    """End a name's invitations, and its enrollments that no policy lists.  Say if there were any."""
    vouchers = load_papers(transaction).vouchers.values()
    ending = [
        credential
        for credential in vouchers
        if credential.name == name and not (credential.is_over or credential.is_withdrawn)
    ]
    for enrollment_credential in ending:
        put(transaction, enrollment_credential.key.id, replace(enrollment_credential, is_withdrawn=True))
    return bool(ending)


def put_drafted(transaction: Transaction, proposal: Proposal, *, at: datetime) -> None:
    """Keep a proposal that nobody has signed yet, in place of the coordinator's earlier one."""
    withdraw_drafted(transaction)
    put(
        transaction,
        proposal.policy.digest,
        StoredProposal(proposal=proposal, at=truncate_to_milliseconds(at)),
    )


def withdraw_drafted(transaction: Transaction) -> None:
    """Remove the proposal that the operator has made, if there is one."""
    for name, kept in load_papers(transaction).proposals.items():
        if not kept.accounts:
            remove(transaction, StoredProposal, name)


def read_pending(transaction: Transaction, state: LogState | None, *, at: datetime) -> PendingPolicyChanges:
    return MemberDirectory(load_papers(transaction), state).pending(at=at)
