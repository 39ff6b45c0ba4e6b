# SPDX-License-Identifier: Apache-2.0
"""Folders get what callers get, and are tried again until they have it."""

import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import timedelta
from pathlib import Path

import pytest

from coordinator.publication.bundle_writer import BundleWriter
from coordinator.publication.directory import PublishDirectory
from quorumseal.kernel.status import open_status
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from tests.harness.database_org import DatabaseOrg, eventually, refuses
from tests.harness.documents import DAY
from tests.harness.in_memory_org import witnessed_log
from tests.harness.keys import secret

on_sqlite = pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)


@contextmanager
def publishing(desk: DatabaseOrg, *folders: Path) -> Iterator[BundleWriter]:
    with closing(BundleWriter(desk.writer, folders)) as publisher:
        publisher.start()
        yield publisher


@pytest.fixture(autouse=True)
def _patience(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coordinator.publication.bundle_writer.MAX_DELIVERY_WAIT_SECONDS", 60)


@pytest.fixture
def written(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The names that were given to a folder, in order."""
    names: list[str] = []
    for method in (PublishDirectory.add, PublishDirectory.replace):

        def record(folder: PublishDirectory, name: str, data: bytes, write: object = method) -> None:
            names.append(name)
            write(folder, name, data)  # type: ignore[operator]

        monkeypatch.setattr(PublishDirectory, method.__name__, record)
    return names


def test_a_release_is_published_once_it_is_witnessed(desk: DatabaseOrg, tmp_path: Path) -> None:
    with publishing(desk, tmp_path / "web") as publisher:
        with refuses("status.missing"):
            publisher.get_published(None)
        desk.look()
        for version in ("1.0", "2.0"):
            asked = desk.approve(desk.ask(version=version))
            with refuses("release.unwitnessed"):
                publisher.get_published(asked.digest)
            desk.look()
            published = publisher.get_published(asked.digest)
            assert (published.bundle, published.status) == (desk.bundle(asked), desk.status_file())
            assert published.places == (f"{tmp_path}/web/widget@{version}.quorumseal.json",)
            assert Path(published.places[0]).read_bytes() == published.bundle
            assert (tmp_path / "web" / "status.json").read_bytes() == published.status


@on_sqlite
def test_the_status_comes_first_and_after_a_restart_only_what_is_new(
    desk: DatabaseOrg, tmp_path: Path, written: list[str]
) -> None:
    for version in ("1.0", "2.0"):
        desk.release(version)
        written.clear()
        with publishing(desk, tmp_path / "web") as publisher:
            publisher.get_published(None)
        assert written == ["status.json", f"widget@{version}.quorumseal.json", ".quorumseal-delivered"]


@on_sqlite
@pytest.mark.parametrize("bookmark", [None, b"8 of another history\n", b"9" * 300, b"\xff"])
def test_an_emptied_folder_gets_the_bundles_of_all_logs(
    desk: DatabaseOrg, tmp_path: Path, bookmark: bytes | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.publication.bundle_writer._ENTRIES_PER_READ", 3)
    first = desk.release()
    desk.change(log=witnessed_log(origin="log.acme.example/2"))
    second = desk.release("2.0")
    if bookmark is not None:
        PublishDirectory(tmp_path / "web").replace(".quorumseal-delivered", bookmark)
    with publishing(desk, tmp_path / "web") as publisher:
        publisher.get_published(None)
    found = [each.read_bytes() for each in sorted((tmp_path / "web").glob("widget*"))]
    assert found == [desk.bundle(first), desk.bundle(second)]


@pytest.mark.slow
@on_sqlite
def test_a_folder_that_fails_is_no_place_stops_no_other_and_is_tried_again(
    desk: DatabaseOrg, tmp_path: Path
) -> None:
    (tmp_path / "bad").touch()
    asked = desk.release()
    with publishing(desk, tmp_path / "bad", tmp_path / "good") as publisher:
        assert [Path(each).parent.name for each in publisher.get_published(asked.digest).places] == ["good"]
        assert [each.code for each in publisher.obstacles()] == ["publication.folder"]
        (tmp_path / "bad").unlink()
        eventually(lambda: not publisher.obstacles())
        assert len(publisher.get_published(asked.digest).places) == 2
    shutil.rmtree(tmp_path / "good")
    assert [Path(each).parent.name for each in publisher.get_published(asked.digest).places] == ["bad"]


@on_sqlite
def test_a_revocation_is_in_the_status_before_any_witness_has_seen_it(desk: DatabaseOrg) -> None:
    desk.release()
    with publishing(desk) as publisher:
        assert not open_status(publisher.get_published(None).status, desk.trust).revocations
        desk.release(action="revoke", witness="")
        assert open_status(publisher.get_published(None).status, desk.trust).revocations


@on_sqlite
def test_the_status_is_signed_anew_but_not_for_a_log_that_was_set_back(desk: DatabaseOrg) -> None:
    desk.release()
    with publishing(desk) as publisher:
        for _ in range(2):
            desk.wait(DAY)
            assert open_status(publisher.get_published(None).status, desk.trust).signed_at == desk.now
        later = Checkpoint(desk.state.policy.log.origin, 99, bytes(32))
        desk.writer.cosign(sign_checkpoint(later, secret("log"))).exception()
        with refuses("log.rewound"):
            publisher.get_published(None)


@on_sqlite
@pytest.mark.parametrize(("ahead", "believed"), [(DAY / 4, 0), (3 * DAY, 1), (1000 * DAY, 0)])
def test_a_clock_that_nobody_has_confirmed_dates_the_status_only_over_a_holiday(
    desk: DatabaseOrg, ahead: timedelta, believed: int
) -> None:
    desk.release()
    desk.stop()
    desk.clock_error = ahead
    desk.restart(agreed=False)
    status = open_status(BundleWriter(desk.writer, []).get_published(None).status, desk.trust)
    assert status.signed_at == desk.now + believed * ahead
