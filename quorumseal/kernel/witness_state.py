# SPDX-License-Identifier: Apache-2.0
"""What a witness checks before it cosigns (W): the little that only a reader of the whole log can know.

The coordinator and the audit run the same.  No consumer loads it.
"""

from collections.abc import Mapping
from datetime import datetime

from quorumseal.errors import require
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.ceremony import Ceremony, add_decision, check_continues, open_ceremony
from quorumseal.kernel.commit import commit_ceremony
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
    """The outcomes of earlier logs, in the first entry of a log."""


class WitnessState(Frozen):
    """What is open, and one outcome for each commit; not the log itself."""

    policy: Policy
    """The one in force."""
    tree: Frontier
    at: datetime
    """Of the last entry."""
    open: Mapping[str, Ceremony]
    opened: Mapping[str, datetime]
    """Each request under this policy with its expiry, at least until then."""
    outcomes: tuple[Outcome, ...]
    head: str
    settled: int
    """How many outcomes there were at the last policy entry."""

    @property
    def checkpoint(self) -> Checkpoint:
        """The only one that its witness may cosign now."""
        return Checkpoint(self.policy.log.origin, self.tree.size, self.tree.root())


def open_ledger(entry: Entry, pinned: str, *, at: datetime) -> WitnessState:
    """Return the ledger after the first entry that a witness reads."""
    require(entry.type is EntryType.POLICY, "log.policy")
    body = read_body(entry, PolicyEntryBody)
    witness_state = _begin_log(open_policy(body.signed, pinned), body.inherited, entry)
    return _record(witness_state, entry, at)


def append(witness_state: WitnessState, entry: Entry, *, at: datetime) -> WitnessState:
    """Return the ledger after one more entry, of this log or as the first of the next."""
    require(witness_state.at <= entry.at, "log.time")  # W1
    match entry.type:
        case EntryType.POLICY:
            witness_state = _adopt(witness_state, entry)
        case EntryType.STATEMENT if entry.previous is None:
            witness_state = _open(witness_state, entry)
        case EntryType.STATEMENT | EntryType.COMMIT | EntryType.ABORT:
            witness_state = _continue(witness_state, entry)
        case EntryType.STATUS:
            require(entry.holds_head(witness_state.head), "log.status")  # W4
        case _:
            pass  # a note, for the coordinator's own rules
    return _record(witness_state, entry, at)


def _record(witness_state: WitnessState, entry: Entry, at: datetime) -> WitnessState:
    # W1.
    require(entry.at - MAX_CLOCK_SKEW <= at, "log.time")
    require(entry.policy == witness_state.policy.digest, "log.policy")
    tree, _ = witness_state.tree.extend([leaf_hash(entry.data)])
    return replace(witness_state, tree=tree, at=entry.at)


def _adopt(witness_state: WitnessState, entry: Entry) -> WitnessState:
    body, old = read_body(entry, PolicyEntryBody), witness_state.policy
    new = open_policy(body.signed, old.root)

    # W5.  Policies may have been lost with the log, but no revocation, and no release by accident.
    if new.log.origin != old.log.origin:
        require(new.history[: len(old.lineage)] == old.lineage, "log.policy")
        running = {
            outcome
            for outcome in witness_state.outcomes
            if outcome.revocation and outcome.revocation.holds_at(entry.at)
        }
        require(
            {*running, *witness_state.outcomes[witness_state.settled :]} <= set(body.inherited),
            "log.outcomes",
        )
        return _begin_log(new, body.inherited, entry)

    # W2.  A draft may be older than the newest outcomes, but by one policy at most: see V3.
    heads = heads_of(witness_state.outcomes)
    require(new.history == old.lineage, "log.policy")
    require(new.seen in heads[witness_state.settled :] and not body.inherited, "log.outcomes")
    _check_good_until(new, heads)
    return replace(witness_state, policy=new, open={}, opened={}, settled=len(witness_state.outcomes))


def _begin_log(policy: Policy, inherited: tuple[Outcome, ...], entry: Entry) -> WitnessState:
    """W5.  The root has signed what is inherited, by its head."""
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
        settled=len(inherited),
    )


def _check_good_until(policy: Policy, heads: tuple[str, ...]) -> None:
    """Refuse a head of another list: verifiers would refuse every release that the key ever approved."""
    require({key.good_until for key in policy.revoked_keys} <= set(heads), "log.outcomes")


def _open(witness_state: WitnessState, entry: Entry) -> WitnessState:
    """W3.  A request that opened again would leave its veto behind."""
    ceremony = open_ceremony(witness_state.policy, entry)
    request = ceremony.request
    require(request.digest not in witness_state.opened and entry.at < request.expires, "log.ceremony")
    unexpired = {name: expires for name, expires in witness_state.opened.items() if entry.at < expires}
    return replace(
        witness_state,
        open={**witness_state.open, request.digest: ceremony},
        opened={**unexpired, request.digest: request.expires},
    )


def _continue(witness_state: WitnessState, entry: Entry) -> WitnessState:
    """W3.  No commit is skipped, or a witness that cannot read one would keep another list of outcomes."""
    name = entry.ceremony or ""
    require(name in witness_state.open, "log.ceremony")
    others = dict(witness_state.open)
    ceremony = others.pop(name)
    if entry.type is EntryType.ABORT:
        check_continues(ceremony, entry)
        return replace(witness_state, open=others)
    require(entry.at < ceremony.request.expires, "log.ceremony")
    if entry.type is EntryType.STATEMENT:
        return replace(witness_state, open={**others, name: add_decision(ceremony, entry)})
    outcome = commit_ceremony(ceremony, entry).outcome
    outcomes, head = (*witness_state.outcomes, outcome), next_head(witness_state.head, outcome)
    return replace(witness_state, open=others, outcomes=outcomes, head=head)
