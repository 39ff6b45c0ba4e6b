# SPDX-License-Identifier: Apache-2.0
"""Finds the versions that may have unfinished work, without reading the whole log.

The result can include versions that turn out to be finished. Only ``duties`` decides who owes what.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from itertools import takewhile

from quorumseal.kernel.entries import EntryType, read_body
from quorumseal.kernel.statements import MAX_OPEN_TIME, Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay import index_keys
from quorumseal.replay.ceremony_state import approved_request, request_in
from quorumseal.replay.key_blocks import listed_keys
from quorumseal.replay.log_state import LogState
from quorumseal.replay.log_store import LogHistory, StoredEntry, find_backward
from quorumseal.replay.receipts import MAX_REQUEST_AGE, published_targets
from quorumseal.replay.statement_checks import read_declaration
from quorumseal.replay.vetoes import read_veto
from quorumseal.statements.notes import Declaration, DeliveryOutcome, GoAhead, Receipt, Report
from quorumseal.statements.policy_settings import products_of


def find_unfinished_versions(state: LogState, history: LogHistory, *, at: datetime) -> list[tuple[str, str]]:
    """Return pairs of a product and a version. The caller adds those for which it has ``UnloggedFacts``."""
    requests = [ceremony.request for ceremony in state.open_ceremonies.values()]
    unwitnessed = (index_keys.statement(commit.request) for commit in state.cosignatures.commits)
    requests += [request_in(history.find(index_key)[0]) for index_key in unwitnessed]

    for product in sorted(products_of(state.policy)):
        requests += _find_emergencies(product, history, at)
        requests += _find_undelivered(product, state, history, at)
        requests += _find_not_withdrawn(product, history, at)
    requests += _find_vetoed(history)
    requests += _find_affected_by_revoked_keys(state, history)

    versions = [(request.product, request.version) for request in requests]
    in_time = (interruption for interruption in state.interrupted if at < interruption.deadline)
    versions += [(interruption.product, interruption.version) for interruption in in_time]
    return list(dict.fromkeys(versions))


def _find_emergencies(product: str, history: LogHistory, at: datetime) -> Iterator[Request]:
    for commit in history.find(index_keys.break_glass(product)):
        is_recent = at < commit.entry.at + MAX_OPEN_TIME
        if is_recent or not _has_report(commit, history):
            yield approved_request(history, commit)


def _has_report(commit: StoredEntry, history: LogHistory) -> bool:
    return any(isinstance(declaration, Report) for declaration in _declarations(commit, history))


def _find_undelivered(product: str, state: LogState, history: LogHistory, at: datetime) -> Iterator[Request]:
    targets = {target.name for target in published_targets(state.settings, product)}
    if not targets:
        return

    commits = find_backward(history, index_keys.released(product))
    for commit in _recent(commits, MAX_REQUEST_AGE, at):
        delivered = set[str]()
        for declaration in _declarations(commit, history):
            if isinstance(declaration, GoAhead):
                delivered.clear()  # A go-ahead repeats the delivery of an image.
            elif isinstance(declaration, Receipt) and declaration.outcome is DeliveryOutcome.DELIVERED:
                delivered.add(declaration.target)

        if not targets <= delivered:
            yield approved_request(history, commit)


def _find_not_withdrawn(product: str, history: LogHistory, at: datetime) -> Iterator[Request]:
    for stop in _recent(find_backward(history, index_keys.revocations(product)), MAX_REQUEST_AGE, at):
        version = approved_request(history, stop).version
        for commit in history.find(index_keys.released(product, version)):
            declarations = _declarations(commit, history)
            receipts = (declaration for declaration in declarations if isinstance(declaration, Receipt))
            if any(receipt.outcome is DeliveryOutcome.NOT_WITHDRAWN for receipt in receipts):
                yield approved_request(history, commit)


def _find_vetoed(history: LogHistory) -> Iterator[Request]:
    for stored in history.find(index_keys.LATE_VETOES):
        veto = read_veto(stored, history)
        (commit,) = history.find(index_keys.released(veto.product, veto.version), newest=1)
        yield approved_request(history, commit)


def _find_affected_by_revoked_keys(state: LogState, history: LogHistory) -> Iterator[Request]:
    """A key affects only the releases after its last trusted commit entry, and before a policy dropped it."""
    listed = listed_keys(state.policy, state.root)
    for key in state.policy.revoked_keys:
        last_trusted = history.find(index_keys.head(key.good_until), newest=1)
        dropped = () if key.id in listed else history.find(index_keys.listing(key.id), newest=1)
        after = last_trusted[0].position if last_trusted else -1
        before = dropped[0].position if dropped else None
        for commit in find_backward(history, index_keys.COMMITS, after=after, before=before):
            yield approved_request(history, commit)


def _recent(newest_first: Iterable[StoredEntry], age: timedelta, at: datetime) -> Iterator[StoredEntry]:
    return takewhile(lambda stored: at < stored.entry.at + age, newest_first)


def _declarations(commit: StoredEntry, history: LogHistory) -> Iterator[Declaration]:
    """Yield the declarations that follow a commit. Their signatures were verified when they were stored."""
    for stored in history.find(index_keys.ceremony(commit.entry.ceremony or "")):
        is_declaration = stored.entry.type is EntryType.NOTE and bool(stored.entry.ceremony)
        if is_declaration and stored.position > commit.position:
            yield read_declaration(read_body(stored.entry, Envelope).payload)
