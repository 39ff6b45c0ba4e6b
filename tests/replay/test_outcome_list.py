# SPDX-License-Identifier: Apache-2.0
"""Tests that reading stored entries and inherited outcomes on demand gives the kernel's results."""

from unittest.mock import Mock, patch

import pytest

from quorumseal.errors import FormatError, QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, Outcome, Revocation, heads_of, read_entry
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay import index_keys, policy_lookup
from quorumseal.replay.log_state import outcomes_of, revocations_of
from quorumseal.replay.log_store import MemoryStore, StoredEntry
from quorumseal.replay.outcome_list import outcome_of
from quorumseal.replay.policy_lookup import LoggedPolicy, load_policy, policy_with_digest
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from tests.harness.documents import START
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log

FILES = frozenset({bytes(32), b"\x01" * 32})
RELEASE = Outcome(commit=digest_of(b"1"))
OTHER_RELEASE = Outcome(commit=digest_of(b"2"))
REVOCATION = Outcome(
    commit=digest_of(b"3"), revocation=Revocation(product="app", version="1.0", artifacts=FILES)
)
HOLD = Outcome(
    commit=digest_of(b"4"),
    revocation=Revocation(product="app", version="2.0", artifacts=frozenset(), until=START),
)


def org_that_inherited(*outcomes: Outcome) -> InMemoryOrg:
    """Start a log with arbitrary outcomes, which only the kernel checks."""
    org = InMemoryOrg()
    proposal = org.propose(log=witnessed_log(origin="acme/2"), seen=heads_of(outcomes)[-1])
    with patch("quorumseal.replay.appending._check_new_log"):
        org.force_policy(replace(proposal, inherited=outcomes))
    return org


@pytest.mark.parametrize(
    "outcomes",
    [
        pytest.param((), id="nothing"),
        pytest.param((RELEASE,), id="one release"),
        pytest.param((REVOCATION, HOLD), id="only revocations"),
        pytest.param((RELEASE, REVOCATION, HOLD, OTHER_RELEASE), id="mixed"),
        pytest.param((RELEASE, HOLD, RELEASE), id="a repeated commit"),
    ],
)
def test_inherited_outcomes_match_the_list_that_the_kernel_verified(outcomes: tuple[Outcome, ...]) -> None:
    org = org_that_inherited(*outcomes)
    inherited = org.state.inherited
    commits = [outcome.commit for outcome in outcomes]
    assert outcomes_of(org.state, org.store) == outcomes
    assert inherited.revocations == tuple(outcome for outcome in outcomes if outcome.revocation)
    heads = {head: count for count, head in enumerate(heads_of(outcomes))}
    assert inherited.places == heads | {commit: commits.index(commit) + 1 for commit in commits}


def test_loading_a_state_and_its_revocations_parses_no_inherited_release(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = org_that_inherited(RELEASE, REVOCATION)
    snapshot = write_snapshot(org.state)
    find = MemoryStore.find
    parsed = []

    def read(data: bytes) -> Entry:
        parsed.append(data)
        return read_entry(data)

    def find_unparsed(store: MemoryStore, index_key: str, **bounds: int | None) -> list[StoredEntry]:
        return [
            StoredEntry(stored.position, stored.data, read) for stored in find(store, index_key, **bounds)
        ]

    monkeypatch.setattr(MemoryStore, "find", find_unparsed)
    monkeypatch.setattr(policy_lookup, "read_entry", read)
    policy_lookup._read_signed.cache_clear()
    state = read_snapshot(snapshot, org.store)
    assert revocations_of(state, org.store) == (REVOCATION,)
    assert [RELEASE.commit.encode() in data for data in parsed] == [False]
    assert not {"outcomes", "places"} & vars(state.inherited).keys()


def test_a_damaged_revocation_is_an_error_and_does_not_pass_for_a_release() -> None:
    inherited = org_that_inherited(RELEASE, REVOCATION).state.inherited
    damaged = replace(inherited, serialized=inherited.serialized.replace(b"}}", b" }"))
    with pytest.raises(FormatError):
        _ = damaged.revocations


@pytest.mark.parametrize("part", [b'"inherited"', b'],"policy":{'])
def test_a_damaged_policy_entry_is_an_error(part: bytes) -> None:
    (stored,) = InMemoryOrg().store.find(index_keys.POLICIES)
    with pytest.raises(QuorumsealError) as raised:
        LoggedPolicy.of(StoredEntry(0, stored.data.replace(part, b"")))
    assert raised.value.code == "format.malformed"


def test_a_stored_entry_is_parsed_once_and_only_when_it_is_used() -> None:
    original = InMemoryOrg().store.entries[0]
    read = Mock(side_effect=read_entry)
    stored = StoredEntry(0, original.data, read)
    assert {stored} == {original}
    assert stored not in (StoredEntry(1, original.data), StoredEntry(0, b"{}"), original.data)
    read.assert_not_called()
    assert [stored.entry, stored.entry] == [original.entry] * 2
    read.assert_called_once()


def test_the_cache_of_policies_is_bounded_and_returns_the_policy_with_the_digest(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = InMemoryOrg()
    first = org.state.policy
    org.change(log=witnessed_log(origin="acme/2"))
    monkeypatch.setattr(policy_lookup, "MAX_CACHED_POLICIES", 1)
    policy_lookup._policy_cache.clear()
    for policy in (first, first, org.state.policy, first):
        assert policy_with_digest(org.store, policy.digest) == policy
        assert [*policy_lookup._policy_cache] == [policy.digest]
        assert load_policy(org.store, policy.digest).entry.policy == policy.digest


def test_the_outcome_of_a_ceremony_is_the_one_that_the_log_lists() -> None:
    org = InMemoryOrg()
    requests = org.release(), org.release(action="revoke")
    found = tuple(outcome_of(org.ceremony_state_of(request)) for request in requests)
    assert found == outcomes_of(org.state, org.store)


@pytest.mark.parametrize("entry", [b"{}", b'{"body":{"inherited":[', b'],"policy":{"body":{"inherited":['])
def test_an_entry_without_a_list_of_inherited_outcomes_is_malformed(entry: bytes) -> None:
    with pytest.raises(QuorumsealError) as refused:
        policy_lookup.locate_inherited(entry)
    assert refused.value.code == "format.malformed"
