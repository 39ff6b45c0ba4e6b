# SPDX-License-Identifier: Apache-2.0
"""Detects split views by comparing the audited log with files that other people received.

In a split-view attack, the coordinator shows different histories to different people. Log exports, bundles,
status files, and split-view proofs all contain checkpoints that were signed with the log's key. If a
checkpoint from another person's file contradicts the audited log, the coordinator has signed two histories.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import timedelta

from auditor.log_verification.context import AuditContext
from auditor.log_verification.coordinator_violations import Violation
from auditor.log_verification.replay import SignedLog, is_event
from quorumseal.audit.formatting import request_text
from quorumseal.audit.period import Period
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_CLOCK_SKEW, MAX_DOCUMENT_BYTES, read_file, read_payload
from quorumseal.kernel.entries import Entry, read_entry
from quorumseal.kernel.log_proofs import InclusionProof, load_note_key
from quorumseal.kernel.status_file import Status, StatusFile, open_status
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.log.merkle import leaf_hash, verify_inclusion
from quorumseal.proofs.log.signed_note import Checkpoint, open_checkpoint
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.replay import index_keys
from quorumseal.replay.outcome_list import outcome_of
from quorumseal.rpc.transfer_files import MAX_SPLIT_VIEW_LEAVES, SplitViewProof, check_split_view_proof
from quorumseal.system.files import read_bytes
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.untrusted_text import shell_quote


def check_split_view_proofs(audit: AuditContext, proofs: Iterable[SplitViewProof], name: str) -> None:
    """Record each valid proof as a violation, and each invalid proof as a gap in the audit.

    ``name`` identifies the file that the proofs came from, for use in messages.
    """
    for proof in proofs:
        is_valid = _record_if_valid(audit, proof)
        if not is_valid:
            audit.gaps.append(f"The split-view proof in {name} is not valid")


def _record_if_valid(audit: AuditContext, proof: SplitViewProof) -> bool:
    """Return whether a split-view proof is valid for any audited log, and if so, record the violation."""
    for log in audit.replay.logs:
        if _record_split_view(audit, log, proof):
            return True
    return False


def _record_split_view(audit: AuditContext, log: SignedLog, proof: SplitViewProof) -> bool:
    """Return whether a split-view proof is valid for a log, and if so, record the violation."""
    keys = _keys_of(audit, log)
    try:
        check_split_view_proof(proof, log.origin, keys)
    except QuorumsealError:
        return False

    message = f"Split view: the log's key has signed two histories of {log.origin}"
    try:
        check_split_view_proof(proof, log.origin, keys[-1:])
    except QuorumsealError:
        message += ". That key has since been replaced, so anyone who still has it could have done this"

    if message not in audit.split_views:
        audit.split_views[message] = proof
        audit.violations.append(Violation(at=audit.at, code="fork", message=message))
    return True


def _keys_of(audit: AuditContext, log: SignedLog) -> list[PublicKey]:
    """Return all keys that a log has used, oldest first."""
    configs = (logged.policy.log for logged in audit.policies())
    listed_keys = dict.fromkeys(config.key for config in configs if config.origin == log.origin)
    loaded_keys = [load_note_key(key) for key in listed_keys]
    return [key for key in loaded_keys if key]


def compare_copy(audit: AuditContext, other: AuditContext, name: str) -> None:
    """Compare someone else's verified copy of the log with the audited log, which must not be shorter."""
    _compare_histories(audit, other, name)
    if any(_further_entries(audit, other)):
        audit.gaps.append(f"{name} has newer entries than this copy, so audit that file too")


def compare_own_copy(audit: AuditContext, own: AuditContext) -> None:
    """Compare the auditor's own copy of the log with the audited copy, whose author chose where it ends.

    The auditor's copy is normally longer. That matters if the rest changes the verdict or the listings.
    """
    name = "your agent's copy of the log"
    _compare_histories(audit, own, name)

    known = set(audit.violations)
    audit.violations += [violation for violation in own.violations if violation not in known]
    audit.gaps += [gap for gap in own.gaps if gap not in audit.gaps]

    # The period's start is ignored, because the missing entries could be backdated.
    up_to_end = Period(until=audit.period.until)
    missing_events = filter(is_event, _further_entries(audit, own))
    if any(up_to_end.has(entry.at) for entry in missing_events):
        audit.gaps.append(f"This copy lacks entries that are in {name}, so audit your own copy too")
    audit.remarks.append(f"This copy was compared with {name}.")


def _further_entries(audit: AuditContext, other: AuditContext) -> Iterator[Entry]:
    """Yield the entries of another copy that are beyond the end of each audited log."""
    audited_sizes = {log.origin: log.size for log in audit.replay.logs}
    for log in other.replay.logs:
        start = log.first + audited_sizes.get(log.origin, 0)
        yield from map(read_entry, other.store.entries(start, log.first + log.size))


def _compare_histories(audit: AuditContext, other: AuditContext, name: str) -> None:
    """Record a violation unless the shorter of two copies is a prefix of the longer one."""
    check_split_view_proofs(audit, other.replay.split_views, name)

    our_logs = {log.origin: log for log in audit.replay.logs}
    for theirs in other.replay.logs:
        ours = our_logs.get(theirs.origin)
        if ours is None:
            continue
        if theirs.size <= ours.size:
            _compare_checkpoint(audit, audit, ours, theirs.checkpoint, theirs.size)
        else:
            _compare_checkpoint(audit, other, theirs, ours.checkpoint, ours.size)

    policy_pairs = zip(audit.state.policy.lineage, other.state.policy.lineage, strict=False)
    if any(our_policy != their_policy for our_policy, their_policy in policy_pairs):
        message = (
            f"The policy administrators signed two conflicting policy histories; {name} has the other one"
        )
        audit.violations.append(Violation(at=audit.at, code="policy-fork", message=message))


def _compare_checkpoint(
    audit: AuditContext, longer: AuditContext, log: SignedLog, note: bytes, size: int
) -> None:
    """Compare a signed checkpoint with the corresponding prefix of a longer log.

    A mismatch is recorded as a split view, which means that the coordinator signed two different histories.
    """
    tree = longer.tree_of(log.first)
    past = tree.frontier(size)
    expected = Checkpoint(log.origin, size, past.root())
    if note.startswith(expected.text.encode()):
        return

    end = min(log.size, size + MAX_SPLIT_VIEW_LEAVES)
    leaves = tuple(tree.node(0, index) for index in range(size, end))
    proof = SplitViewProof(smaller=note, larger=log.checkpoint, frontier=past.nodes, leaves=leaves)
    is_valid = _record_if_valid(audit, proof)
    if not is_valid:
        message = (
            f"Split view: two histories of {log.origin} were signed, but no shareable proof could be built"
        )
        audit.violations.append(Violation(at=audit.at, code="fork", message=message))


def compare_document(audit: AuditContext, path: str) -> None:
    """Compare a bundle or a status file with this log, and add any violations or gaps to the audit."""
    data = read_bytes(path, MAX_DOCUMENT_BYTES)
    name = shell_quote(path)
    try:
        with suppress(QuorumsealError):
            bundle = read_file(data, Bundle)
            _compare_proofs(audit, bundle.entries[-1].data, bundle.proofs, name)
            return

        # The file is not a bundle, so it must be a status file.
        status_file = read_file(data, StatusFile)
        status = read_payload(status_file.status.payload, Status)
        hidden = list(_find_hidden(audit, data))
    except QuorumsealError as error:
        reason = (
            f"{name} is not a pack, log export, bundle, or status file of {audit.state.root.organization}"
        )
        raise UserFacingError(error.code, reason, "Check the file that you gave to --against.") from None

    _compare_proofs(audit, status.entry.data, status.proofs, name)
    if hidden:
        message = (
            f"{name} omits {names_text(hidden)}, which the log already contained when the file was signed"
        )
        audit.violations.append(Violation(at=status.signed_at, code="hidden", message=message))


def _compare_proofs(audit: AuditContext, entry: bytes, proofs: Iterable[InclusionProof], name: str) -> None:
    is_compared = False
    is_from_longer_log = False
    for proof in proofs:
        for log in audit.replay.logs:
            with suppress(QuorumsealError):
                seen = open_checkpoint(proof.checkpoint, log.origin, _keys_of(audit, log))
                verify_inclusion(leaf_hash(entry), proof.index, seen.size, proof.inclusion, seen.root)
                if seen.size <= log.size:
                    _compare_checkpoint(audit, audit, log, proof.checkpoint, seen.size)
                    is_compared = True
                else:
                    is_from_longer_log = True

    if is_compared:
        return
    if is_from_longer_log:
        gap = f"{name} is from a longer log; this copy is outdated, truncated, or another history"
    else:
        gap = f"{name} has no checkpoint of this log that covers its entry"
    audit.gaps.append(gap)


def _find_hidden(audit: AuditContext, data: bytes) -> Iterator[str]:
    """Yield the revocations that a status file omits even though they were logged before it was signed."""
    root = audit.state.signed.root_digests[0]
    any_age = timedelta.max
    trust = TrustFile(
        organization="", root=root, status_required=False, max_signed_age=any_age, max_witnessed_age=any_age
    )
    status = open_status(data, trust)
    cutoff = status.signed_at - MAX_CLOCK_SKEW

    for ceremony in audit.ceremonies(index_keys.revocations()):
        outcome = outcome_of(ceremony)
        commit = ceremony.chain[-1].entry
        is_active = outcome.revocation is not None and outcome.revocation.is_active_at(status.signed_at)
        if is_active and commit.at < cutoff and outcome not in status.revocations:
            yield request_text(ceremony.request)

    earlier_policies = [logged.policy for logged in audit.policies() if logged.entry.at < cutoff]
    if not earlier_policies:
        return

    published = {key.id for key in status.policy.revoked_keys}
    for key in earlier_policies[-1].revoked_keys:
        if key.id in published:
            continue
        if key.id in audit.owners:
            yield f"a revoked key of {audit.owner_of(key.id)}"
        else:
            yield "a revoked key"
