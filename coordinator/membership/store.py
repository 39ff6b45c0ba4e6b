# SPDX-License-Identifier: Apache-2.0
"""Stores membership data in the database's key-value store. Agents do not trust any of this data."""

import secrets
from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import lru_cache
from typing import ClassVar, Final

from coordinator.storage.storage import Transaction
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.signers import MAX_SIGNERS, Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.objects import Digest, JsonObject, Name, Origin
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.rpc.json_messages import read_object
from quorumseal.rules.proposals import Enrollment, Proposal

INVITATION_LIFETIME: Final = timedelta(days=7)
MEMBERSHIP_VERSION: Final = ("membership", "version")


class MembershipItem(JsonObject):
    """The base class for JSON documents that are stored under the key ``(KIND, name)``."""

    KIND: ClassVar[str]


class BootstrapConfig(MembershipItem):
    """The inputs for drafting the first policy. There is at most one, stored under the empty name."""

    KIND = "founding"

    policy_file: str
    origin: Origin
    log_key: Key
    absent: frozenset[Name] | None = None
    """The initial signers whose invitations were withdrawn. The first policy lists them without keys."""


class EnrollmentCredential(MembershipItem):
    """A key that authorizes one enrollment: an invitation key or a signer's own key. Stored by key ID."""

    KIND = "voucher"

    name: Name
    key: Key
    expires: datetime | None = None
    """The expiry time of an invitation, or None for a signer's own key."""
    is_for_auditor: bool = False
    page: str | None = None
    """If set, the invitation can enroll only a passkey for the approval page at this web origin."""
    email: str | None = None
    """The address that the inviting administrator gave for a new signer (see ``addresses``)."""
    sponsor: Name | None = None
    """The administrator who created this invitation, or None if the operator created it."""
    sponsor_key: Digest | None = None
    """The ID of the key that the sponsor used. The invitation ends if that key is blocked or removed."""
    envelope: Envelope | None = None
    previous_keys: frozenset[Digest] | None = None
    """The key IDs listed for this name when the credential was created or used. None for a new signer."""
    is_withdrawn: bool = False
    is_over: bool = False

    @property
    def is_invitation(self) -> bool:
        return self.expires is not None

    @property
    def enrollment(self) -> Enrollment | None:
        return None if self.envelope is None else _read_enrollment(self.envelope.payload)


class StoredProposal(MembershipItem):
    """A pending policy proposal, stored under the digest of its policy."""

    KIND = "proposal"

    proposal: Proposal
    at: datetime
    accounts: tuple[str, ...] = ()
    """The accounts that sent the proposal, for their quotas. This is empty if the coordinator drafted it."""
    drafted_from: Digest | None = None
    """For the first policy, a digest of its inputs. The policy is drafted again if the inputs change."""


class MembershipSnapshot(Frozen):
    """All stored membership data, read in one transaction."""

    version: bytes | None
    bootstrap: BootstrapConfig | None
    credentials: Mapping[str, EnrollmentCredential]
    proposals: Mapping[str, StoredProposal]


def load_membership(transaction: Transaction) -> MembershipSnapshot:
    """Read all membership data from the key-value store."""
    return MembershipSnapshot(
        version=find_version(transaction),
        bootstrap=_load(transaction, BootstrapConfig).get(""),
        credentials=_load(transaction, EnrollmentCredential),
        proposals=_load(transaction, StoredProposal),
    )


def find_version(transaction: Transaction) -> bytes | None:
    """Return a random token that changes whenever any process changes the membership data."""
    return transaction.kv_get(*MEMBERSHIP_VERSION)


def put(transaction: Transaction, name: str, item: MembershipItem) -> None:
    """Create or replace an item, and change the version token so that running coordinators reload."""
    transaction.kv_put(*MEMBERSHIP_VERSION, secrets.token_bytes(16))
    transaction.kv_put(item.KIND, name, canonical_json(item.to_json()))


def remove(transaction: Transaction, kind: type[MembershipItem], name: str) -> None:
    """Delete an item, and change the version token so that running coordinators reload."""
    transaction.kv_put(*MEMBERSHIP_VERSION, secrets.token_bytes(16))
    transaction.kv_put(kind.KIND, name, None)


def _load[T: MembershipItem](transaction: Transaction, kind: type[T]) -> dict[str, T]:
    return {name: read_object(data, kind) for name, data in transaction.kv_items(kind.KIND).items()}


@lru_cache(maxsize=MAX_SIGNERS)
def _read_enrollment(payload: bytes) -> Enrollment:
    return read_payload(payload, Enrollment)
