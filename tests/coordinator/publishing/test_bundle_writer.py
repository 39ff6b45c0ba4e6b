# SPDX-License-Identifier: Apache-2.0
"""Tests that publish directories get the same files as API callers, and that failed writes are retried."""

import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import timedelta
from pathlib import Path

import pytest

from coordinator.publishing.bundle_writer import BundleWriter, PublishDirectory
from quorumseal.kernel.status_file import open_status
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.documents import DAY
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import secret
from tests.harness.other_files import PRIVATE_KEY, status_of_another_organization
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow

on_sqlite = pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)


@contextmanager
def publishing(db_org: DatabaseOrg, *directories: Path) -> Iterator[BundleWriter]:
    with closing(BundleWriter(db_org.writer, directories)) as bundle_writer:
        bundle_writer.start()
        yield bundle_writer


@pytest.fixture(autouse=True)
def _patience(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coordinator.publishing.bundle_writer.MAX_SYNC_WAIT_SECONDS", 60)


@pytest.fixture
def written(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the names of the files that are written to a publish directory, in order."""
    names: list[str] = []
    for method in (PublishDirectory.add, PublishDirectory.replace):

        def record(directory: PublishDirectory, name: str, data: bytes, write: object = method) -> None:
            names.append(name)
            write(directory, name, data)  # type: ignore[operator]

        monkeypatch.setattr(PublishDirectory, method.__name__, record)
    return names


def test_a_release_is_published_once_it_is_witnessed(db_org: DatabaseOrg, tmp_path: Path) -> None:
    with publishing(db_org, tmp_path / "web") as bundle_writer:
        with refuses("status.missing"):
            bundle_writer.get_published(None)
        db_org.cosign_checkpoint()
        for version in ("1.0", "2.0"):
            asked = db_org.approve(db_org.submit_request(version=version))
            with refuses("release.unwitnessed"):
                bundle_writer.get_published(asked.digest)
            db_org.cosign_checkpoint()
            published = bundle_writer.get_published(asked.digest)
            assert published.bundle == db_org.bundle(asked)
            assert published.status == db_org.status_file()
            assert published.places == (f"{tmp_path}/web/widget@{version}.quorumseal.json",)
            assert Path(published.places[0]).read_bytes() == published.bundle
            assert (tmp_path / "web" / "status.json").read_bytes() == published.status


@on_sqlite
def test_the_status_file_is_written_first_and_a_restart_writes_only_new_bundles(
    db_org: DatabaseOrg, tmp_path: Path, written: list[str]
) -> None:
    for version in ("1.0", "2.0"):
        db_org.release(version)
        written.clear()
        with publishing(db_org, tmp_path / "web") as bundle_writer:
            bundle_writer.get_published(None)
        assert written == ["status.json", f"widget@{version}.quorumseal.json", ".quorumseal-published"]


@on_sqlite
@pytest.mark.parametrize("bookmark", [None, b"8 of another history\n", b"9" * 300, b"\xff"])
def test_an_emptied_directory_gets_the_bundles_of_all_logs(
    db_org: DatabaseOrg, tmp_path: Path, bookmark: bytes | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.publishing.bundle_writer._ENTRIES_PER_READ", 3)
    first = db_org.release()
    db_org.change(log=witnessed_log(origin="log.acme.example/2"))
    second = db_org.release("2.0")
    if bookmark is not None:
        PublishDirectory(tmp_path / "web").replace(".quorumseal-published", bookmark)
    with publishing(db_org, tmp_path / "web") as bundle_writer:
        bundle_writer.get_published(None)
    found = [path.read_bytes() for path in sorted((tmp_path / "web").glob("widget*"))]
    assert found == [db_org.bundle(first), db_org.bundle(second)]


@on_sqlite
def test_a_failing_publish_directory_is_retried_and_does_not_block_the_others(
    db_org: DatabaseOrg, tmp_path: Path
) -> None:
    (tmp_path / "bad").touch()
    asked = db_org.release()
    with publishing(db_org, tmp_path / "bad", tmp_path / "good") as bundle_writer:
        assert [Path(place).parent.name for place in bundle_writer.get_published(asked.digest).places] == [
            "good"
        ]
        assert [error.code_and_cause for error in bundle_writer.obstacles()] == [
            "publication.failed directory"
        ]
        (tmp_path / "bad").unlink()
        eventually(lambda: not bundle_writer.obstacles())
        assert len(bundle_writer.get_published(asked.digest).places) == 2
    shutil.rmtree(tmp_path / "good")
    assert [Path(place).parent.name for place in bundle_writer.get_published(asked.digest).places] == ["bad"]


@on_sqlite
@pytest.mark.parametrize("is_key", [True, False])
def test_a_directory_that_belongs_to_someone_else_is_kept_and_holds_up_no_revocation_elsewhere(
    db_org: DatabaseOrg, tmp_path: Path, caplog: pytest.LogCaptureFixture, is_key: bool
) -> None:
    contents = PRIVATE_KEY if is_key else status_of_another_organization()
    taken = tmp_path / "taken/status.json"
    taken.parent.mkdir()
    taken.write_bytes(contents)
    db_org.release()
    db_org.release(action="revoke")

    with publishing(db_org, taken.parent, tmp_path / "own") as bundle_writer:
        published = bundle_writer.get_published(None)
        assert open_status(published.status, db_org.trust).revocations
        assert published.places == (f"{tmp_path}/own/status.json",)
        assert [error.code_and_cause for error in bundle_writer.obstacles()] == [
            "publication.failed occupied"
        ]
        eventually(lambda: str(taken) in caplog.text)
        assert taken.read_bytes() == contents
        assert list(taken.parent.iterdir()) == [taken]

        taken.unlink()
        eventually(lambda: not bundle_writer.obstacles())
        assert taken.read_bytes() == published.status


@on_sqlite
@pytest.mark.parametrize("size", [0, 1000, None])
def test_a_status_file_from_an_earlier_log_is_replaced_even_if_it_is_truncated(
    db_org: DatabaseOrg, tmp_path: Path, size: int | None
) -> None:
    db_org.release()
    PublishDirectory(tmp_path / "web").replace("status.json", db_org.status_file()[:size])
    db_org.change(log=witnessed_log(origin="log.acme.example/2"))
    db_org.release("2.0")

    with publishing(db_org, tmp_path / "web") as bundle_writer:
        published = bundle_writer.get_published(None)
    assert (tmp_path / "web/status.json").read_bytes() == published.status


@on_sqlite
def test_a_revocation_is_in_the_status_before_any_witness_has_seen_it(db_org: DatabaseOrg) -> None:
    db_org.release()
    with publishing(db_org) as bundle_writer:
        assert not open_status(bundle_writer.get_published(None).status, db_org.trust).revocations
        db_org.release(action="revoke", witness="")
        assert open_status(bundle_writer.get_published(None).status, db_org.trust).revocations


@on_sqlite
def test_the_status_file_is_signed_again_daily_unless_the_log_was_rolled_back(db_org: DatabaseOrg) -> None:
    db_org.release()
    with publishing(db_org) as bundle_writer:
        for _ in range(2):
            db_org.wait(DAY)
            assert open_status(bundle_writer.get_published(None).status, db_org.trust).signed_at == db_org.now
        later = Checkpoint(db_org.state.policy.log.origin, 99, bytes(32))
        db_org.writer.cosign(sign_checkpoint(later, secret("log"))).exception(MAX_WAIT_SECONDS)
        with refuses("log.rolled_back"):
            bundle_writer.get_published(None)


@on_sqlite
@pytest.mark.parametrize(("ahead", "believed"), [(DAY / 4, 0), (3 * DAY, 1), (1000 * DAY, 0)])
def test_an_unconfirmed_clock_dates_the_status_file_only_if_it_is_a_few_days_past_the_log(
    db_org: DatabaseOrg, ahead: timedelta, believed: int
) -> None:
    db_org.release()
    db_org.stop()
    db_org.clock_error = ahead
    db_org.restart(agreed=False)
    status = open_status(BundleWriter(db_org.writer, []).get_published(None).status, db_org.trust)
    assert status.signed_at == db_org.now + believed * ahead


@on_sqlite
def test_a_status_file_that_verifiers_could_not_read_never_replaces_a_readable_one(
    db_org: DatabaseOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with publishing(db_org, tmp_path / "web") as bundle_writer:
        db_org.release()
        readable = bundle_writer.get_published(None).status
        monkeypatch.setattr("coordinator.publishing.documents.MAX_DOCUMENT_BYTES", len(readable))
        db_org.release("2.0")
        assert [error.code for error in eventually(bundle_writer.obstacles)] == ["status.too_large"]
        # The same status may have been signed again, so the file is compared by its size and its commits.
        published = (tmp_path / "web" / "status.json").read_bytes()
        assert len(published) <= len(readable)
        assert open_status(published, db_org.trust).commits == open_status(readable, db_org.trust).commits
        with refuses("status.too_large"):
            bundle_writer.get_published(None)


@on_sqlite
def test_a_revocation_that_does_not_fit_in_the_status_file_is_a_fault_until_it_is_witnessed(
    db_org: DatabaseOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("quorumseal.rules.bundle_builder.MAX_RECENT_BYTES", 0)
    with publishing(db_org, tmp_path / "web") as bundle_writer:
        db_org.release()
        db_org.release(action="revoke", witness="")
        assert [error.code for error in eventually(bundle_writer.obstacles)] == ["status.incomplete"]
        db_org.cosign_checkpoint()
        eventually(lambda: not bundle_writer.obstacles())
        assert open_status((tmp_path / "web" / "status.json").read_bytes(), db_org.trust).revocations
