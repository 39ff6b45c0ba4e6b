# SPDX-License-Identifier: Apache-2.0
"""A reader that skips old logs notices a reused version, and a coordinator cannot falsify the list."""

from copy import copy

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.replay import index_keys
from quorumseal.replay.earlier_releases import (
    EarlierReleases,
    find_unlisted_gap,
    has_gap_since,
    is_only_in_earlier_log,
    list_earlier_releases,
)
from quorumseal.replay.log_state import append_entry, start_log
from quorumseal.replay.log_store import MemoryStore
from quorumseal.replay.policy_lookup import policies_changing
from quorumseal.rules.proposals import Proposal, build_signed_policy
from tests.harness.documents import MINUTE, subject
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.kernel.results import OK
from tests.rules.submission_helpers import asks


def old_org() -> InMemoryOrg:
    """Return an organization that released 1.0 and 2.0-RC, revoked 1.0, and never approved 3.0."""
    org = InMemoryOrg()
    org.release("1.0")
    org.release("2.0-RC")
    org.release("1.0", "revoke")
    org.submit_request(version="3.0")
    return org


def plan_log(org: InMemoryOrg, origin: str = "acme/2", digest_origin: str | None = None) -> Proposal:
    """Return the administrators' proposal for a new log, which states the digest of the true list."""
    digest = list_earlier_releases(org.store).digest_for(digest_origin or origin)
    notes = replace(org.settings, earlier_releases=digest).to_json()
    return org.propose(log=witnessed_log(origin=origin), notes=notes)


def log_without_list(org: InMemoryOrg, proposal: Proposal) -> None:
    """Append only the policy entry, so that the test can choose the next entry as a hostile coordinator."""
    body = PolicyEntryBody(signed=build_signed_policy(proposal, org.state), inherited=proposal.inherited)
    entry = Entry(type=EntryType.POLICY, at=org.now, policy=proposal.policy.digest, body=body.to_json())
    org.state = append_entry(org.state, entry, org.store, at=org.now)


def skipping_old_logs(org: InMemoryOrg) -> InMemoryOrg:
    """Return the organization as it appears to a reader of only the current log."""
    reader, (first, *rest) = copy(org), (stored.entry for stored in org.store.entries[org.state.first :])
    reader.store = MemoryStore()
    reader.state = start_log(first, reader.store, pinned=None, at=org.now)
    for entry in rest:
        reader.state = append_entry(reader.state, entry, reader.store, at=org.now)
    return reader


def has_list(org: InMemoryOrg) -> bool:
    """Return whether the current log has a valid list, on which readers with and without old logs agree."""
    found = org.store.find(index_keys.EARLIER_RELEASES)
    is_accepted = any(stored.position > org.state.first for stored in found)
    assert (find_unlisted_gap(skipping_old_logs(org).store) is None) == is_accepted
    return is_accepted


def test_the_list_has_exactly_the_released_products_and_versions() -> None:
    org = old_org()
    org.adopt(plan_log(org))
    reader = skipping_old_logs(org).store
    versions = (None, "1.0", "2.0-RC", "2.0-rc", "2.0", "3.0")
    listed = [version for version in versions if is_only_in_earlier_log(reader, "widget", version)]
    assert listed == [None, "1.0", "2.0-RC", "2.0-rc"]
    assert not is_only_in_earlier_log(reader, "gadget")
    assert not is_only_in_earlier_log(reader, "gadget", "1.0")
    assert has_list(org)
    assert policies_changing(reader, "alice")
    assert find_unlisted_gap(org.store) is None


@pytest.mark.parametrize("logs_list", [True, False])
def test_a_reader_notices_releases_that_were_cut_from_a_finished_log(logs_list: bool) -> None:
    org = old_org()
    org.adopt(plan_log(org))
    reader = skipping_old_logs(org)
    org.release("4.0")
    started_at, proposal = org.now, plan_log(org, "acme/3")
    assert not has_gap_since(reader.store, started_at - MINUTE)
    if logs_list:
        org.adopt(proposal)
    else:
        log_without_list(org, proposal)
    for stored in org.store.entries[org.state.first :]:
        reader.state = append_entry(reader.state, stored.entry, reader.store, at=org.now)
    assert is_only_in_earlier_log(reader.store, "widget", "4.0") == logs_list
    assert (find_unlisted_gap(reader.store) is None) == logs_list
    assert has_gap_since(reader.store, started_at - MINUTE)
    assert not has_gap_since(org.store, started_at - MINUTE)


@pytest.mark.parametrize("action", ["release", "break-glass"])
def test_a_version_that_only_an_earlier_log_has_cannot_get_new_files(action: str) -> None:
    org = old_org()
    org.adopt(plan_log(org))
    reader, files = skipping_old_logs(org), (subject(content=b"backdoor"),)
    for version in ("2.0-RC", "2.0-rc"):
        assert (
            asks(reader, action=action, version=version, artifacts=files)
            == "request.version_used earlier_log"
        )
    assert asks(org, version="2.0-RC", artifacts=files) == "request.version_used other_files"
    assert asks(reader, version="3.0", artifacts=files) == OK


@pytest.mark.parametrize("action", ["revoke", "hold"])
def test_withholding_an_earlier_log_cannot_prevent_a_revocation(action: str) -> None:
    org = old_org()
    org.adopt(plan_log(org))
    reader = skipping_old_logs(org)
    assert asks(reader, action=action, version="2.0-RC") == OK
    assert asks(reader, action=action, version="3.0") == "release.unknown"


def test_each_list_continues_the_previous_list_also_across_a_log_without_one() -> None:
    org = old_org()
    org.adopt(plan_log(org))
    org.release("4.0")
    reader = skipping_old_logs(org)
    assert not is_only_in_earlier_log(reader.store, "widget")
    assert list_earlier_releases(reader.store) == list_earlier_releases(org.store)
    log_without_list(org, plan_log(org, "acme/3"))
    assert not has_list(org)
    org.release("5.0")
    org.adopt(plan_log(org, "acme/4"))
    store = skipping_old_logs(org).store
    assert all(is_only_in_earlier_log(store, "widget", version) for version in ("1.0", "4.0", "5.0"))


@pytest.mark.parametrize("kept", [slice(None), slice(0), slice(-6), slice(6, None), slice(None, None, -1)])
def test_only_the_list_that_the_administrators_signed_has_an_effect(kept: slice) -> None:
    org = old_org()
    hashes = list_earlier_releases(org.store).earlier_releases
    log_without_list(org, plan_log(org))
    org.force("note", EarlierReleases(earlier_releases=hashes[kept]).to_json())
    assert has_list(org) == (kept == slice(None))


@pytest.mark.parametrize("fault", ["late", "in a ceremony", "extra field", "malformed"])
def test_a_misplaced_or_malformed_list_has_no_effect(fault: str) -> None:
    org = old_org()
    body, request = list_earlier_releases(org.store).to_json(), org.submit_request(version="4.0")
    log_without_list(org, plan_log(org))
    if fault == "late":
        org.force("status", {"head": org.state.witness_state.head})
    elif fault == "extra field":
        body["more"] = ""
    elif fault == "malformed":
        body["earlier_releases"] = 1
    org.force("note", body, request if fault == "in a ceremony" else None)
    assert not has_list(org)


def test_repeating_the_list_cannot_hide_the_releases_in_between() -> None:
    org = old_org()
    body = list_earlier_releases(org.store).to_json()
    org.adopt(plan_log(org))
    org.release("4.0")
    honest = list_earlier_releases(org.store)
    org.force("note", body)
    org.change()  # This policy repeats the digest.
    org.force("note", body)
    assert len(org.store.find(index_keys.EARLIER_RELEASES)) == 1
    assert list_earlier_releases(org.store) == honest


@pytest.mark.parametrize("states_digest", [True, False])
def test_a_list_has_no_effect_without_a_digest_for_this_origin(states_digest: bool) -> None:
    org = old_org()
    body = list_earlier_releases(org.store).to_json()
    unstated = org.propose(log=witnessed_log(origin="acme/2"))
    log_without_list(org, plan_log(org, digest_origin="acme/other") if states_digest else unstated)
    org.force("note", body)
    assert not has_list(org)


def test_a_coordinator_that_cannot_produce_the_list_still_starts_the_log() -> None:
    org = old_org()
    org.adopt(plan_log(org, digest_origin="acme/other"))
    assert [stored.entry.type for stored in org.store.entries[org.state.first :]] == ["policy", "status"]
