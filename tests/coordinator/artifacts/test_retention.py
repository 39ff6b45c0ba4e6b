# SPDX-License-Identifier: Apache-2.0
"""Tests which files the coordinator keeps as time passes."""

from collections.abc import Sequence
from hashlib import sha256

import pytest

from coordinator.artifacts.retention import ApprovedFiles, ExpiredFiles, find_unapproved
from quorumseal.replay import index_keys
from quorumseal.replay.log_store import StoredEntry
from tests.harness.documents import DAY, GOOD, subject
from tests.harness.in_memory_org import InMemoryOrg

VERSIONS = "1234"


def release(org: InMemoryOrg, version: str, action: str = "release") -> None:
    org.release(action=action, version=version, artifacts=(subject(content=version.encode()),))


def kept(files: ApprovedFiles, org: InMemoryOrg, days: int) -> str:
    """Return the versions whose files are kept after this many days."""
    found = files.find(org.state, org.store, at=org.now + days * DAY)
    return "".join(version for version in VERSIONS if sha256(version.encode()).digest() in found)


def test_approved_files_expire_except_for_the_baselines() -> None:
    org = InMemoryOrg()
    files = ApprovedFiles(90 * DAY)
    for number, version in enumerate(VERSIONS, 1):
        release(org, version)
        assert kept(files, org, 0) == VERSIONS[:number]
    for number in range(5, 13):  # Versions 1 and 2 are then no longer among the last ten.
        release(org, str(number))

    assert kept(ApprovedFiles(90 * DAY), org, 89) == "1234"
    assert kept(files, org, 91) == kept(ApprovedFiles(90 * DAY), org, 91) == "34"


def test_revoked_and_break_glass_releases_do_not_displace_a_baseline() -> None:
    org = InMemoryOrg()
    for version in "123":
        release(org, version)
    release(org, "3", "revoke")
    org.approve(org.submit_request(action="break-glass", version="4", artifacts=(subject(content=b"4"),)))
    assert kept(ApprovedFiles(90 * DAY), org, 91) == "12"


def test_files_of_a_request_that_a_policy_change_ended_are_kept_until_its_timeout() -> None:
    org = InMemoryOrg()
    deadline = org.ceremony_state_of(org.submit_request()).deadline
    org.change()
    assert find_unapproved(org.state, org.store, at=org.now) == {"rita": [sha256(GOOD).digest()]}
    assert find_unapproved(org.state, org.store, at=deadline) == {}


def test_the_stored_files_of_expired_requests_are_kept_for_seven_days_newest_first() -> None:
    org = InMemoryOrg()
    files = ExpiredFiles()
    first, second, _ = stored = [sha256(version).digest() for version in (b"1", b"2", b"3")]
    org.cancel(org.submit_request(version="3"), "rita")
    for name, version in ("rita", "1"), ("bob", "2"), ("bob", "never-uploaded"):
        org.submit_request(name, version=version)
        org.wait(3 * DAY)
    assert files.find(org.state, org.store, stored) == [("bob", second), ("rita", first)]
    org.wait(DAY)
    org.submit_request()
    for finder in files, ExpiredFiles():
        assert finder.find(org.state, org.store, stored) == [("bob", second)]


def test_startup_reads_no_commit_entries_from_long_before_the_retention_period(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = InMemoryOrg()
    commits = list[StoredEntry]()
    for version in "5678":
        release(org, version)
    org.wait(91 * DAY)
    release(org, "1")
    find = org.store.find

    def counting_find(index_key: str, **bounds: int | None) -> Sequence[StoredEntry]:
        found = find(index_key, **bounds)
        commits.extend(found if index_key == index_keys.COMMITS else ())
        return found

    monkeypatch.setattr(org.store, "find", counting_find)
    assert kept(ApprovedFiles(90 * DAY), org, 0) == "1"
    assert len(commits) == 2
