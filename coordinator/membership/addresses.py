# SPDX-License-Identifier: Apache-2.0
"""Stores the members' email addresses, which do not belong in the public policy.

A thief with one administrator's laptop could hide a veto window by redirecting someone's email. Therefore:

* Only the operator can change an address, or give one to an existing member.
* A new signer's address is part of their invitation, and is stored only once a policy lists the keys that
  were enrolled with that invitation. A thief cannot plant an address for someone who will join later.
* A backup's addresses never replace stored ones, because whoever can edit a backup is not the operator.
"""

from contextlib import suppress
from typing import Final

from coordinator.membership.members import MemberDirectory, keys_of
from coordinator.membership.store import EnrollmentCredential
from coordinator.storage.storage import Storage, Transaction
from quorumseal.errors import FormatError, require
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.rpc.recipients import ADDRESS

_KIND: Final = "email address"


def read_addresses(transaction: Transaction) -> dict[str, str]:
    """Return the stored addresses by name."""
    return {name: address.decode() for name, address in transaction.kv_items(_KIND).items()}


def store_address(transaction: Transaction, name: str, address: str) -> None:
    """Store or replace an address, or delete it if ``address`` is empty."""
    transaction.kv_put(_KIND, name, address.encode() or None)


def restore_addresses(backup: Storage, target: Storage) -> dict[str, str]:
    """Copy a backup's well-formed addresses to a database that has none, and return the copies."""
    with backup.reading() as reader, target.writing() as writer:
        if read_addresses(writer):
            return {}

        for name, data in reader.kv_items(_KIND).items():
            with suppress(FormatError, UnicodeDecodeError):
                address = data.decode()
                if ADDRESS.fullmatch(address):
                    store_address(writer, check_name(name), address)
        return read_addresses(writer)


def check_invited_address(
    transaction: Transaction, members: MemberDirectory, name: str, address: str
) -> None:
    """Refuse an administrator's address for an existing member, or for a name that has another address."""
    is_free = read_addresses(transaction).get(name) in (None, address)
    require(name not in members.listed and is_free, "invitation.email", signer=name)


def adopt_invited_address(
    transaction: Transaction, members: MemberDirectory, invitation: EnrollmentCredential
) -> None:
    """Store the address of an invitation that has just ended, if someone became a member through it."""
    if invitation.email is None or invitation.name in read_addresses(transaction):
        return

    enrolled = {key.id for key in keys_of(invitation.enrollment)}
    if enrolled and enrolled <= members.listed.get(invitation.name, frozenset()):
        store_address(transaction, invitation.name, invitation.email)
