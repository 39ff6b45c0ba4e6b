# SPDX-License-Identifier: Apache-2.0
"""Appends an entry to the log, and computes the next ``LogState``. Every reader of the log runs this code.

``append_entry`` has up to three steps, which the coordinator and the audit also call one at a time:

1. ``stage_entry`` applies the kernel's witness rules (specification rules W1 to W5), and computes the next
   state. The entry is now *staged*: it is valid, but nothing has been stored.
2. ``apply_note`` gives a note entry its effect. The kernel does not interpret notes, so an invalid note
   passes step 1. It is then stored without this step, and has no effect.
3. ``StagedEntry.save`` stores the entry under its index keys, most of which ``indexing`` chooses.

Each type of entry changes these parts of the state::

    policy       Replaces the policy, and ends all open ceremonies. It may also start a new log.
    statement    A request opens a ceremony, and a decision is added to one.
    commit       Ends a ceremony as approved, and starts to wait for cosignatures.
    abort        Ends a ceremony without approval.
    status       Starts to wait for cosignatures.
    note         A declaration blocks a key, vetoes a version, or adds something to a ceremony.
                 A cosignature is credited to the entries that wait for it.

Two records cut across these types. An entry that is a *stop* (a veto, rejection, cancellation, hold,
revocation, or any policy but the first) is recorded in ``LogState.stops`` until the agents have cosigned it.
A request that ends without a result becomes an *interruption*, so that its requester can be asked to
repeat it. An interruption is only a candidate for that. Even a vetoed request becomes one, and
``quorumseal.rules.work`` later leaves out the requests that someone has objected to.

The kernel's state has two lists that grow with the log: the outcomes, and the past requests. A ``LogState``
omits both. This module loads from the store what the kernel needs for one entry, and drops it afterward, so
that the witness rules need no second implementation.
"""

from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime

from quorumseal.errors import QuorumsealError, require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.entries import Entry, EntryType, read_body
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection
from quorumseal.kernel.witness_checks import PolicyEntryBody, WitnessState, append, open_witness_state
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay import index_keys, indexing
from quorumseal.replay.ceremony_state import CeremonyState, LoggedDeclaration, load_ceremony, release_name
from quorumseal.replay.cosignatures import CosignatureTracker, CosignedStatus, open_cosignature
from quorumseal.replay.escalation import is_called_off
from quorumseal.replay.extensions_and_reports import check_declaration
from quorumseal.replay.key_blocks import add_block, listed_keys
from quorumseal.replay.log_state import (
    Interruption,
    LogState,
    get_ceremony_state,
    outcome_source_of,
    outcomes_of,
    read_settings,
)
from quorumseal.replay.log_store import LogHistory, LogStore, StoredEntry
from quorumseal.replay.outcome_list import InheritedOutcomes
from quorumseal.replay.policy_lookup import LoggedPolicy, find_first_position, read_policy, read_root
from quorumseal.replay.seals import has_seal, is_cosignature, is_effective, seal_at
from quorumseal.replay.statement_checks import check_new, check_statement, open_declaration
from quorumseal.replay.stops import StopTracker, cosigners_of
from quorumseal.replay.vetoes import check_veto, check_vetoes, rejecters_of
from quorumseal.statements.notes import KeyBlock, RequestDeclaration, Veto
from quorumseal.statements.policy_settings import blocks_of, unblocks_of
from quorumseal.statements.size_limits import outcome_bytes, request_bytes


class StagedEntry(Frozen):
    """A validated entry that is not yet stored, with the resulting state and the entry's index keys."""

    state: LogState
    entry: Entry
    indexed_under: tuple[str, ...]

    def save(self, store: LogStore) -> LogState:
        """Add the entry to the store, and return the state after the entry."""
        state = self.state
        # A new log must state this log's seal, which covers all entries but later statuses and cosignatures.
        if is_effective(self.entry):
            state = replace(state, seal=seal_at(state.checkpoint))

        # A cosignature names a tree by its root hash, so index each tree that someone may need to cosign.
        indexed_under = self.indexed_under
        if state.cosignatures.is_waiting or state.stops.lagging:
            indexed_under = (*indexed_under, index_keys.tree(state.witness_state.tree.root()))

        store.add(StoredEntry.of(state.size - 1, self.entry), indexed_under)
        return state


def start_log(entry: Entry, store: LogStore, *, pinned: str | None, at: datetime) -> LogState:
    """Validate and store an organization's first entry, and return the initial state.

    Args:
        entry: A policy entry.
        store: An empty store.
        pinned: The digest of the trusted root that the entry's chain of roots must contain. A caller that has
            pinned a later root passes None. A caller that passes None must not trust the state until the
            replay has reached its pinned root.
        at: The current time.

    Raises:
        QuorumsealError: The entry is invalid, or it starts a later log (``log.missing``).
    """
    require(entry.type is EntryType.POLICY, "log.policy")
    if pinned is None:
        # Start at the very first root, so that the kernel verifies the signatures on every later root.
        first = read_root(read_body(entry, PolicyEntryBody).signed.roots[0].payload)
        require(first.previous is None, "root.chain")
        pinned = first.digest

    witness_state = open_witness_state(entry, pinned, at=at)
    require(not witness_state.policy.history and not witness_state.outcomes, "log.missing")

    staged = _stage_policy(None, witness_state, entry)
    return staged.save(store)


def append_entry(state: LogState, entry: Entry, store: LogStore, *, at: datetime) -> LogState:
    """Validate and store the next entry, which may also start a new log, and return the new state.

    An invalid note entry is stored but has no effect.

    Raises:
        QuorumsealError: The entry breaks the witness rules. Nothing is stored in that case.
    """
    staged = stage_entry(state, entry, store, at=at)
    if entry.type is EntryType.NOTE:
        # The note may be forged, misplaced, or written by a newer version. None of these stops a witness.
        with suppress(QuorumsealError):
            staged = apply_note(staged, store)
    return staged.save(store)


def stage_entry(state: LogState, entry: Entry, history: LogHistory, *, at: datetime) -> StagedEntry:
    """Check an entry against specification rules W1 to W5, and compute the next state without storing it.

    A commit entry is also refused if its request does not list the vetoes of its version (see ``vetoes``),
    or is an emergency that was called off (see ``escalation``). A policy entry is also refused if it does not
    repeat the earlier roots exactly.
    A note entry has no effect until the result is also passed to ``apply_note``.
    """
    # The kernel needs the earlier outcomes only to check a policy.
    source = outcome_source_of(state, history) if entry.type is EntryType.POLICY else None
    witness_state = append(_witness_state_for(entry, state, history), entry, at=at, source=source)

    if entry.type is EntryType.POLICY:
        if witness_state.policy.log.origin != state.policy.log.origin:
            _check_new_log(witness_state, state, history)
        _check_roots_kept(entry, state)
        return _with_lost_commits(_stage_policy(state, witness_state, entry), state, history)

    logged = StoredEntry.of(state.size, entry)
    state = replace(state, witness_state=_without_history(witness_state))
    match entry.type:
        case EntryType.STATEMENT:
            return _stage_statement(state, logged, history)
        case EntryType.COMMIT | EntryType.ABORT:
            return _stage_final_entry(state, logged, history)
        case EntryType.STATUS:
            state = replace(state, cosignatures=state.cosignatures.with_status(logged.position, entry.at))
            return StagedEntry(state=state, entry=entry, indexed_under=(index_keys.STATUSES,))
        case _:  # This is a note.
            return StagedEntry(state=state, entry=entry, indexed_under=())


def _witness_state_for(entry: Entry, state: LogState, history: LogHistory) -> WitnessState:
    """Return the witness state, plus the earlier request with the same digest if this entry repeats one."""
    # The kernel refuses a repeated request, but only if it finds the earlier one in ``opened``.
    # ``previous`` links an entry to the one before it in its ceremony, and a request is the first entry.
    is_request = entry.type is EntryType.STATEMENT and entry.previous is None
    if is_request and entry.ceremony and history.find(index_keys.statement(entry.ceremony)):
        return replace(state.witness_state, opened={entry.ceremony: entry.at})
    return state.witness_state


def _without_history(witness_state: WitnessState) -> WitnessState:
    """Drop the parts of a witness state that grow with the log and can be reloaded from the store."""
    if witness_state.outcomes or witness_state.opened:
        return replace(witness_state, outcomes=(), opened={})
    return witness_state


def _check_new_log(new: WitnessState, old: LogState, history: LogHistory) -> None:
    """Require a new log to continue exactly the history that the reader has.

    The specification lets a new log follow policies and outcomes that were lost. These rules do not, so every
    policy and every outcome has its entry in the store.
    """
    origin = new.policy.log.origin
    # If two logs shared an origin, they would look like a split view, and could hide a real one.
    require(find_first_position(history, origin) is None, "log.origin", origin=origin)
    require(has_seal(new.policy, old.seal) and new.policy.history == old.policy.lineage, "log.seal")
    # The new log may inherit only some of the outcomes, because old releases can be retired.
    require(set(new.outcomes) <= set(outcomes_of(old, history)), "log.seal")


def _check_roots_kept(entry: Entry, old: LogState) -> None:
    """Require a policy entry to keep all earlier roots, with the same signatures.

    The kernel checks only the signatures after the active root. Bundles and status files take their roots
    from this entry, so a user who has pinned an earlier root needs the others too.
    """
    roots = LoggedPolicy.of(StoredEntry.of(old.size, entry)).signed.roots
    require(roots[: len(old.signed.roots)] == old.signed.roots, "root.chain")


def stage_unsigned_policy(state: LogState, entry: Entry) -> StagedEntry:
    """Compute the state after a policy entry WITHOUT verifying the entry. Use this only for a forecast.

    A forecast shows administrators what a proposed policy would do to unfinished work, before they sign it
    (see ``quorumseal.policy.work_forecast``). The result must never reach the real store.
    """
    body = read_body(entry, PolicyEntryBody)
    policy = read_policy(body.signed.policy.payload)

    # The kernel's ``append`` would refuse a policy that lacks its signatures, so build its result by hand.
    # A new origin starts a new log, with an empty tree and only the inherited outcomes.
    old = state.witness_state
    if policy.log.origin != old.policy.log.origin:
        old = replace(old, tree=Frontier(), outcomes=body.inherited, head=policy.seen)

    # Every policy becomes a leaf of the tree, ends the open ceremonies, and settles the outcomes so far.
    tree, _ = old.tree.extend([leaf_hash(entry.data)])
    new = replace(old, policy=policy, tree=tree, at=entry.at, open={}, settled=old.head)
    return _stage_policy(state, new, entry)


def _stage_policy(old: LogState | None, witness_state: WitnessState, entry: Entry) -> StagedEntry:
    """Compute the state after a policy entry. The organization's first policy has no ``old`` state."""
    logged = LoggedPolicy.of(StoredEntry.of(old.size if old else 0, entry))
    policy = witness_state.policy

    # A key stays blocked until a policy drops it or unblocks it. ``blocked`` starts as the IDs of the keys
    # that stay blocked. If the policy starts a log, its own list replaces them below, and must include them.
    blocked: frozenset[str] = frozenset()
    stops = StopTracker()
    if old is not None:
        blocked = (old.blocked & listed_keys(policy, logged.root)) - unblocks_of(policy)
        # The first policy is not a stop, because no earlier one can be shown in its place.
        stops = old.stops.with_policy(old.policy, policy, logged.position, entry.at)

    indexed_under = []
    if old is None or old.policy.log.origin != policy.log.origin:
        # This policy starts a log, so it lists the blocked keys itself. That list may add blocks from a
        # discarded history, but it must not silently end one (ADR 28).
        require(blocked <= blocks_of(policy), "log.blocks")
        indexed_under = indexing.keys_for_new_log(policy, kept_blocks=blocked)
        blocked = blocks_of(policy)
        inherited = InheritedOutcomes.of(logged.stored)
        size = outcome_bytes(witness_state.outcomes)
    else:
        inherited = old.inherited
        size = old.outcome_bytes

    state = LogState(
        witness_state=_without_history(witness_state),
        signed=logged.signed,
        root=logged.root,
        settings=read_settings(policy, logged.root),
        inherited=inherited,
        open_ceremonies={},
        interrupted=_with_interruptions(old, old.open_ceremonies.values(), entry.at) if old else (),
        blocked=blocked,
        votes=(),
        cosignatures=old.cosignatures.with_log(old.policy.log, policy.log) if old else CosignatureTracker(),
        stops=stops,
        policy_bytes=logged.file_bytes,
        outcome_bytes=size,
    )
    indexed_under += indexing.keys_for_policy(old, state)
    return StagedEntry(state=state, entry=entry, indexed_under=tuple(indexed_under))


def _with_lost_commits(staged: StagedEntry, old: LogState, history: LogHistory) -> StagedEntry:
    """Treat approved requests as interrupted if a policy has removed the witnesses that they still needed."""
    kept = {commit.request for commit in staged.state.cosignatures.commits}
    lost = [commit.request for commit in old.cosignatures.commits if commit.request not in kept]
    ceremonies = [load_ceremony(history, digest, before=old.size) for digest in lost]

    interrupted = _with_interruptions(staged.state, ceremonies, staged.entry.at)
    return replace(staged, state=replace(staged.state, interrupted=interrupted))


def _with_interruptions(
    state: LogState, ended: Iterable[CeremonyState], at: datetime
) -> tuple[Interruption, ...]:
    """Add requests that have just ended to the interruptions, and drop those whose deadline has passed."""
    interruptions = list(state.interrupted)
    for ceremony in ended:
        request = ceremony.request
        # Only a requester's own objection is considered here. ``rules.work`` considers everyone else's.
        is_withdrawn = bool(rejecters_of(ceremony.ceremony) & request.requesters)
        if not is_withdrawn:
            interruptions.append(
                Interruption(
                    action=request.action,
                    product=request.product,
                    version=request.version,
                    deadline=ceremony.deadline,
                )
            )
    return tuple(interruption for interruption in interruptions if at < interruption.deadline)


def _stage_statement(state: LogState, logged: StoredEntry, history: LogHistory) -> StagedEntry:
    """Compute the state after a request or decision that the kernel has already added to its ceremony."""
    digest = logged.entry.ceremony or ""
    ceremony = state.witness_state.open[digest]

    if ceremony.decisions:
        previous = state.open_ceremonies[digest]
        ceremony_state = replace(previous, ceremony=ceremony, chain=(*previous.chain, logged))
        if isinstance(ceremony.decisions[-1].decision, Rejection):
            state = _with_stop(state, logged)
    else:
        ceremony_state = CeremonyState.of(ceremony, logged)

    state = replace(state, open_ceremonies={**state.open_ceremonies, digest: ceremony_state})
    indexed_under = indexing.keys_for_statement(ceremony, history)
    return StagedEntry(state=state, entry=logged.entry, indexed_under=tuple(indexed_under))


def _with_stop(state: LogState, logged: StoredEntry) -> LogState:
    return replace(state, stops=state.stops.with_stop(state.policy, logged.position, logged.entry.at))


def _stage_final_entry(state: LogState, logged: StoredEntry, history: LogHistory) -> StagedEntry:
    """Compute the state after a commit or abort entry that the kernel has already verified."""
    entry = logged.entry
    still_open = dict(state.open_ceremonies)
    ended = still_open.pop(entry.ceremony or "")
    state = replace(state, open_ceremonies=still_open)
    if entry.type is EntryType.COMMIT:
        return _stage_commit(state, logged, ended, history)

    state = replace(state, interrupted=_with_interruptions(state, [ended], entry.at))
    indexed_under = indexing.keys_for_abort(entry, ended.ceremony)
    return StagedEntry(state=state, entry=entry, indexed_under=tuple(indexed_under))


def _stage_commit(
    state: LogState, logged: StoredEntry, ended: CeremonyState, history: LogHistory
) -> StagedEntry:
    # The kernel has counted the quorum, but it knows nothing about objections outside of this ceremony.
    request = ended.request
    check_vetoes(request, history)
    is_off = is_called_off(request, history, state.distrusted)
    require(not is_off, "break_glass.called_off", release=release_name(request))

    tracker = state.cosignatures.with_commit(logged.position, ended.ceremony, logged.entry.at)
    state = replace(state, cosignatures=tracker, outcome_bytes=state.outcome_bytes + request_bytes(request))
    if request.action is Action.REVOKE:
        state = replace(state, revocation_bytes=state.revocation_bytes + request_bytes(request))
    if not request.action.releases:
        state = _with_stop(state, logged)

    indexed_under = indexing.keys_for_commit(request, state.witness_state.head)
    return StagedEntry(state=state, entry=logged.entry, indexed_under=tuple(indexed_under))


def apply_note(staged: StagedEntry, history: LogHistory) -> StagedEntry:
    """Apply the declaration or cosignature in a staged note entry.

    Raises:
        QuorumsealError: The note is invalid or not allowed, and so must have no effect.
    """
    state = staged.state  # This state already includes the note, whose position is ``state.size - 1``.
    entry = staged.entry
    # A note can name a ceremony, but is never part of the chain of entries that ``previous`` links.
    require(entry.previous is None, "note.misplaced")
    if is_cosignature(entry):
        return _apply_cosignature(state, entry, history)

    # Any other note is a declaration, which must be validly signed, new, and logged under the right ceremony.
    declaration, key = open_declaration(read_body(entry, Envelope), state.policy)
    check_statement(declaration, key, state.policy, state.blocked, at=entry.at)
    check_new(declaration, history)
    expected_ceremony = declaration.request if isinstance(declaration, RequestDeclaration) else None
    require(entry.ceremony == expected_ceremony, "note.misplaced")

    if isinstance(declaration, KeyBlock):
        votes, blocked = add_block(
            declaration, key, state.policy, state.root, state.votes, state.blocked, at=entry.at
        )
        indexed_under = [index_keys.BLOCKS, *map(index_keys.blocked, sorted(blocked - state.blocked))]
        state = replace(state, votes=votes, blocked=blocked)
    elif isinstance(declaration, Veto):
        check_veto(declaration, key, state.policy)
        indexed_under = [index_keys.STOPS, index_keys.vetoes_by(key.id)]
        indexed_under += indexing.keys_for_veto(declaration, history)
        state = _with_stop(state, StoredEntry.of(state.size - 1, entry))
    else:
        ceremony = get_ceremony_state(declaration.request, state, history)
        check_declaration(declaration, ceremony, state.policy, state.settings, at=entry.at)
        indexed_under = indexing.keys_for_declaration(declaration, ceremony.request)
        # An ended ceremony is not in the state. It gets its declarations from the store when it is loaded.
        if ceremony.ending is None:
            logged_declaration = LoggedDeclaration(at=entry.at, declaration=declaration)
            ceremony = replace(ceremony, declared=(*ceremony.declared, logged_declaration))
            state = replace(state, open_ceremonies={**state.open_ceremonies, declaration.request: ceremony})

    indexed_under += [index_keys.statement(declaration.digest), index_keys.signed_by(key.id)]
    return StagedEntry(state=state, entry=entry, indexed_under=tuple(indexed_under))


def _apply_cosignature(state: LogState, entry: Entry, history: LogHistory) -> StagedEntry:
    """Credit a cosignature to the commits, the status entry, and the stops that were waiting for it.

    A cosignature signs a checkpoint, and so covers every entry before that checkpoint's end. For example, let
    entry 7 be a commit, entry 8 a status, and entry 9 a veto. A witness's cosignature on the first nine
    entries (0 to 8) counts for the commit and the status, but the witness still lacks the veto.
    """
    # 1. The cosigner is a witness, or a publisher or holder, whose cosignature counts only for stops.
    require(entry.ceremony is None, "note.misplaced")
    cosignature = open_cosignature(entry, state.policy.log, cosigners_of(state.policy))
    require(cosignature.key.id not in state.blocked, "key.blocked")
    require(
        cosignature.at <= entry.at + MAX_CLOCK_SKEW, "cosignature.time", dated=cosignature.at, now=entry.at
    )

    # 2. The checkpoint must be one of this log. ``StagedEntry.save`` indexes a tree's root hash only while
    # something is waiting for cosignatures, so a checkpoint from any other time is refused too.
    end = state.first + cosignature.checkpoint.size
    trees = history.find(index_keys.tree(cosignature.checkpoint.root))
    require(any(stored.position == end - 1 for stored in trees), "cosignature.not_needed")

    # 3. Credit the covered commits that still await this cosigner. The later of the two times decides, so
    # that a cosignature does not count if it was either signed or logged after a commit's time ran out.
    name = cosignature.witness
    signed_at = max(cosignature.at, entry.at)
    covered = (commit for commit in state.cosignatures.commits if commit.position < end)
    credited_requests = frozenset(commit.request for commit in covered if commit.awaits(name, signed_at))
    tracker = state.cosignatures.with_commits_seen(name, credited_requests)

    # 4. Credit the newest covered status entry, if there is one. It must be under the active policy, and this
    # witness must not have cosigned it already. The tracker remembers this note, to build a status file.
    # The first ``lacks_status`` only saves a lookup if the witness has the log's newest status. The second
    # one decides, because the checkpoint may cover only an older status.
    is_witness = any(witness.name == name for witness in state.policy.log.witnesses)
    if is_witness and tracker.lacks_status(name, tracker.last_status):
        for status in history.find(index_keys.STATUSES, newest=1, before=end):
            if status.entry.policy == state.policy.digest and tracker.lacks_status(name, status.position):
                cosigned_status = CosignedStatus(witness=name, status=status.position, note=state.size - 1)
                tracker = tracker.with_status_seen(cosigned_status, state.policy.log.threshold)

    # 5. The cosigner now has the newest covered stop, and with it all earlier stops.
    stops = state.stops
    if newest_stop := history.find(index_keys.STOPS, newest=1, before=end):
        stops = stops.with_cosignature(name, newest_stop[0].position)

    # 6. Refuse a cosignature that changed nothing, so that repeated cosignatures cannot fill the log.
    has_effect = tracker != state.cosignatures or stops != state.stops
    require(has_effect, "cosignature.not_needed")

    state = replace(state, cosignatures=tracker, stops=stops)
    index_key = index_keys.COSIGNATURES if is_witness else index_keys.CONFIRMATIONS
    indexed_under = (index_key, *map(index_keys.ceremony, sorted(credited_requests)))
    return StagedEntry(state=state, entry=entry, indexed_under=indexed_under)
