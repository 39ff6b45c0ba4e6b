# SPDX-License-Identifier: Apache-2.0
"""Validates and stores enrollments, in which a member submits new public keys.

An enrollment must be authorized by a credential (its ``voucher``). The credential is either a single-use
invitation or a signing key that the policy already lists for the member.
"""

from datetime import datetime, timedelta
from typing import Final

from coordinator.membership.addresses import adopt_invited_address, check_invited_address
from coordinator.membership.members import Caller, MemberDirectory, keys_of
from coordinator.membership.store import INVITATION_LIFETIME, EnrollmentCredential, put, remove
from coordinator.storage.storage import Transaction
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.proposals import Enrollment
from quorumseal.statements.policy_settings import agent_keys_of

MAX_OPEN_INVITATIONS: Final = 32
"""The limit for each administrator, so that a thief with one laptop cannot stop the others from inviting."""
_RETENTION: Final = timedelta(days=30)
"""How long an invitation is kept after it expires, so that its holder gets a specific error."""


def check_usable(invitation: EnrollmentCredential, members: MemberDirectory, *, at: datetime) -> None:
    """Raise an error if the invitation has been withdrawn, has been used, or has expired."""
    require(not invitation.is_withdrawn, "invitation.expired", cause="withdrawn")
    require(invitation.envelope is None, "invitation.used")
    require(invitation.key.id in members.active_credentials, "invitation.expired", cause="withdrawn")
    require(invitation.expires is None or at < invitation.expires, "invitation.expired")


def enroll(
    transaction: Transaction,
    members: MemberDirectory,
    envelope: Envelope,
    enrollment: Enrollment,
    *,
    at: datetime,
) -> None:
    """Store an enrollment whose signatures are already verified. Repeating an enrollment is harmless."""
    credential = members.snapshot.credentials.get(enrollment.voucher.id)
    if credential is None or not credential.is_invitation:
        credential = _own_key_as_credential(enrollment, members)
    elif not credential.is_withdrawn and keys_of(credential.enrollment) == keys_of(enrollment):
        return
    else:
        check_usable(credential, members, at=at)

    require(enrollment.name == credential.name, "enrollment.unauthorized")
    require(enrollment.voucher == credential.key, "enrollment.unauthorized")

    lacks_signing_key = enrollment.key is None
    require(lacks_signing_key == credential.is_for_auditor, "enrollment.keys")
    page = None
    if enrollment.key and enrollment.key.is_passkey:
        page = enrollment.key.application
    require(page == credential.page, "enrollment.keys")
    _check_free(enrollment, members)

    used_credential = replace(
        credential, envelope=envelope, previous_keys=members.listed.get(credential.name)
    )
    put(transaction, credential.key.id, used_credential)


def invite_as(
    sponsor: Caller,
    transaction: Transaction,
    members: MemberDirectory,
    name: str,
    key: Key,
    *,
    page: str | None,
    email: str | None = None,
    at: datetime,
) -> None:
    """Store an administrator's invitation in place of their earlier invitations for the same name.

    Other people's invitations stay valid. Otherwise, a thief with one laptop could cancel the enrollment of a
    victim's new keys, or end an auditor's access. For a passkey, ``page`` is the approval page's origin.
    """
    credentials = members.snapshot.credentials.values()
    sponsored = [credential for credential in credentials if credential.sponsor_key == sponsor.key.id]
    if any(earlier.name == name and earlier.key == key for earlier in sponsored):
        return  # This is a retry after a lost response.

    if email is not None:
        check_invited_address(transaction, members, name, email)
    require(key.id not in _owners_of_keys(members, but=None), "key.taken")

    for_others = [earlier for earlier in sponsored if earlier.name != name]
    open_count = sum(_is_open(earlier, members, at=at) for earlier in for_others)
    require(open_count < MAX_OPEN_INVITATIONS, "invitation.too_many", limit=MAX_OPEN_INVITATIONS)

    for earlier in sponsored:
        if earlier.name == name:  # A withdrawn invitation would be kept for weeks, and escape the limit.
            remove(transaction, EnrollmentCredential, earlier.key.id)

    invitation = EnrollmentCredential(
        name=name,
        key=key,
        expires=at + INVITATION_LIFETIME,
        page=page,
        email=email,
        sponsor=sponsor.name,
        sponsor_key=sponsor.key.id,
        previous_keys=members.listed.get(name),
    )
    put(transaction, key.id, invitation)


def _is_open(invitation: EnrollmentCredential, members: MemberDirectory, *, at: datetime) -> bool:
    """Return whether an invitation has a pending enrollment, or can still be used for one."""
    if invitation.key.id not in members.active_credentials:
        return False
    if invitation.envelope:
        return True
    return invitation.expires is not None and at < invitation.expires


def retire_credentials(transaction: Transaction, members: MemberDirectory, *, at: datetime) -> None:
    """Mark ended credentials so that a later policy cannot reactivate them, and delete old credentials."""
    for key_id, credential in members.snapshot.credentials.items():
        is_active = key_id in members.active_credentials
        if is_active and credential.envelope is not None:
            access_ends = members.find_end_of_access(credential)
            if access_ends is None or at < access_ends:
                continue
            is_active = False

        if credential.expires is None or credential.expires + _RETENTION < at:
            remove(transaction, EnrollmentCredential, key_id)
        elif not is_active and not credential.is_over:
            adopt_invited_address(transaction, members, credential)
            put(transaction, key_id, replace(credential, is_over=True))


def _own_key_as_credential(enrollment: Enrollment, members: MemberDirectory) -> EnrollmentCredential:
    """Accept a listed signing key as a credential. An agent key is not enough, as it is easier to steal."""
    key = enrollment.voucher
    state = members.state
    signers = () if state is None else (*state.policy.signers, *state.root.signers)
    if not any(signer.name == enrollment.name and key in signer.keys for signer in signers):
        raise QuorumsealError("enrollment.unauthorized")

    require(key.id not in members.blocked, "key.blocked", signer=enrollment.name)
    return EnrollmentCredential(name=enrollment.name, key=key)


def _check_free(enrollment: Enrollment, members: MemberDirectory) -> None:
    """Reject a key that is blocked, belongs to someone else, or is already used for a different purpose."""
    owners = _owners_of_keys(members, but=enrollment.voucher.id)
    for key, purpose in ((enrollment.key, "signs"), (enrollment.agent_key, "calls")):
        if key is not None:
            require(key.id not in members.blocked, "key.blocked", signer=enrollment.name)
            require(owners.get(key.id) in (None, (enrollment.name, purpose)), "key.taken")


def _owners_of_keys(members: MemberDirectory, *, but: str | None) -> dict[str, tuple[str, str]]:
    """Map each key ID in use to its owner and purpose, ignoring the enrollment of the credential ``but``."""
    credentials = members.snapshot.credentials
    owners = {
        key_id: ("", "invites") for key_id, credential in credentials.items() if credential.is_invitation
    }

    for enrollment in members.enrollments:
        if enrollment.voucher.id == but:
            continue
        if enrollment.agent_key is not None:
            owners[enrollment.agent_key.id] = enrollment.name, "calls"
        if enrollment.key is not None:
            owners[enrollment.key.id] = enrollment.name, "signs"

    state = members.state
    if state is not None:
        owners |= {key.id: ("", "serves") for key in state.policy.keys}
        owners |= {key.id: ("", "is revoked") for key in state.policy.revoked_keys}
        owners |= {agent.key.id: (agent.name, "calls") for agent in agent_keys_of(state.policy)}
        for signer in (*state.root.signers, *state.policy.signers):
            owners |= {key.id: (signer.name, "signs") for key in signer.keys}
    return owners
