# SPDX-License-Identifier: Apache-2.0
"""Measures the sizes that grow with an organization's age, and compares them with the product's limits."""

from datetime import datetime
from functools import partial
from typing import Final, TypedDict

from sqlalchemy import func, select

from coordinator.api.servicer import MAX_MESSAGE_BYTES
from coordinator.log.tip import prove
from coordinator.publishing.documents import write_bundle
from coordinator.server.progress import find_expiry_warning
from coordinator.storage.tables import entries
from coordinator.storage.transaction import Transaction
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, write_file, write_payload
from quorumseal.kernel.policy import Action
from quorumseal.kernel.root_chain import MAX_ROOTS
from quorumseal.kernel.status_file import StatusFile
from quorumseal.messages.status_size import find_size_warning
from quorumseal.policy.policy_warnings import find_warnings
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.proofs.strict_json.parser_and_writer import MAX_VALUES
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.replay.log_state import LogState
from quorumseal.rpc.transfer_files import MAX_SPLIT_VIEW_LEAVES
from quorumseal.rules.bundle_builder import make_status
from quorumseal.rules.proposals import MAX_POLICY_BYTES
from quorumseal.statements.size_limits import MAX_REVOCATION_BYTES_PER_POLICY, MAX_STATUS_BYTES

LIMITS: Final = {
    "status_estimate_bytes": MAX_STATUS_BYTES[Action.RELEASE],
    "status_file_bytes": MAX_DOCUMENT_BYTES,
    "status_values": MAX_VALUES,
    "revocation_bytes": MAX_REVOCATION_BYTES_PER_POLICY,
    "bundle_bytes": MAX_DOCUMENT_BYTES,
    "policy_and_root_bytes": MAX_POLICY_BYTES,
    "roots": MAX_ROOTS,
    "first_entry_bytes": min(MAX_DOCUMENT_BYTES, MAX_MESSAGE_BYTES),
    "first_entry_values": MAX_VALUES,
    "current_log_entries": MAX_SPLIT_VIEW_LEAVES,
}
"""The limit on each size that has one."""


class Sample(TypedDict):
    """The sizes at one time, and the codes of the warnings that the product would show then."""

    at: str
    sizes: dict[str, int]
    warnings: list[str]


def take_sample(state: LogState, transaction: Transaction, log_key: PrivateKey, at: datetime) -> Sample:
    """Measure a log whose entries are all stored, and whose latest status entry has been cosigned."""
    found = make_status(state, transaction, partial(prove, transaction), at=at)
    if found is None:
        raise RuntimeError("no status entry has been cosigned")
    status = sign_payload(write_payload(found[1]), log_key)
    logs = transaction.find(index_keys.LOGS)
    commits = transaction.find(index_keys.COMMITS, newest=1)
    ceremonies = [load_ceremony(transaction, commit.entry.ceremony or "") for commit in commits]
    total = select(func.sum(func.length(entries.c.data)))
    sizes = {
        "outcomes": len(found[1].outcomes),
        "status_estimate_bytes": state.status_bytes,
        "status_file_bytes": len(write_file(StatusFile(signed=found[0], status=status))),
        "status_values": _count_values(status.payload),
        "revocation_bytes": state.revocation_bytes,
        "bundle_bytes": sum(len(write_bundle(ceremony, transaction)) for ceremony in ceremonies),
        "policy_and_root_bytes": len(state.signed.policy.payload) + len(state.signed.roots[-1].payload),
        "lineage": len(state.policy.lineage),
        "roots": len(state.signed.roots),
        "first_entry_bytes": len(logs[-1].entry.data),
        "first_entry_values": _count_values(logs[-1].entry.data),
        "current_log_entries": state.size - state.first,
        "current_log_bytes": transaction.connection.scalar(total.where(entries.c.position >= state.first)),
        "logs": len(logs),
        "all_entries": state.size,
        "all_bytes": transaction.connection.scalar(total),
    }
    warnings = [error.code for error in (find_size_warning(state), find_expiry_warning(state, at)) if error]
    warnings += [notice.kind for notice in find_warnings(state.root, state.policy, at=at)]
    return Sample(at=at.isoformat(), sizes=sizes, warnings=warnings)


def _count_values(data: bytes) -> int:
    """Return an upper bound on the number of values in a JSON document, as the parser counts them."""
    return sum(map(data.count, b",[{"))
