# SPDX-License-Identifier: Apache-2.0
"""What the database keeps about membership.  None of it is believed by an agent."""

import secrets
from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import lru_cache
from typing import ClassVar, Final, TypeVar

from coordinator.storage.storage import Transaction
from quorumseal.frozen import Frozen
from quorumseal.kernel.documents import read_payload
from quorumseal.kernel.signers import MAX_SIGNERS, Key
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.objects import Digest, JsonObject, Name, Origin
from quorumseal.rules.proposals import Enrollment, Proposal
from quorumseal.wire.messages import read_object

INVITATION_LIFETIME: Final = timedelta(days=7)
_VERSION: Final = ("membership", "version")


class MembershipItem(JsonObject):
    """A small document of one kind, under a name."""

    KIND: ClassVar[str]


class BootstrapConfig(MembershipItem):
    """From what the first proposal is drafted.  There is one, without a name."""

    KIND = "founding"

    policy_file: str
    origin: Origin
    log_key: Key


class EnrollmentCredential(MembershipItem):
    """A key that vouches for one enrollment: an invitation's, or a signer's own.  Its id is its name."""

    KIND = "voucher"

    name: Name
    key: Key
    expires: datetime | None = None
    """Only an invitation does."""
    is_for_auditor: bool = False
    page: str | None = None
    """It enrolls a passkey of the page with this origin, and nothing else."""
    sponsor: Name | None = None
    """The colleague whose block has brought this invitation."""
    sponsor_key: Digest | None = None
    """The id of the key that signed that block."""
    envelope: Envelope | None = None
    had: frozenset[Digest] | None = None
    """The keys that the policy listed for this name when it was sponsored or used; None for a newcomer."""
    is_withdrawn: bool = False
    is_over: bool = False

    @property
    def is_invitation(self) -> bool:
        return self.expires is not None

    @property
    def enrollment(self) -> Enrollment | None:
        return None if self.envelope is None else _read_enrollment(self.envelope.payload)


class StoredProposal(MembershipItem):
    """A proposal, by the digest of its policy."""

    KIND = "proposal"

    proposal: Proposal
    at: datetime
    accounts: tuple[str, ...] = ()
    """Whose room it takes: that of all who have sent it.  Nobody's if the coordinator has drafted it."""
    drafted_from: Digest | None = None
    """Of a founding: it is drafted anew when the policy file or an enrollment changes."""


class MembershipSnapshot(Frozen):
    """All of them at one moment."""

    version: bytes | None
    founding: BootstrapConfig | None
    vouchers: Mapping[str, EnrollmentCredential]
    proposals: Mapping[str, StoredProposal]


_Paper = TypeVar("_Paper", bound=MembershipItem)


def load_papers(transaction: Transaction) -> MembershipSnapshot:
    return MembershipSnapshot(
        version=find_version(transaction),
        founding=_load(transaction, BootstrapConfig).get(""),
        vouchers=_load(transaction, EnrollmentCredential),
        proposals=_load(transaction, StoredProposal),
    )


def find_version(transaction: Transaction) -> bytes | None:
    """Return what changes with every paper, whichever process writes it."""
    return transaction.find_paper(*_VERSION)


def put(transaction: Transaction, name: str, paper: MembershipItem) -> None:
    transaction.kv_put(*_VERSION, secrets.token_bytes(16))
    transaction.kv_put(paper.KIND, name, canonical_json(paper.to_json()))


def remove(transaction: Transaction, kind: type[MembershipItem], name: str) -> None:
    transaction.kv_put(*_VERSION, secrets.token_bytes(16))
    transaction.kv_put(kind.KIND, name, None)


def _load(transaction: Transaction, kind: type[_Paper]) -> dict[str, _Paper]:
    return {name: read_object(data, kind) for name, data in transaction.kv_items(kind.KIND).items()}


@lru_cache(maxsize=MAX_SIGNERS)
def _read_enrollment(payload: bytes) -> Enrollment:
    return read_payload(payload, Enrollment)
