# SPDX-License-Identifier: Apache-2.0
"""Drafts the two changes that an operator can propose to the administrators: a new log key or a new log."""

import os
from datetime import UTC, datetime
from pathlib import Path

from coordinator.log.marks import read_marks
from coordinator.log.tip import load_tip
from coordinator.membership.operator_changes import put_drafted
from coordinator.membership.store import StoredProposal, load_membership, remove
from coordinator.server.settings import CoordinatorSettings
from coordinator.storage.storage import Storage
from quorumseal.cli.prompts import read_passphrase
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.signers import Key
from quorumseal.keys.key_loader import add_second_key, create_key_file
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.rules.proposals import Proposal


def make_log_key(settings: CoordinatorSettings) -> str:
    """Generate a log key in the data directory, and return its file name.

    The name has a random part, because a running coordinator caches keys by name and would not reload a name
    that was reused.
    """
    name = f"log-{datetime.now(UTC):%Y-%m-%d}-{os.urandom(2).hex()}.key"
    passphrase = None
    if settings.passphrase_file is not None:
        passphrase = read_passphrase(str(settings.passphrase_file), "")

    create_key_file(settings.source_of(name), passphrase)
    return name


def make_hybrid(settings: CoordinatorSettings, log_key: str) -> str:
    """Add a second-key file in the data directory to a classical key, and return the ``log_key`` value."""
    source = settings.source_of(log_key)
    hybrid = add_second_key(source, settings.directory.path.absolute())
    return log_key if hybrid == source else Path(hybrid).name


def propose_log(storage: Storage, key: Key, *, origin: str) -> Proposal:
    """Store and return an unsigned proposal to use ``key`` as the log key.

    A changed ``origin`` starts a new log, whose policy has the blocks and versions of discarded histories.
    """
    at = truncate_to_milliseconds(datetime.now(UTC))
    with storage.writing() as transaction:
        tip = load_tip(transaction)
        if tip is None:
            raise QuorumsealError("coordinator.not_set_up")
        discarded, blocked = read_marks(transaction, tip.state)

        is_new_log = origin != tip.state.policy.log.origin
        if is_new_log:  # The old coordinator may have planted a rival proposal.
            for name in load_membership(transaction).proposals:
                remove(transaction, StoredProposal, name)

        proposal = draft_log_change(
            tip.state,
            transaction,
            origin=origin,
            log_key=key,
            at=at,
            also_blocked=blocked,
            discarded=discarded,
        )
        put_drafted(transaction, proposal, at=at)
    return proposal
