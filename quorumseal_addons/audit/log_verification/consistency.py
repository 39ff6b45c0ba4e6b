# SPDX-License-Identifier: Apache-2.0
"""What others were shown, held against this log: their copy, a bundle, a status file, a proof of a fork.

Each comes down to checkpoints that the log's key has signed.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import timedelta

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.kernel.documents import MAX_CLOCK_SKEW, MAX_DOCUMENT_BYTES, read_file, read_payload
from quorumseal.kernel.log_proofs import InclusionProof, load_note_key
from quorumseal.kernel.status import Status, StatusFile, open_status
from quorumseal.kernel.trust import TrustFile
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.log.merkle import leaf_hash, verify_inclusion
from quorumseal.proofs.log.signed_note import Checkpoint, open_checkpoint
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rules import index_keys
from quorumseal.rules.outcomes import outcome_of
from quorumseal.system.files import read_bytes
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import MAX_FORK_LEAVES, SplitViewProof, check_split_view_proof
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.coordinator_violations import Violation
from quorumseal_addons.audit.log_verification.formatting import request_text
from quorumseal_addons.audit.log_verification.replay import SignedLog


def judge_forks(audit: AuditContext, proofs: Iterable[SplitViewProof], name: str) -> None:
    for proof in proofs:
        if not any(_convict(audit, log, proof) for log in audit.replay.logs):
            audit.doubts.append(f"What {name} calls the proof of a fork proves nothing")


def _convict(audit: AuditContext, log: SignedLog, proof: SplitViewProof) -> bool:
    """A fork has no date, so it is told whatever the period."""
    keys = _keys_of(audit, log)
    try:
        check_split_view_proof(proof, log.origin, keys)
    except QuorumsealError:
        return False
    says = f"The log's key has signed two histories of {log.origin}"
    try:
        check_split_view_proof(proof, log.origin, keys[-1:])
    except QuorumsealError:
        says += ". That key has been replaced, so whoever has it now could have done this"
    if says not in audit.forks:
        audit.forks[says] = proof
        audit.breaches.append(Violation(at=audit.at, code="fork", says=says))
    return True


def _keys_of(audit: AuditContext, log: SignedLog) -> list[PublicKey]:
    """Return the keys that a log has had, the last one last."""
    listed = (policy.policy.log for policy in audit.policies())
    keys = {config.key: None for config in listed if config.origin == log.origin}
    return [loaded for key in keys if (loaded := load_note_key(key))]


def compare_copy(audit: AuditContext, other: AuditContext, name: str) -> None:
    """Hold another's replayed copy against this one.  The longer tree says what the shorter must be."""
    judge_forks(audit, other.replay.forks, name)
    ours = {log.origin: log for log in audit.replay.logs}
    for theirs in other.replay.logs:
        own = ours.get(theirs.origin)
        if own is None:
            audit.doubts.append(f"{name} has a log that this copy lacks")
        elif theirs.size <= own.size:
            _hold(audit, audit, own, theirs.checkpoint, theirs.size)
        elif _hold(audit, other, theirs, own.checkpoint, own.size):
            audit.doubts.append(f"{name} goes on where this copy ends: check that one")
    lineages = audit.state.policy.lineage, other.state.policy.lineage
    if any(one != another for one, another in zip(*lineages, strict=False)):
        says = f"The root has signed two lines of policies: {name} has the other"
        audit.breaches.append(Violation(at=audit.at, code="policy-fork", says=says))


def _hold(audit: AuditContext, longer: AuditContext, log: SignedLog, note: bytes, size: int) -> bool:
    """Return whether a signed checkpoint is one of a longer log; if not, keep what proves that."""
    tree = longer.trees.of(log.first)
    past = tree.frontier(size)
    if note.startswith(Checkpoint(log.origin, size, past.root()).text.encode()):
        return True
    leaves = tuple(tree.node(0, index) for index in range(size, min(log.size, size + MAX_FORK_LEAVES)))
    proof = SplitViewProof(smaller=note, larger=log.checkpoint, frontier=past.nodes, leaves=leaves)
    if not any(_convict(audit, signed_log, proof) for signed_log in audit.replay.logs):
        says = f"Two histories of {log.origin} are signed, but no proof that others can check could be made"
        audit.breaches.append(Violation(at=audit.at, code="fork", says=says))
    return False


def compare_document(audit: AuditContext, path: str) -> None:
    """Hold a bundle or a status file against this log."""
    data, name = read_bytes(path, MAX_DOCUMENT_BYTES), shell_quote(path)
    try:
        with suppress(QuorumsealError):
            bundle = read_file(data, Bundle)
            return _compare_proofs(audit, bundle.entries[-1].data, bundle.proofs, name)
        status = read_payload(read_file(data, StatusFile).status.payload, Status)
        hidden = list(_find_hidden(audit, data))
    except QuorumsealError as error:
        reason = f"{name} is no pack, copy, bundle or status file of {audit.state.root.organisation}"
        raise UserFacingError(error.code, reason, "Check the name of the file.") from None
    _compare_proofs(audit, status.entry.data, status.proofs, name)
    if hidden:
        says = f"{name} does not tell consumers of {names_text(hidden)}, which the log had when it was signed"
        audit.breaches.append(Violation(at=status.signed_at, code="hidden", says=says))
    return None


def _compare_proofs(audit: AuditContext, entry: bytes, proofs: Iterable[InclusionProof], name: str) -> None:
    doubt = f"{name} has no checkpoint of this log that holds its entry"
    for proof in proofs:
        for log in audit.replay.logs:
            with suppress(QuorumsealError):
                seen = open_checkpoint(proof.checkpoint, log.origin, _keys_of(audit, log))
                verify_inclusion(leaf_hash(entry), proof.index, seen.size, proof.inclusion, seen.root)
                if seen.size <= log.size:
                    _hold(audit, audit, log, proof.checkpoint, seen.size)
                    doubt = ""
                elif doubt:
                    doubt = f"{name} is of a longer log: this copy is old, cut short, or another history"
    if doubt:
        audit.doubts.append(doubt)


def _find_hidden(audit: AuditContext, data: bytes) -> Iterator[str]:
    """Yield the revocations that a status file lacks, though it was signed after them."""
    root, ever = audit.state.signed.root_digests[0], timedelta.max
    trust = TrustFile(
        organisation="", root=root, status_required=False, max_signed_age=ever, max_witnessed_age=ever
    )
    status = open_status(data, trust)
    signed_at = status.signed_at - MAX_CLOCK_SKEW
    for ceremony_state in audit.cases(index_keys.revocations()):
        outcome, commit = outcome_of(ceremony_state), ceremony_state.chain[-1].entry
        is_running = outcome.revocation is not None and outcome.revocation.holds_at(status.signed_at)
        if is_running and commit.at < signed_at and outcome not in status.revocations:
            yield request_text(ceremony_state.request)
    earlier = [policy.policy for policy in audit.policies() if policy.entry.at < signed_at]
    told = {key.id for key in status.policy.revoked_keys}
    for key in (key.id for policy in earlier[-1:] for key in policy.revoked_keys if key.id not in told):
        yield f"a revoked key of {audit.owners[key][0]}" if key in audit.owners else "a revoked key"
