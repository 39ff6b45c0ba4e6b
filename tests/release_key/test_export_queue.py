# SPDX-License-Identifier: Apache-2.0
"""The signature files next to a bundle exist only while the release is valid."""

import shutil
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing
from pathlib import Path

import pytest

from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.publishing.export_progress import ExportRecord, store_export
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.services.context import ServiceContext
from quorumseal.errors import FormatError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.signature_directory import write_signature_files
from quorumseal.replay.ceremony_state import CeremonyState
from tests.harness.documents import sign, with_digest
from tests.harness.grpc_org import GrpcOrg
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow


class ExporterHarness:
    """A coordinator that publishes into a directory, and an exporter that signs releases."""

    def __init__(self, grpc_org: GrpcOrg, web: Path) -> None:
        self.org = grpc_org
        self.web = web
        self.bundle_writer = BundleWriter(grpc_org.writer, [web])
        self.host = ServiceContext(grpc_org.writer, self.bundle_writer, Path("coordinator.toml"))
        self.failing = set[str]()
        self.signed = list[str]()
        self.use_key("release")

    def use_key(self, label: str) -> None:
        proposal = self.org.propose(release_keys=listing(label))
        self.key = label
        self.org.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal)).result(MAX_WAIT_SECONDS)
        self.org.witness()

    def work(self) -> None:
        """Run a new exporter, which has only the state in the database, as it would after a restart."""
        ReleaseExporter(self.host, self._make).work(threading.Event())

    def _make(self, ceremony_state: CeremonyState) -> dict[str, bytes]:
        files = {"raw-signatures.json": self.key.encode()}
        if ceremony_state.release in self.failing:
            self.host.publish_signatures(ceremony_state.release, files)  # This simulates a partial write.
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
    monkeypatch.setattr("coordinator.release_key.export_queue.WAIT_SECONDS", 60)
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
    assert site.org.link("dan").get_published(first.digest).signing_delay == ""
    site.release("2.0")
    site.work()
    assert site.directories() == {"widget@1.0.signatures", "widget@2.0.signatures"}
    published = site.org.link("dan").get_published(first.digest)
    assert published.raw_signatures == b"release"
    assert published.signing_delay is None

    site.revoke("1.0", first)
    assert site.host.published(first.digest).raw_signatures == b""  # The exporter has not run yet.
    site.work()
    assert site.directories() == {"widget@2.0.signatures"}
    assert sorted(site.signed) == ["widget@1.0", "widget@2.0"]


def test_a_failed_export_is_reported_blocks_no_other_release_and_is_removed_on_revocation(
    site: ExporterHarness,
) -> None:
    site.failing = {"widget@1.0"}
    first = site.release("1.0")
    second = site.release("2.0")
    site.work()
    delay = site.host.published(first.digest).signing_delay
    assert delay == "signatures for widget@1.0: The token is unplugged"
    assert site.host.published(second.digest).signing_delay is None
    assert [error.next_step for error in site.bundle_writer.obstacles()] == ["Plug it in."]

    site.revoke("1.0", first)
    site.work()
    assert site.directories() == {"widget@2.0.signatures"}
    assert site.bundle_writer.obstacles() == []


def test_a_failed_export_is_retried_with_the_current_key(site: ExporterHarness) -> None:
    site.failing = {"widget@1.0"}
    site.release("1.0")
    site.work()
    site.failing = set()
    site.use_key("release/2")
    site.work()
    assert (site.web / "widget@1.0.signatures" / "raw-signatures.json").read_text() == "release/2"


def test_a_failed_withdrawal_is_a_fault_until_a_retry_succeeds(
    site: ExporterHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = site.release("1.0")
    second = site.release("2.0")
    site.work()

    def fail_for_first(parent: str, release: str, files: Mapping[str, bytes]) -> None:
        if release == "widget@1.0" and not files:
            raise UserFacingError("usage.file", "The directory cannot be written", "Check the permissions.")
        write_signature_files(parent, release, files)

    with monkeypatch.context() as patch:
        patch.setattr("coordinator.publishing.bundle_writer.write_signature_files", fail_for_first)
        site.revoke("1.0", first)
        site.revoke("2.0", second)
        site.work()
    assert [error.code for error in site.bundle_writer.obstacles()] == ["service.failed"]
    assert site.directories() == {"widget@1.0.signatures"}
    site.work()
    assert site.directories() == set()
    assert site.bundle_writer.obstacles() == []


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
    for made_for, served in ((digest_of(b"the revoked request"), b""), (request.digest, b"release")):
        record = ExportRecord(request=made_for, key="")
        store_export(site.host.put_value, "widget@1.0", record)
        assert site.host.published(request.digest).raw_signatures == served


def test_a_file_name_with_path_traversal_is_refused_and_writes_nothing(tmp_path: Path) -> None:
    with pytest.raises(FormatError):
        write_signature_files(str(tmp_path), "widget@1.0", {"../../planted": b"a key"})
    assert not [*tmp_path.iterdir()]


def test_a_symlink_in_place_of_a_signature_directory_is_replaced_and_not_followed(tmp_path: Path) -> None:
    (tmp_path / "dist").mkdir()
    (tmp_path / "dist" / "widget.tgz").write_text("approved")
    (tmp_path / "widget@1.0.signatures").symlink_to("dist")
    write_signature_files(str(tmp_path), "widget@1.0", {"widget.tgz": b"other"})
    assert (tmp_path / "dist" / "widget.tgz").read_text() == "approved"
    assert sorted(path.name for path in tmp_path.iterdir()) == ["dist", "widget@1.0.signatures"]
