# SPDX-License-Identifier: Apache-2.0
"""The checks that a witness runs on each log entry before it cosigns (specification rules W1 to W5).

These rules cover what only a reader of the whole log can know: that a commit includes every decision that was
logged in its ceremony, that a request is not reopened to escape a veto, and that a status entry reflects all
outcomes. Witnesses, the coordinator, and the audit all run these checks, but a consumer who verifies a
release does not.
"""

from collections.abc import Callable, Mapping
from datetime import datetime

from quorumseal.errors import require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.approval_checks import commit_ceremony
from quorumseal.kernel.ceremony import Ceremony, add_decision, check_continues, open_ceremony
from quorumseal.kernel.documents import MAX_CLOCK_SKEW
from quorumseal.kernel.entries import Entry, EntryType, Outcome, heads_of, next_head, read_body
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.root_chain import SignedPolicy, open_policy
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.strict_json.objects import Inline, JsonObject


class PolicyEntryBody(JsonObject):
    """The body of a policy entry."""

    signed: Inline[SignedPolicy]
    inherited: tuple[Outcome, ...]
    """The outcomes carried over from earlier logs. This is empty except in the first entry of a log."""


class WitnessState(Frozen):
    """What a witness needs in order to check the next entry. It does not include the entries themselves."""

    policy: Policy
    """The active policy."""
    tree: Frontier
    at: datetime
    """The time of the latest entry."""
    open: Mapping[str, Ceremony]
    """The ceremonies that have not ended, keyed by request digest."""
    opened: Mapping[str, datetime]
    """The expiry of each request opened under this policy, by digest. Expired requests may be dropped."""
    outcomes: tuple[Outcome, ...]
    head: str
    settled: str
    """The head that the list of outcomes had when the active policy was logged."""

    @property
    def checkpoint(self) -> Checkpoint:
        """The checkpoint after the latest entry, which is the only checkpoint that the witness may cosign."""
        return Checkpoint(self.policy.log.origin, self.tree.size, self.tree.root())


class OutcomeSource(Frozen):
    """Access to a log's outcomes, so that a witness can keep them in a database instead of in its state."""

    load: Callable[[], tuple[Outcome, ...]]
    """Returns all outcomes. Only a policy that starts a new log or sets a new ``good_until`` needs them."""
    rank: Callable[[str], int]
    """Given a head that a commit in this log produced, returns a positive number that grows with each commit.

    The result for an inherited or unknown head must be lower than for all of those heads, and must not be
    higher than for the last inherited head.
    """

    @classmethod
    def of(cls, outcomes: tuple[Outcome, ...]) -> OutcomeSource:
        """Return the source for a list that is in memory."""
        ranks = {head: count for count, head in enumerate(heads_of(outcomes))}
        return cls(load=lambda: outcomes, rank=lambda head: ranks.get(head, 0))

    def is_current(self, head: str, settled: str) -> bool:
        """Return whether ``head`` is the head ``settled`` or a later head."""
        return head == settled or self.rank(head) > self.rank(settled)

    def required_in_new_log(self, settled: str, at: datetime) -> set[Outcome]:
        """Return the outcomes after the head ``settled``, and the revocations that are still in effect."""
        outcomes = self.load()
        active = (
            outcome for outcome in outcomes if outcome.revocation and outcome.revocation.is_active_at(at)
        )
        settled_count = heads_of(outcomes).index(settled)
        return {*active, *outcomes[settled_count:]}


def open_witness_state(entry: Entry, pinned: str, *, at: datetime) -> WitnessState:
    """Check the first entry that a witness reads, and return the witness's initial state.

    The entry must contain a policy that was signed by the root with the digest ``pinned``, or by a successor.
    """
    require(entry.type is EntryType.POLICY, "log.policy")
    body = read_body(entry, PolicyEntryBody)
    policy = open_policy(body.signed, pinned)

    witness_state = _begin_log(policy, body.inherited, entry)
    return _record(witness_state, entry, at)


def append(
    witness_state: WitnessState, entry: Entry, *, at: datetime, source: OutcomeSource | None = None
) -> WitnessState:
    """Check the next entry, which may also start a new log, and return the updated state.

    ``at`` is the current time according to the witness's own clock. A witness that drops the outcomes from
    its state must pass them as ``source``.

    Raises:
        QuorumsealError: The entry breaks a rule, so the witness must not cosign a checkpoint that includes
            it.
    """
    require(witness_state.at <= entry.at, "log.time")  # W1

    match entry.type:
        case EntryType.POLICY:
            source = source or OutcomeSource.of(witness_state.outcomes)
            witness_state = _adopt_policy(witness_state, entry, source)
        case EntryType.STATEMENT if entry.previous is None:
            witness_state = _apply_request(witness_state, entry)
        case EntryType.STATEMENT | EntryType.COMMIT | EntryType.ABORT:
            witness_state = _continue_ceremony(witness_state, entry)
        case EntryType.STATUS:
            require(entry.records_head(witness_state.head), "log.status")  # W4
        case _:
            pass  # Only W1 applies to notes, which exist for the coordinator's own rules.

    return _record(witness_state, entry, at)


def _record(witness_state: WitnessState, entry: Entry, at: datetime) -> WitnessState:
    """Check an entry's time and policy (specification rule W1), and add the entry to the Merkle tree."""
    require(entry.at - MAX_CLOCK_SKEW <= at, "log.time")
    require(entry.policy == witness_state.policy.digest, "log.policy")

    tree, _ = witness_state.tree.extend([leaf_hash(entry.data)])
    return replace(witness_state, tree=tree, at=entry.at)


def _adopt_policy(witness_state: WitnessState, entry: Entry, source: OutcomeSource) -> WitnessState:
    body = read_body(entry, PolicyEntryBody)
    old = witness_state.policy
    new = open_policy(body.signed, old.root)

    # A new origin starts a new log (W5). Policies may have been lost with the old log, but the new log must
    # inherit every revocation that is still in effect, and every outcome since the last policy entry.
    if new.log.origin != old.log.origin:
        require(new.history[: len(old.lineage)] == old.lineage, "log.policy")
        required = source.required_in_new_log(witness_state.settled, entry.at)
        require(required <= set(body.inherited), "log.outcomes")
        return _begin_log(new, body.inherited, entry)

    # Outcomes can be added while a policy is being signed, so ``seen`` may lag behind. It must still cover
    # all outcomes before the previous policy entry (W2), which V3 relies on.
    require(new.history == old.lineage, "log.policy")
    require(source.is_current(new.seen, witness_state.settled), "log.outcomes")
    require(not body.inherited, "log.outcomes")
    if has_new_cutoff(old, new):
        _check_good_until(new, heads_of(source.load()))

    return replace(witness_state, policy=new, open={}, opened={}, settled=witness_state.head)


def _begin_log(policy: Policy, inherited: tuple[Outcome, ...], entry: Entry) -> WitnessState:
    """Start a new log (specification rule W5).

    The hash in the policy's ``seen`` field authenticates the inherited outcomes.
    """
    heads = heads_of(inherited)
    require(policy.seen == heads[-1], "log.outcomes")
    _check_good_until(policy, heads)

    return WitnessState(
        policy=policy,
        tree=Frontier(),
        at=entry.at,
        open={},
        opened={},
        outcomes=inherited,
        head=heads[-1],
        settled=heads[-1],
    )


def has_new_cutoff(old: Policy, new: Policy) -> bool:
    """Return whether a policy has a ``good_until`` that was not checked with its predecessor."""
    old_cutoffs = {key.good_until for key in old.revoked_keys}
    return any(key.good_until not in old_cutoffs for key in new.revoked_keys)


def _check_good_until(policy: Policy, heads: tuple[str, ...]) -> None:
    """Require each revoked key's ``good_until`` to be the hash of a prefix of this log's list of outcomes.

    Given any other hash, verifiers would treat the key as revoked for every release that it ever approved.
    """
    require({key.good_until for key in policy.revoked_keys} <= set(heads), "log.outcomes")


def _apply_request(witness_state: WitnessState, entry: Entry) -> WitnessState:
    """Open a ceremony (specification rule W3).

    A request can be opened only once, because reopening it would discard a veto.
    """
    ceremony = open_ceremony(witness_state.policy, entry)
    request = ceremony.request
    require(request.digest not in witness_state.opened, "log.ceremony")
    require(entry.at < request.expires, "log.ceremony")

    unexpired = {digest: expires for digest, expires in witness_state.opened.items() if entry.at < expires}
    return replace(
        witness_state,
        open={**witness_state.open, request.digest: ceremony},
        opened={**unexpired, request.digest: request.expires},
    )


def _continue_ceremony(witness_state: WitnessState, entry: Entry) -> WitnessState:
    """Apply a decision, commit, or abort to an open ceremony (specification rule W3).

    An invalid commit is an error and is never skipped. Otherwise, a witness that could not verify the commit
    would end up with a different list of outcomes than the other witnesses.
    """
    digest = entry.ceremony or ""
    require(digest in witness_state.open, "log.ceremony")
    others = dict(witness_state.open)
    ceremony = others.pop(digest)

    if entry.type is EntryType.ABORT:
        check_continues(ceremony, entry)
        return replace(witness_state, open=others)

    require(entry.at < ceremony.request.expires, "log.ceremony")
    if entry.type is EntryType.STATEMENT:
        ceremony = add_decision(ceremony, entry)
        return replace(witness_state, open={**others, digest: ceremony})

    outcome = commit_ceremony(ceremony, entry).outcome
    outcomes = (*witness_state.outcomes, outcome)
    head = next_head(witness_state.head, outcome)
    return replace(witness_state, open=others, outcomes=outcomes, head=head)
