# SPDX-License-Identifier: Apache-2.0
"""The files that a service publishes next to a bundle exist only while the release is valid."""

import shutil
import threading
from collections.abc import Collection, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.publishing.export_progress import ExportRecord, store_export
from coordinator.services.context import ServiceContext
from coordinator.services.release_exporters import ReleaseExporter
from quorumseal.artifacts.sidecars import write_sidecars
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.ceremony_state import CeremonyState
from quorumseal.rpc.transport import PendingSidecar
from tests.harness.documents import sign, with_digest
from tests.harness.grpc_org import GrpcOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


class ExporterHarness:
    """A coordinator that publishes into a directory, and an exporter that signs releases."""

    def __init__(self, grpc_org: GrpcOrg, web: Path) -> None:
        self.org, self.web, self.bundle_writer = grpc_org, web, BundleWriter(grpc_org.writer, [web])
        self.host = ServiceContext(grpc_org.writer, self.bundle_writer, Path("coordinator.toml"))
        self.key, self.failing, self.signed = "first", set[str](), list[str]()
        self.host.expect("signatures")

    def work(self) -> None:
        """Run a new exporter, which has only the state in the database, as it would after a restart."""
        ReleaseExporter(self.host, "signatures", self._make, edition=lambda *_: self.key).work(
            threading.Event()
        )

    def _make(self, ceremony_state: CeremonyState) -> dict[str, bytes]:
        files = {"raw-signatures.json": self.key.encode()}
        if ceremony_state.release in self.failing:
            self.host.put_beside(
                "signatures", ceremony_state.release, files
            )  # This simulates a partial write.
            raise UserFacingError("key.token", "The token is unplugged", "Plug it in.")
        self.signed.append(ceremony_state.release)
        return files

    def release(self, version: str) -> Request:
        asked = self.org.approve(self.org.submit_request(version))
        self.org.witness()
        return asked

    def revoke(self, version: str, like: Request) -> None:
        asked = with_digest(replace(self.org.draft(version), action=Action.REVOKE, artifacts=like.artifacts))
        self.org.link("rita").submit(sign(asked, "rita"), ())
        self.org.approve(asked)

    def directories(self) -> set[str]:
        return {path.name for path in self.web.glob("*.signatures")}


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[ExporterHarness]:
    monkeypatch.setattr("coordinator.services.release_exporters.WAIT_SECONDS", 60)
    monkeypatch.setattr("coordinator.publishing.bundle_writer.MAX_SYNC_WAIT_SECONDS", 0)
    with GrpcOrg(str(tmp_path / "log.sqlite")) as grpc_org:
        yield ExporterHarness(grpc_org, tmp_path / "web")


def test_exported_files_appear_once_a_release_is_witnessed_and_are_removed_on_revocation(
    site: ExporterHarness,
) -> None:
    first = site.org.approve(site.org.submit_request("1.0"))
    site.work()
    assert site.signed == []
    site.org.witness()
    assert site.host.published(first.digest).pending_sidecars == (
        PendingSidecar(service="signatures", trouble=""),
    )
    site.release("2.0")
    site.work()
    assert site.directories() == {"widget@1.0.signatures", "widget@2.0.signatures"}
    published = site.org.link("dan").get_published(first.digest)
    assert published.beside == (("signatures/raw-signatures.json", b"first"),)

    site.revoke("1.0", first)
    assert site.host.published(first.digest).beside == ()  # The exporter has not run yet.
    site.work()
    assert site.directories() == {"widget@2.0.signatures"}
    assert sorted(site.signed) == ["widget@1.0", "widget@2.0"]


def test_a_failed_export_is_reported_blocks_no_other_release_and_is_removed_on_revocation(
    site: ExporterHarness,
) -> None:
    site.failing = {"widget@1.0"}
    first, second = site.release("1.0"), site.release("2.0")
    site.work()
    [owed] = site.host.published(first.digest).pending_sidecars
    assert owed.trouble == "signatures for widget@1.0: The token is unplugged"
    assert site.host.published(second.digest).pending_sidecars == ()
    assert [error.next_step for error in site.bundle_writer.obstacles()] == ["Plug it in."]

    site.revoke("1.0", first)
    site.work()
    assert (site.directories(), site.bundle_writer.obstacles()) == ({"widget@2.0.signatures"}, [])


def test_a_failed_export_is_retried_with_the_current_key(site: ExporterHarness) -> None:
    site.failing = {"widget@1.0"}
    site.release("1.0")
    site.work()
    site.failing, site.key = set(), "second"
    site.work()
    assert (site.web / "widget@1.0.signatures" / "raw-signatures.json").read_text() == "second"


def test_a_failed_withdrawal_is_a_fault_until_a_retry_succeeds(
    site: ExporterHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = site.release("1.0"), site.release("2.0")
    site.work()

    def fail_for_first(parent: str, release: str, files: Collection[tuple[str, bytes]]) -> None:
        if release == "widget@1.0" and not files:
            raise UserFacingError("usage.file", "The directory cannot be written", "Check the permissions.")
        write_sidecars(parent, release, files)

    with monkeypatch.context() as patch:
        patch.setattr("coordinator.publishing.bundle_writer.write_sidecars", fail_for_first)
        site.revoke("1.0", first)
        site.revoke("2.0", second)
        site.work()
    assert [error.code for error in site.bundle_writer.obstacles()] == ["service.failed"]
    assert site.directories() == {"widget@1.0.signatures"}
    site.work()
    assert (site.directories(), site.bundle_writer.obstacles()) == (set(), [])


def test_exported_files_are_restored_to_a_deleted_publish_directory(site: ExporterHarness) -> None:
    site.release("1.0")
    site.work()
    shutil.rmtree(site.web)
    with closing(site.bundle_writer):
        site.bundle_writer.start()
        eventually(lambda: site.directories() == {"widget@1.0.signatures"})


def test_files_of_an_earlier_release_of_a_version_are_not_served_with_the_next(site: ExporterHarness) -> None:
    request = site.release("1.0")
    site.work()
    for made_for, count in ((digest_of(b"the revoked request"), 0), (request.digest, 1)):
        record = ExportRecord(request=made_for, edition="")
        store_export(site.host.put_value, "signatures", "widget@1.0", record)
        assert len(site.host.published(request.digest).beside) == count


def test_a_sidecar_name_with_path_traversal_is_refused_and_writes_nothing(tmp_path: Path) -> None:
    with pytest.raises(FormatError):
        write_sidecars(str(tmp_path), "widget@1.0", [("signatures/../../planted", b"a key")])
    assert not [*tmp_path.iterdir()]


def test_a_symlink_in_place_of_a_sidecar_directory_is_replaced_and_not_followed(tmp_path: Path) -> None:
    (tmp_path / "dist").mkdir()
    (tmp_path / "dist" / "widget.tgz").write_text("approved")
    (tmp_path / "widget@1.0.signatures").symlink_to("dist")
    write_sidecars(str(tmp_path), "widget@1.0", [("signatures/widget.tgz", b"other")])
    assert (tmp_path / "dist" / "widget.tgz").read_text() == "approved"
    assert sorted(path.name for path in tmp_path.iterdir()) == ["dist", "widget@1.0.signatures"]


@pytest.mark.parametrize(
    "path", ["signatures/../../widget.tgz", "tar.gz/x", "signatures", "signatures//etc/x"]
)
def test_sidecar_paths_outside_the_known_sidecar_directories_are_dropped(
    site: ExporterHarness, monkeypatch: pytest.MonkeyPatch, path: str
) -> None:
    asked = site.release("1.0")
    monkeypatch.setattr("coordinator.publishing.service_store.read_sidecar_files", lambda *_: {path: b""})
    assert site.org.link("dan").get_published(asked.digest).beside == ()
