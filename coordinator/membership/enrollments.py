# SPDX-License-Identifier: Apache-2.0
"""An enrollment brings keys on the word of an invitation, which it uses up, or of a signer's listed key."""

from datetime import datetime, timedelta
from typing import Final

from coordinator.membership.members import MemberDirectory, keys_of
from coordinator.membership.store import INVITATION_LIFETIME, EnrollmentCredential, put, remove
from coordinator.storage.storage import Transaction
from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import replace
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.key_blocks import standing_votes
from quorumseal.rules.policy_settings import agent_keys_of
from quorumseal.rules.proposals import Enrollment

_FORGOTTEN_AFTER: Final = timedelta(days=30)
"""From its expiry: so long an invitation that is over says why."""


def check_usable(invitation: EnrollmentCredential, members: MemberDirectory, *, at: datetime) -> None:
    require(not invitation.is_withdrawn, "invitation.withdrawn")
    require(invitation.envelope is None, "invitation.used")
    require(invitation.key.id in members.standing, "invitation.withdrawn")
    require(invitation.expires is None or at < invitation.expires, "invitation.expired")


def enroll(
    transaction: Transaction,
    members: MemberDirectory,
    envelope: Envelope,
    enrollment: Enrollment,
    *,
    at: datetime,
) -> None:
    """Keep an enrollment that all its keys have signed.  The same keys again are harmless."""
    credential = members.papers.vouchers.get(enrollment.voucher.id)
    if credential is None or not credential.is_invitation:
        credential = _own_key_as_voucher(enrollment, members)
    elif not credential.is_withdrawn and keys_of(credential.enrollment) == keys_of(enrollment):
        return
    else:
        check_usable(credential, members, at=at)
    require((enrollment.name, enrollment.voucher) == (credential.name, credential.key), "enrollment.voucher")
    require((enrollment.key is None) == credential.is_for_auditor, "enrollment.keys")
    page = enrollment.key.application if enrollment.key and enrollment.key.is_passkey else None
    require(page == credential.page, "enrollment.keys")
    _check_free(enrollment, members)
    put(
        transaction,
        credential.key.id,
        replace(credential, envelope=envelope, had=members.listed.get(credential.name)),
    )


def take_sponsored(transaction: Transaction, members: MemberDirectory, *, at: datetime) -> None:
    """Keep the invitations that colleagues' blocks have brought: a next policy forgets the blocks."""
    if members.state is None:
        return
    in_use = set(_owners_of_keys(members, but=None))
    for vote in standing_votes(members.state.votes, members.blocked, at=at):
        if (key := vote.invitation) is not None and key.id not in in_use:
            in_use.add(key.id)
            expires, had = vote.at + INVITATION_LIFETIME, members.listed.get(vote.owner)
            invitation = EnrollmentCredential(
                name=vote.owner, key=key, expires=expires, sponsor=vote.signer, sponsor_key=vote.key, had=had
            )
            put(transaction, key.id, invitation)


def tend_vouchers(transaction: Transaction, members: MemberDirectory, *, at: datetime) -> None:
    """Write down what has ended, so that no later policy brings it back; and forget the old."""
    for name, credential in members.papers.vouchers.items():
        if name in members.standing and credential.envelope is not None:
            continue
        if credential.expires is None or credential.expires + _FORGOTTEN_AFTER < at:
            remove(transaction, EnrollmentCredential, name)
        elif name not in members.standing and not credential.is_over:
            put(transaction, name, replace(credential, is_over=True))


def _own_key_as_voucher(enrollment: Enrollment, members: MemberDirectory) -> EnrollmentCredential:
    """Refuse an agent key: it lies on disk, and approves nothing."""
    key, state = enrollment.voucher, members.state
    signers = () if state is None else (*state.policy.signers, *state.root.signers)
    if not any(signer.name == enrollment.name and key in signer.keys for signer in signers):
        raise QuorumsealError("enrollment.voucher")
    require(key.id not in members.blocked, "key.blocked", signer=enrollment.name)
    return EnrollmentCredential(name=enrollment.name, key=key)


def _check_free(enrollment: Enrollment, members: MemberDirectory) -> None:
    """Refuse a key that is another's, or serves another purpose.  One may keep one's own."""
    owners = _owners_of_keys(members, but=enrollment.voucher.id)
    for key, purpose in ((enrollment.key, "signs"), (enrollment.agent_key, "calls")):
        if key is not None:
            require(key.id not in members.blocked, "key.blocked", signer=enrollment.name)
            require(owners.get(key.id) in (None, (enrollment.name, purpose)), "key.taken")


def _owners_of_keys(members: MemberDirectory, *, but: str | None) -> dict[str, tuple[str, str]]:
    """Return name and purpose of each key that is in use, apart from those of one voucher's enrollment."""
    owners = {
        name: ("", "invites")
        for name, credential in members.papers.vouchers.items()
        if credential.is_invitation
    }
    for enrollment in members.enrollments:
        if enrollment.voucher.id != but:
            owners |= (
                {} if enrollment.agent_key is None else {enrollment.agent_key.id: (enrollment.name, "calls")}
            )
            owners |= {} if enrollment.key is None else {enrollment.key.id: (enrollment.name, "signs")}
    if (state := members.state) is not None:
        owners |= {key.id: ("", "serves") for key in state.policy.keys}
        owners |= {key.id: ("", "is revoked") for key in state.policy.revoked_keys}
        owners |= {key.key.id: (key.name, "calls") for key in agent_keys_of(state.policy)}
        for signer in (*state.root.signers, *state.policy.signers):
            owners |= {key.id: (signer.name, "signs") for key in signer.keys}
    return owners
