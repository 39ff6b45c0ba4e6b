# SPDX-License-Identifier: Apache-2.0
"""Tests artifacts and published files in a real S3-compatible server, including its failures."""

import json
import os
import sys
import threading
from base64 import b64decode
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import timedelta
from hashlib import sha256
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest.mock import Mock
from uuid import uuid4

import pytest

from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.publishing.publish_bucket import PublishBucket
from coordinator.server.coordinator import running
from coordinator.storage.bucket import Bucket, BucketSettings
from quorumseal.errors import UserFacingError
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.rpc.artifact_transfer import CHUNK_BYTES, download_artifact, upload_artifact
from quorumseal.statements.notes import RequestNotes
from tests.coordinator.artifacts.harness import LARGE, cancel, download, request_files, upload
from tests.coordinator.durability.cluster import CoordinatorCluster, is_acknowledged
from tests.harness.documents import DAY, approval, request, sign, subject
from tests.harness.grpc_org import GrpcOrg, now
from tests.harness.in_memory_org import ROLES
from tests.harness.keys import secret
from tests.harness.object_storage import CREDENTIALS, ObjectStorage, running_object_storage
from tests.harness.operator_cli import (
    DIRECTORY,
    add_setting,
    run_operator_command,
    set_up,
    set_up_with_log,
    settings,
)
from tests.harness.process_org import OPERATOR_DOCTOR
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually, join_thread
from tests.harness.web import http_get

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ObjectStorage]:
    with running_object_storage(tmp_path_factory.mktemp("s3") / "data") as storage:
        yield storage


@pytest.fixture(autouse=True)
def _client(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coordinator.storage.bucket.REQUEST_TIMEOUT", timedelta(minutes=2))
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value)


@pytest.fixture
def private(s3: ObjectStorage) -> BucketSettings:
    return s3.at(f"private/{uuid4()}")


@pytest.fixture
def public(s3: ObjectStorage) -> BucketSettings:
    return s3.at(f"public/{uuid4()}")


@pytest.fixture
def org(tmp_path: Path, private: BucketSettings) -> Iterator[GrpcOrg]:
    with GrpcOrg(str(tmp_path / "database"), artifacts={"bucket": private}) as grpc_org:
        yield grpc_org


@contextmanager
def faulty_storage(put_status: int, body: bytes) -> Iterator[BucketSettings]:
    """Yield storage that answers every write in one way, and stores nothing."""

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(put_status)
            self.send_header("ETag", '"1"')
            self.end_headers()
            self.wfile.write(body)

        def do_HEAD(self) -> None:
            self.send_error(404)

        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"<ListBucketResult></ListBucketResult>")

        def do_DELETE(self) -> None:
            self.send_response(204)
            self.end_headers()

        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b"<DeleteResult><Deleted><Key>probe</Key></Deleted></DeleteResult>")

        def log_message(self, *_: object) -> None:
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield BucketSettings(location="public", endpoint=f"http://127.0.0.1:{server.server_port}")
        finally:
            server.shutdown()


@pytest.mark.parametrize("content", [b"", LARGE * 3], ids=len)
def test_a_file_is_stored_in_the_bucket_until_its_request_ends(
    org: GrpcOrg, private: BucketSettings, content: bytes
) -> None:
    bucket = Bucket(private)
    asked = request_files(org, content)
    bucket.put("sha256/not-ours", b"x")
    assert upload(org, asked, content) is download(org, content) is None
    assert bucket.list("sha256")[f"sha256/{sha256(content).hexdigest()}"] == len(content)
    assert not [path for path in org.artifact_directory.rglob("*") if path.is_file()]
    cancel(org, asked)
    org.artifacts.sweep()
    assert bucket.list("sha256") == {"sha256/not-ours": 1}


def test_wrong_bytes_are_refused_and_an_upload_repairs_them(org: GrpcOrg, private: BucketSettings) -> None:
    asked = request_files(org, b"good")
    assert download(org, b"good") == "storage.missing"
    assert upload(org, asked, b"good") is None
    Bucket(private).put(f"sha256/{sha256(b'good').hexdigest()}", b"evil")
    assert download(org, b"good") == "storage.damaged"
    assert upload(org, asked, b"good") is download(org, b"good") is None


def test_vetoes_and_revocations_work_while_the_storage_hangs(
    s3: ObjectStorage, org: GrpcOrg, public: BucketSettings, tmp_path: Path
) -> None:
    released = org.approve(request_files(org, b"old"))
    asked = request_files(org, b"new", version="2.0")
    bucket = PublishBucket(public)
    org.witness()
    with closing(BundleWriter(org.writer, [tmp_path / "web"], public)) as bundle_writer:
        bundle_writer.start()
        eventually(lambda: bundle_writer.has_published(released.digest))
        before = bundle_writer.get_published(None).status
        with s3.frozen():
            uploading = threading.Thread(target=upload, args=(org, asked, b"new"))
            uploading.start()
            eventually(lambda: org.artifacts._lock.locked())
            cancel(org, asked)
            revocation = org.approve(request_files(org, b"old", action="revoke"))
            org.witness()
            assert not {asked.digest, revocation.digest} & org.state.open_ceremonies.keys()
            status = bundle_writer.get_published(released.digest).status
            assert status != before
            eventually(lambda: (tmp_path / "web/status.json").read_bytes() == status)
            assert uploading.is_alive()
        join_thread(uploading)
        eventually(lambda: bucket.has("status.json", status))


FAULTS = pytest.mark.parametrize(
    ("status", "code", "cause"),
    [
        (500, "InternalError", "unreachable, slow, or faulty"),
        (507, "XMinioStorageFull", "it is full"),
        (403, "AccessDenied", "access was denied"),
        (200, "", "wrong bytes"),
    ],
)


@FAULTS
@pytest.mark.usefixtures("s3")
def test_vetoes_and_revocations_work_while_the_storage_fails(
    status: int, code: str, cause: str, tmp_path: Path
) -> None:
    with (
        faulty_storage(status, f"<Error><Code>{code}</Code></Error>".encode()) as faulty,
        GrpcOrg(str(tmp_path / "database"), artifacts={"bucket": faulty}) as org,
        closing(BundleWriter(org.writer, [tmp_path / "web"], faulty)) as bundle_writer,
    ):
        bundle_writer.start()
        org.approve(request_files(org, b"old"))
        org.witness()
        eventually(lambda: any(cause in error.reason for error in bundle_writer.obstacles()))
        emergency = request_files(org, b"new", version="2.0", action="break-glass")
        assert (upload(org, emergency, b"new") or download(org, b"new")) in (
            "storage.failed",
            "storage.missing",
        )
        cancel(org, emergency)
        assert emergency.digest not in org.state.open_ceremonies
        org.approve(request_files(org, b"old", action="revoke"))
        org.witness()
        published = bundle_writer.get_published(None).status
        assert b'"revocation"' in b64decode(json.loads(published)["status"]["payload"] + "==")
        eventually(lambda: (tmp_path / "web/status.json").read_bytes() == published)


@FAULTS
@pytest.mark.usefixtures("s3")
def test_health_and_doctor_agree_about_a_faulty_artifact_bucket(status: int, code: str, cause: str) -> None:
    set_up_with_log("--metrics 127.0.0.1:0")
    with faulty_storage(status, f"<Error><Code>{code}</Code></Error>".encode()) as faulty:
        add_setting(
            f'[artifacts]\nmin_free_mib = 0\n[s3]\nendpoint = "{faulty.endpoint}"\nartifacts = "private"'
        )
        with running(settings()) as coordinator:
            eventually(lambda: "health.artifact_storage" in http_get(coordinator.monitored, "/health")[1])
            assert (
                'quorumseal_warning{code="health.artifact_storage"} 1.0'
                in http_get(coordinator.monitored, "/metrics")[1]
            )
            assert [http_get(coordinator.monitored, path)[0] for path in ("/health", "/health?strict")] == [
                200,
                503,
            ]
            shown = " ".join(run_operator_command(OPERATOR_DOCTOR).text.split())
            assert shown.count("Uploads fail") == 1
            assert cause in shown


def test_a_refused_upload_warns_until_one_succeeds_although_the_probe_passes(
    org: GrpcOrg, private: BucketSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = request_files(org, b"large")
    with monkeypatch.context() as patch:
        patch.setattr(Bucket, "put", Mock(side_effect=OSError("It is full. Free up space.")))
        assert upload(org, asked, b"large") == "storage.failed"
    org.artifacts.probe()
    assert "It is full" in str(org.artifacts.warnings["upload"])
    assert upload(org, asked, b"large") is None
    assert org.artifacts.warnings == {}
    assert Bucket(private).list("probe") == {}


def test_a_withdrawal_that_is_stuck_in_the_bucket_blocks_no_veto_and_no_other_withdrawal(
    s3: ObjectStorage, org: GrpcOrg, public: BucketSettings, tmp_path: Path
) -> None:
    released = org.approve(request_files(org, b"old"))
    bucket = Bucket(public)
    name = "widget@1.0.signatures"
    org.witness()
    with closing(BundleWriter(org.writer, [tmp_path / "web"], public)) as bundle_writer:
        bundle_writer.start()
        eventually(lambda: bundle_writer.has_published(released.digest))
        bundle_writer.publish_signatures("widget@1.0", {"SUMS.sig": b"signature"})
        assert bucket.list(name)
        with ThreadPoolExecutor() as service, s3.frozen():
            withdrawal = service.submit(bundle_writer.publish_signatures, "widget@1.0", {})
            eventually(lambda: not (tmp_path / "web" / name).exists())
            emergency = request_files(org, b"new", version="2.0", action="break-glass")
            cancel(org, emergency)
            assert emergency.digest not in org.state.open_ceremonies
            assert not withdrawal.done()
        withdrawal.result(MAX_WAIT_SECONDS)
    assert not bucket.list(name)


@pytest.mark.usefixtures("s3")
def test_a_withdrawal_fails_without_waiting_for_a_bucket_that_is_known_to_be_unreachable(
    org: GrpcOrg, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    org.witness()
    (tmp_path / "web/widget@1.0.signatures").mkdir(parents=True)
    monkeypatch.setattr(PublishBucket, "replace_signature_files", contacted := Mock())
    with (
        faulty_storage(500, b"") as faulty,
        closing(BundleWriter(org.writer, [tmp_path / "web"], faulty)) as bundle_writer,
    ):
        bundle_writer.start()
        eventually(bundle_writer.obstacles)
        with pytest.raises(UserFacingError, match="unreachable"):
            bundle_writer.publish_signatures("widget@1.0", {})
    assert not (tmp_path / "web/widget@1.0.signatures").exists()
    contacted.assert_not_called()


def test_storage_that_hangs_is_reported(
    s3: ObjectStorage, public: BucketSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.storage.bucket.REQUEST_TIMEOUT", timedelta(seconds=0.2))
    with s3.frozen(), pytest.raises(UserFacingError, match="unreachable, slow, or faulty"):
        PublishBucket(public).find("status.json", 1)


def test_a_missing_bucket_and_a_wrong_secret_are_named(
    s3: ObjectStorage, private: BucketSettings, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(OSError, match="s3://absent failed, because the bucket does not exist"):
        Bucket(s3.at("absent")).put("name", b"")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    with pytest.raises(OSError, match=r"access was denied\. Check AWS_ACCESS_KEY_ID"):
        Bucket(private).read("name", 0, 1)


@pytest.mark.usefixtures("s3")
@pytest.mark.parametrize(
    ("status", "code", "cause"),
    [
        (507, "XMinioStorageFull", "it is full"),
        (403, "QuotaExceeded", "it is full"),
        (200, "", "wrong bytes"),
    ],
)
def test_full_or_lying_storage_is_named_without_quoting_it(status: int, code: str, cause: str) -> None:
    body = f"<Error><Code>{code}</Code><Message>session-token</Message></Error>".encode()
    with faulty_storage(status, body) as faulty, pytest.raises(UserFacingError, match=cause) as raised:
        PublishBucket(faulty).replace("status.json", b"{}")
    assert raised.value.code_and_cause == "publication.failed bucket"
    assert raised.value.next_step
    assert "session-token" not in raised.value.reason + raised.value.next_step


@pytest.mark.parametrize(("location", "message"), [("private/new", "0 files"), ("absent", "does not exist")])
def test_doctor_checks_the_bucket_for_artifacts(s3: ObjectStorage, location: str, message: str) -> None:
    with set_up().directory.settings_file.open("a") as file:
        file.write(
            f'[artifacts]\nmin_free_mib = 0\n[s3]\nendpoint = "{s3.endpoint}"\nartifacts = "{location}"'
        )
    text = " ".join(run_operator_command(OPERATOR_DOCTOR, exit_code=None).text.split())
    assert message in text
    assert f"s3://{location}" in text


def test_a_missing_library_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "obstore.store", None)
    with pytest.raises(UserFacingError, match="Object storage needs a library"):
        Bucket(BucketSettings(location="public"))


def test_a_replaced_bundle_is_kept_and_withdrawn_signatures_are_deleted(public: BucketSettings) -> None:
    bucket = PublishBucket(public)
    release = "widget@1.0+a~b"
    for data in (b"old", b"new"):
        bucket.add("bundle", data)
    assert bucket.has("bundle", b"new")
    assert bucket.has(f"replaced-{sha256(b'old').hexdigest()[:16]}", b"old")
    bucket.replace_signature_files(release, {"a": b"1", "deep/b": b"2"})
    bucket.replace_signature_files(release, {"a": b"33"})
    assert Bucket(public).list(f"{release}.signatures") == {f"{release}.signatures/a": 2}
    bucket.replace_signature_files(release, {})
    assert Bucket(public).list(f"{release}.signatures") == {}


@pytest.mark.parametrize("database_url", ["postgresql"], indirect=True)
def test_the_standby_completes_a_release_when_the_coordinator_is_killed_during_an_upload(
    site: CoordinatorCluster, private: BucketSettings, public: BucketSettings, tmp_path: Path
) -> None:
    for machine in site.addresses:
        with (site.team.computer(machine) / DIRECTORY / "coordinator.toml").open("a") as file:
            file.write(
                f'[artifacts]\nmin_free_mib = 0\n[s3]\nendpoint = "{private.endpoint}"\n'
                f'artifacts = "{private.location}"\npublished = "{public.location}"\n'
            )
    site.start()
    small = b"small"
    large = os.urandom(3 * CHUNK_BYTES)
    link = site.link("rita", patience=60)
    files = (subject("a", small), subject("b", large))
    notes = RequestNotes(deadline=now() + DAY).to_json()
    asked = request("rita", site.org.state.policy, now(), version="2.0", notes=notes, artifacts=files)
    eventually(lambda: is_acknowledged(link, sign(asked, "rita")))
    active = site.processes[site.find_writer()]

    def kill_halfway(done: int, size: int) -> None:
        if CHUNK_BYTES <= done < size:
            active.kill()
            active.wait(MAX_WAIT_SECONDS)

    for content in (small, large):
        (tmp_path / "file").write_bytes(content)
        upload_artifact(link, asked.digest, sha256(content).digest(), str(tmp_path / "file"), kill_halfway)
    assert active.returncode == -9

    for name, content in (("alice", small), ("carol", large)):
        download_artifact(site.link(name), sha256(content).digest(), str(tmp_path / name))
        assert (tmp_path / name).read_bytes() == content
        site.link(name).submit(approval(name, asked, now(), ROLES, ""), ())
    with site.agent("alice") as agent:
        note = cosign(agent.sync().checkpoint, secret("alice/witness"), "acme/alice", at=now())
    link = site.link("alice")
    link.cosign(link.read_log(None, 0).checkpoint + note.encode())
    published = link.get_published(asked.digest)
    bucket = PublishBucket(public)
    eventually(lambda: bucket.has("widget@2.0.quorumseal.json", published.bundle))
    eventually(lambda: bucket.has("status.json", link.get_published(None).status))
    place = f"s3://{public.location}/widget@2.0.quorumseal.json"
    eventually(lambda: place in link.get_published(asked.digest).places)
