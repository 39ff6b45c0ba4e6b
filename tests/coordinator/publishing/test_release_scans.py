# SPDX-License-Identifier: Apache-2.0
"""Tests that subscribers check only the releases that may have changed, in pages, and that none is missed."""

import threading
from collections.abc import Mapping
from typing import Any, cast

import pytest

from coordinator.notifications import dispatcher
from coordinator.notifications.dispatcher import ChannelCursor
from coordinator.notifications.topics import RECHECK_INTERVAL
from coordinator.publishing import release_scans
from coordinator.publishing.export_progress import CURSOR_KEY, ExportCursor
from coordinator.publishing.release_scans import read_page, scans_since
from coordinator.release_key import export_queue
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.services.context import ServiceContext
from quorumseal.errors import UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, heads_of
from quorumseal.kernel.policy import RevokedKey
from quorumseal.replay.ceremony_state import CeremonyState, approved_request
from quorumseal.replay.log_state import outcomes_of
from quorumseal.replay.log_store import MemoryStore, StoredEntry
from tests.coordinator.fake_context import FakeContext
from tests.coordinator.notifications.harness import Notifier
from tests.harness.documents import subject
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.keys import key

SHARED = subject(content=b"shared")
PAGE = 2
BACKLOG = 5


def release_all(org: InMemoryOrg, versions: str, **changes: Any) -> None:
    for version in versions:
        org.release(version, **changes)


def affected(org: InMemoryOrg, position: int) -> str:
    """Return the versions that a subscriber at this position would check, in order."""
    new = [*scans_since(position, org.state, org.store)]
    releases, rest = read_page(new, (), org.state, org.store, is_busy=False)
    assert not rest
    return "".join(dict.fromkeys(release.removeprefix("widget@") for release in releases))


def revoke_dans_key(org: InMemoryOrg, good_until: str) -> None:
    signers = tuple(signer for signer in org.state.policy.signers if signer.name != "dan")
    org.change(signers=signers, revoked_keys=(RevokedKey(id=key("dan").id, good_until=good_until),))


def start_new_log(org: InMemoryOrg, inherited: tuple[Outcome, ...]) -> None:
    proposal = org.propose(log=witnessed_log(origin="log.acme.example/2"), seen=heads_of(inherited)[-1])
    org.adopt(replace(proposal, inherited=inherited))


@pytest.mark.parametrize("action", ["revoke", "hold"])
def test_a_revocation_reads_only_its_version_and_the_releases_that_share_its_files(
    monkeypatch: pytest.MonkeyPatch, action: str
) -> None:
    org = InMemoryOrg()
    reads = list[object]()
    for version in "12345":
        org.release(version, **{"artifacts": (SHARED,)} if version in "24" else dict[str, Any]())
    position = org.state.size
    org.release("2", action, artifacts=(SHARED,))

    def counting(store: MemoryStore, commit: StoredEntry) -> object:
        reads.append(commit)
        return approved_request(store, commit)

    monkeypatch.setattr(release_scans, "approved_request", counting)
    assert affected(org, position) == "24"
    assert len(reads) == 3


@pytest.mark.parametrize(("last_good", "expected"), [(0, "4321"), (2, "43"), (4, "")])
def test_a_revoked_key_affects_only_the_releases_after_its_cutoff(last_good: int, expected: str) -> None:
    org = InMemoryOrg()
    release_all(org, "1234")
    position = org.state.size
    revoke_dans_key(org, heads_of(outcomes_of(org.state, org.store))[last_good])
    assert affected(org, position) == expected


@pytest.mark.parametrize(("retired", "expected"), [(0, ""), (2, "21")])
def test_a_new_log_affects_only_the_releases_that_it_retires(retired: int, expected: str) -> None:
    org = InMemoryOrg()
    release_all(org, "1234")
    position = org.state.size
    org.change()
    assert affected(org, position) == ""
    start_new_log(org, outcomes_of(org.state, org.store)[retired:])
    assert affected(org, position) == expected


class ExportingHost(FakeContext):
    """A host that records which releases have files, and an exporter whose signing can fail."""

    def __init__(self, org: InMemoryOrg) -> None:
        super().__init__(org)
        self.exported = set[str]()
        self.can_sign = True
        self.exporter = ReleaseExporter(cast(ServiceContext, self), self._make)

    def _make(self, _: CeremonyState) -> dict[str, bytes]:
        if not self.can_sign:
            raise UserFacingError("key.token", "The token is unplugged", "Plug it in.")
        return {"SUMS.sig": b""}

    def publish_signatures(self, release: str, files: Mapping[str, bytes]) -> None:
        (self.exported.add if files else self.exported.discard)(release.removeprefix("widget@"))

    def work(self, passes: int = 1) -> str:
        """Run the exporter, check the size of its cursor, and return the versions that have files."""
        for _ in range(passes):
            self.exporter.work(threading.Event())
            cursor = read_file(self.values[CURSOR_KEY], ExportCursor)
            assert len(cursor.due) <= BACKLOG
            assert len(cursor.scans) <= BACKLOG + 1
        return "".join(sorted(self.exported))


@pytest.fixture
def small_pages(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (release_scans, export_queue, dispatcher):
        monkeypatch.setattr(module, "MAX_PAGE_RELEASES", PAGE)
        monkeypatch.setattr(module, "MAX_BACKLOG_ITEMS", BACKLOG)
    for module in (export_queue, dispatcher):
        monkeypatch.setattr(module, "WAIT_SECONDS", 60)


@pytest.mark.usefixtures("small_pages")
def test_a_new_exporter_works_in_pages_and_a_withdrawal_overtakes_its_backlog() -> None:
    org = org_with_findings()
    release_all(org, "12345678")
    host = ExportingHost(org)
    assert host.work() == "78"
    assert host.work() == "5678"
    org.release("8", "revoke")
    assert "8" not in host.work()
    assert host.work(passes=10) == "1234567"
    assert read_file(host.values[CURSOR_KEY], ExportCursor) == ExportCursor(position=org.state.size)


@pytest.mark.usefixtures("small_pages")
@pytest.mark.slow
def test_a_signing_outage_neither_stops_withdrawals_nor_loses_releases() -> None:
    org = org_with_findings()
    org.release("0")
    host = ExportingHost(org)
    assert host.work() == "0"
    host.can_sign = False
    org.change()
    release_all(org, "12345678")
    host.work(passes=6)
    start_new_log(org, outcomes_of(org.state, org.store)[1:])
    assert host.work(passes=4) == ""
    host.can_sign = True
    host.exporter = ReleaseExporter(cast(ServiceContext, host), host._make)
    assert host.work(passes=15) == "12345678"


@pytest.mark.slow
@pytest.mark.usefixtures("small_pages")
def test_a_channel_that_is_down_queues_few_releases_and_reports_all_of_them_later() -> None:
    org = org_with_findings()
    notifier = Notifier(org)
    for version in "12345678":
        org.release(version, by="alice dan")
        notifier.dispatch(RECHECK_INTERVAL)
    notifier.inbox.is_down = True
    revoke_dans_key(org, FIRST_HEAD)
    for _ in range(10):
        notifier.dispatch()
    assert len(read_file(notifier.host.values["inbox route"], ChannelCursor).watched) <= BACKLOG + PAGE
    notifier.inbox.is_down = False
    notifier.restart()
    subjects = {subject for _ in range(10) for subject in notifier.dispatch()}
    assert subjects >= {f"Do not use widget {version}" for version in "12345678"}
