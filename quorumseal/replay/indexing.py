# SPDX-License-Identifier: Apache-2.0
"""Decides under which index keys each kind of entry is stored.

``index_keys`` defines the keys. For example, the commit entry of widget 1.0 is stored under
``index_keys.released("widget", "1.0")``, so a rule can later ask whether that version was released without
reading the whole log. ``appending`` calls these functions only for entries that it has validated. They
refuse nothing, and change no state.

In this module, the functions' names and the variable ``keys`` refer to index keys. The cryptographic keys of
signers and of the log are called *public keys*.
"""

from quorumseal.kernel.ceremony import Ceremony
from quorumseal.kernel.entries import Entry
from quorumseal.kernel.policy import Action, Policy, Root
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import EndReason, end_reason_of, request_in
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, find_backward
from quorumseal.replay.policy_lookup import listings_of
from quorumseal.replay.vetoes import is_veto
from quorumseal.statements.notes import GoAhead, Receipt, RequestDeclaration, Veto
from quorumseal.statements.policy_settings import blocks_of, discarded_of


def keys_for_policy(old: LogState | None, new: LogState) -> list[str]:
    """Index a policy entry, given the states before and after it. The first policy has no ``old`` state."""
    keys = [index_keys.POLICIES, index_keys.policy(new.policy.digest)]
    if old is not None:
        keys.append(index_keys.STOPS)
        keys += map(index_keys.ceremony, old.open_ceremonies)  # The policy ends these ceremonies.
    return keys + _listing_keys(old, new.policy, new.root) + _signer_keys(old, new.signed)


def _listing_keys(old: LogState | None, policy: Policy, root: Root) -> list[str]:
    """Index a policy by the public keys that it adds, drops, or moves, and by their owners.

    A *listing* is a public key with its use and its owner. A key *moves* if its use or its owner changes.
    """
    old_listings = listings_of(old.policy, old.root) if old else []
    changed = set(listings_of(policy, root)) ^ set(old_listings)
    subjects = {subject for _, name, key in changed for subject in (name, key.id, key.mldsa44) if subject}
    log_keys = {policy.log.key.id}
    old_log_keys = {old.policy.log.key.id} if old else set()
    subjects |= log_keys ^ old_log_keys
    return [index_keys.listing(subject) for subject in sorted(subjects)]


def _signer_keys(old: LogState | None, signed: SignedPolicy) -> list[str]:
    """Index a policy by the public keys that signed it, or that signed a root which it introduces."""
    old_roots = old.signed.roots if old else ()
    new_roots = [root for root in signed.roots if root not in old_roots]
    key_ids = {
        signature.keyid for envelope in (*new_roots, signed.policy) for signature in envelope.signatures
    }
    return [index_keys.signed_by(key_id) for key_id in sorted(key_ids)]


def keys_for_new_log(policy: Policy, kept_blocks: frozenset[str]) -> list[str]:
    """Index a log's first entry as the start of a log. ``kept_blocks`` continue from the previous log."""
    keys = [index_keys.LOGS, index_keys.origin(policy.log.origin)]
    keys += map(index_keys.carried_block, sorted(blocks_of(policy) - kept_blocks))
    keys += map(index_keys.discarded, sorted(discarded_of(policy)))
    return keys


def keys_for_statement(ceremony: Ceremony, history: LogHistory) -> list[str]:
    """Index the newest statement of a ceremony, which is its last decision, or else its request."""
    request = ceremony.request
    keys = [index_keys.ceremony(request.digest), index_keys.STATEMENTS]

    if ceremony.decisions:
        signed = ceremony.decisions[-1]
        keys += [index_keys.statement(signed.decision.digest), index_keys.signed_by(signed.key.id)]
        if isinstance(signed.decision, Rejection):
            keys.append(index_keys.STOPS)
        if request.action.releases and is_veto(signed, ceremony):
            keys += keys_for_veto(request, history)
        return keys

    version_key = index_keys.requests(request.product, request.version)
    keys += [index_keys.statement(request.digest), index_keys.signed_by(ceremony.request_key.id)]
    keys += [version_key, index_keys.requests_in_any_case(request.product, request.version)]
    if request.action is Action.BREAK_GLASS:
        keys.append(index_keys.BREAK_GLASS_REQUESTS)
    if not history.find(version_key, newest=1):  # This is the first request for the version.
        keys += [index_keys.releases(), index_keys.releases(request.product)]
    return keys


def keys_for_veto(vetoed: Request | Veto, history: LogHistory) -> list[str]:
    """Index a veto by its version, and by the files that were requested since the previous such veto.

    The files of earlier requests are already indexed under an earlier veto, which is enough to find out that
    they were vetoed as this version. A veto that is a ``Rejection`` names only a request, so ``vetoed`` is
    then that request, which supplies the action, the product, and the version.
    """
    version_key = index_keys.vetoes(vetoed.action, vetoed.product, vetoed.version)
    previous = history.find(version_key, newest=1)
    start = previous[0].position if previous else -1

    hashes: set[bytes] = set()
    requests_key = index_keys.requests_in_any_case(vetoed.product, vetoed.version)
    for stored in find_backward(history, requests_key, after=start):
        hashes.update(file.digest.sha256 for file in request_in(stored).artifacts)

    file_keys = [index_keys.vetoed_file(vetoed.product, sha256) for sha256 in sorted(hashes)]
    keys = [version_key, *file_keys]
    # A veto after the approval can pause the release's delivery. ``record.unfinished`` finds such releases
    # by this index key, because they have no open request.
    if history.find(index_keys.released(vetoed.product, vetoed.version), newest=1):
        keys.append(index_keys.LATE_VETOES)
    return keys


def keys_for_abort(entry: Entry, ended: Ceremony) -> list[str]:
    """Index an abort entry by its ceremony, and as a failed request of the requester's key."""
    request = ended.request
    keys = [index_keys.ceremony(request.digest), index_keys.failures(ended.request_key.id, request.action)]
    if end_reason_of(entry) is EndReason.EXPIRED:
        keys.append(index_keys.EXPIRIES)
    return keys


def keys_for_commit(request: Request, head: str) -> list[str]:
    """Index a commit entry by what it releases or revokes, and by the head of the outcomes after it."""
    product = request.product
    keys = [index_keys.ceremony(request.digest), index_keys.COMMITS, index_keys.head(head)]
    if request.action.releases:
        keys += [index_keys.released(product), index_keys.released(product, request.version)]
        keys += {index_keys.released_file(product, file.digest.sha256) for file in request.artifacts}
        # None stands for any product. It serves lookups that know only a file's hash.
        keys += {index_keys.released_file(None, file.digest.sha256) for file in request.artifacts}
    else:
        keys += [index_keys.revocations(), index_keys.revocations(product), index_keys.STOPS]
    if request.action is Action.BREAK_GLASS:
        keys.append(index_keys.break_glass(product))
    return keys


def keys_for_declaration(declaration: RequestDeclaration, request: Request) -> list[str]:
    """Index a declaration by its request's ceremony, and a receipt also by its platform-signed files."""
    keys = [index_keys.ceremony(declaration.request), index_keys.STATEMENTS]
    if isinstance(declaration, GoAhead):
        keys.append(index_keys.GO_AHEADS)
    if isinstance(declaration, Receipt) and declaration.signed:
        # Platform signing changes a file's hash. A lookup in all products (None) must find the new hash too.
        files = declaration.signed.new_files(request)
        keys += {index_keys.released_file(None, file.digest.sha256) for file in files}
    return keys
