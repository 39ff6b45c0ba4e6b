# SPDX-License-Identifier: Apache-2.0
"""The lost end of a log as it is stored again: its tree, its checkpoints, and the lists."""

from collections.abc import Iterable, Mapping, Sequence

from coordinator.errors import LogKeyError
from coordinator.log.outlines import ceremony_row
from coordinator.log.policies import LogKeys, Policies
from coordinator.log.status_file import due_publications
from coordinator.recovery.found_entries import returned_rows
from coordinator.storage import Append, CeremonyRow, CheckpointRow, EntryRow, LogHead, Storage
from quorumseal.proofs.log.merkle import Node
from quorumseal.proofs.log.note import Checkpoint, sign_checkpoint
from quorumseal.rules.entries.chain import Chain
from quorumseal.rules.entries.entries import (
    CONCLUSIONS,
    PUBLISHED_CONCLUSIONS,
    Entry,
    EntryType,
    read_entry,
    read_policy_entry,
)
from quorumseal.rules.entries.lost_entries import read_leaf_hash
from quorumseal.rules.entries.organisation_chain import OrganisationChain, replay_organisation
from quorumseal.rules.policy.log import Log
from quorumseal.rules.policy.policy import Kind
from quorumseal.rules.statements.document import read_statement
from quorumseal.value import Value


class RebuiltLog(Value):
    """A log up to the largest checkpoint that was shown."""

    append: Append
    policies: Policies
    chains: Mapping[str, Chain]
    unsigned: int
    """How many checkpoints were not signed again, since their key is gone."""


def rebuild_log(
    storage: Storage,
    log_keys: LogKeys,
    head: LogHead,
    rows: Sequence[EntryRow],
    *,
    destinations: Sequence[str],
) -> RebuiltLog:
    """Return what must be stored so that the log has these entries after its end."""
    entries = {row.index: read_entry(row.payload) for row in rows if not row.lost}
    returned = {row.index: row for row in returned_rows(entries.values())}
    rows = [returned.pop(row.index, row) for row in rows]
    before = [row.payload for row in storage.log.declarations()]
    chain = replay_organisation([*before, *(e.payload for e in entries.values() if e.ceremony is None)])
    policies = Policies(storage)
    policies.replace_chain(chain)
    frontier, nodes, checkpoints, unsigned = head.frontier, list[Node](), list[CheckpointRow](), 0
    adopted = {row.index for row in rows if row.type == EntryType.POLICY}
    for row, log in zip(rows, _logs_after(chain, rows), strict=True):
        frontier, more = frontier.extend([read_leaf_hash(row.payload)])
        nodes += more
        checkpoint = Checkpoint(log.origin, frontier.size, frontier.root())
        try:
            note = sign_checkpoint(checkpoint, log_keys.key_at(log, frontier.size))
        except LogKeyError:
            if frontier.size in adopted:  # without this checkpoint no later bundle would verify
                raise
            unsigned += 1
        else:
            checkpoints.append(CheckpointRow(checkpoint.size, checkpoint.root, note))
    chains, opened, moved = _ceremonies(storage, policies, [*rows, *returned.values()])
    last = [*entries.values()][-1].at if entries else head.at
    append = Append(
        before=head,
        after=LogHead(frontier=frontier, root=frontier.root(), at=last),
        entries=rows,
        nodes=nodes,
        checkpoints=checkpoints,
        opened=opened,
        moved=moved,
        returned=[*returned.values()],
        outbox=due_publications(_published(rows, [*opened, *moved]), destinations, at=last),
        evidence=_evidence(entries.values()),
        recovers=True,
    )
    return RebuiltLog(append=append, policies=policies, chains=chains, unsigned=unsigned)


def _logs_after(chain: OrganisationChain, rows: Sequence[EntryRow]) -> list[Log]:
    """Return the log as the policy in force after each entry has it."""
    new = [
        read_policy_entry(read_entry(row.payload)).policy.log for row in rows if row.type == EntryType.POLICY
    ]
    known = [policy.policy.log for policy in chain.policies]
    current, following = known[len(known) - len(new) - 1], iter(new)
    logs = []
    for row in rows:
        if row.type == EntryType.POLICY:
            current = next(following)
        logs.append(current)
    return logs


def _ceremonies(
    storage: Storage, policies: Policies, rows: Sequence[EntryRow]
) -> tuple[dict[str, Chain], list[CeremonyRow], list[CeremonyRow]]:
    names: dict[str, list[EntryRow]] = {}
    for row in rows:
        if row.ceremony:
            names.setdefault(row.ceremony, []).append(row)
    stored = storage.log.chains(names)
    chains, opened, moved = dict[str, Chain](), list[CeremonyRow](), list[CeremonyRow]()
    for name, new in names.items():
        every = [*stored.get(name, []), *new]
        concluded = next((row.index for row in every if row.type in CONCLUSIONS), None)
        chains[name] = policies.replay(every)
        ceremony = ceremony_row(chains[name], every[0].index, concluded)
        (moved if name in stored else opened).append(ceremony)
    return chains, opened, moved


def _evidence(entries: Iterable[Entry]) -> list[str]:
    openings = (entry for entry in entries if entry.type is EntryType.OPENED)
    requests = (read_statement(opening.envelope.payload) for opening in openings)
    return sorted({each.digest for request in requests for each in getattr(request, "evidence", ())})


def _published(rows: Sequence[EntryRow], ceremonies: Sequence[CeremonyRow]) -> list[tuple[str, Kind]]:
    """Return the releases that lost entries approved; publishing a bundle again changes nothing."""
    ended = {row.ceremony for row in rows if row.type in PUBLISHED_CONCLUSIONS}
    return [(row.ceremony, Kind(row.kind)) for row in ceremonies if row.ceremony in ended]
