# SPDX-License-Identifier: Apache-2.0
"""Tests the artifact storage through the real gRPC API: permissions, quotas, resumption, and deletion."""

import errno
import os
import shutil
from collections.abc import Iterator
from datetime import timedelta
from hashlib import sha256
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from coordinator.artifacts.retention import find_shipped_lists
from coordinator.artifacts.service import ArtifactService
from coordinator.artifacts.store import DirectoryStore
from coordinator.membership.membership import MAX_PROPOSALS_PER_CALLER
from coordinator.process.limits import MIB
from coordinator.storage.restore_detection import forget_location
from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import EndReason, load_ceremony
from quorumseal.rpc.artifact_transfer import CHUNK_BYTES, MAX_FILE_BYTES, upload_artifact
from quorumseal.rpc.transport import ArtifactChunk
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.statements.shipped_list import MAX_SHIPPED_BYTES
from tests.coordinator.artifacts.harness import LARGE, cancel, download, request_files, upload
from tests.harness.agents import code_of
from tests.harness.documents import approval
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, enrollment_of, error_of, now, token_of
from tests.harness.in_memory_org import ROLES
from tests.harness.keys import key, secret

pytestmark = pytest.mark.slow

FIRST, SECOND, THIRD = (bytes([number]) * 4 * MIB for number in range(3))


@pytest.fixture
def org(tmp_path: Path) -> Iterator[GrpcOrg]:
    """A coordinator whose quotas hold two of the 4 MiB files, but not three."""
    limits = {"max_release_mib": 9, "max_unapproved_mib": 10}
    with GrpcOrg(str(tmp_path / "database"), artifacts=limits) as running:
        yield running


def begin(org: GrpcOrg, asked: Request, content: bytes, by: str = "rita") -> int:
    """Upload all but the last byte of a file's first chunk."""
    chunk = ArtifactChunk(size=len(content), data=content[: CHUNK_BYTES - 1])
    return org.link(by).put_artifact(asked.digest, sha256(content).digest(), 0, chunk)


def bytes_on_disk(org: GrpcOrg) -> int:
    return sum(path.stat().st_size for path in org.artifact_directory.rglob("*") if path.is_file())


def restart(org: GrpcOrg, **changes: Any) -> None:
    """Replace the service with one that knows only the log and the disk."""
    org.artifacts = ArtifactService(org.writer, replace(org.artifacts._settings, **changes))
    org.api._servicer._artifacts = org.artifacts


@pytest.mark.parametrize("content", [b"", b"small", FIRST, LARGE], ids=len)
def test_a_signer_downloads_what_the_requester_uploaded(org: GrpcOrg, content: bytes) -> None:
    assert upload(org, request_files(org, content), content) is None
    assert download(org, content) is None
    assert bytes_on_disk(org) == len(content)
    assert org.artifact_directory.joinpath("sha256").stat().st_mode & 0o077 == 0


def test_an_interrupted_upload_resumes_after_a_restart(org: GrpcOrg) -> None:
    asked = request_files(org, LARGE)
    seen = list[int]()
    assert begin(org, asked, LARGE) == CHUNK_BYTES - 1
    assert begin(org, asked, LARGE) == CHUNK_BYTES - 1
    assert download(org, LARGE) == "storage.missing"
    restart(org)
    Path("upload").write_bytes(LARGE)
    digest = sha256(LARGE).digest()
    upload_artifact(org.link("rita"), asked.digest, digest, "upload", lambda done, _: seen.append(done))
    assert seen == [0, CHUNK_BYTES - 1, len(LARGE)]
    assert download(org, LARGE) is None


def test_only_the_requester_uploads_until_the_release_is_approved(org: GrpcOrg) -> None:
    asked = request_files(org, b"good")
    assert upload(org, asked, b"good", by="dan") == "storage.not_allowed"
    assert bytes_on_disk(org) == 0
    org.approve(asked)
    assert upload(org, asked, b"good", by="dan") is None
    assert download(org, b"good") is None


def test_an_auditor_can_neither_download_nor_upload(org: GrpcOrg) -> None:
    asked = org.approve(request_files(org, b"good"))
    assert upload(org, asked, b"good") is None
    invitation = org.invite("erin", auditor=True)
    org.link(invitation.key).enroll(enrollment_of("erin", invitation.key, key=None))
    assert org.link(secret("erin/witness")).read_log(None, 0).entries
    assert (
        download(org, b"good", by="erin") == upload(org, asked, b"good", by="erin") == "storage.not_allowed"
    )


def test_only_the_files_of_a_live_release_request_are_accepted(org: GrpcOrg) -> None:
    asked = request_files(org, b"good")
    assert upload(org, asked, b"other") == "storage.refused unlisted"
    cancel(org, asked)
    assert upload(org, asked, b"good") == "storage.refused ended"
    org.approve(request_files(org, b"good", version="2.0"))
    assert (
        upload(org, request_files(org, b"good", version="2.0", action="revoke"), b"good")
        == "storage.refused unlisted"
    )
    assert bytes_on_disk(org) == 0


@pytest.mark.parametrize(
    ("digest", "codes"),
    [
        ("", ["format.malformed"] * 2),
        ("sha256:" + "../../database".rjust(64, "/"), ["format.malformed"] * 2),
        ("sha256:" + b"/etc/passwd".ljust(32, b"/").hex(), ["storage.refused unlisted", "storage.missing"]),
    ],
)
def test_a_hostile_hash_never_becomes_a_path(org: GrpcOrg, digest: str, codes: list[str]) -> None:
    put = wire.PutArtifactRequest(
        request_digest=request_files(org, b"good").digest, digest=digest, size=1, data=b"x"
    )
    calls = {"PutArtifact": put, "GetArtifact": wire.GetArtifactRequest(digest=digest)}
    errors = [
        error_of(call_raw_rpc, org, method, message.SerializeToString(), token_of("rita"))
        for method, message in calls.items()
    ]
    assert [error.code_and_cause for error in errors] == codes
    assert bytes_on_disk(org) == 0


def test_an_upload_for_a_malformed_request_digest_is_refused(org: GrpcOrg) -> None:
    put = wire.PutArtifactRequest(request_digest="../request", digest="sha256:" + "0" * 64, size=1, data=b"x")
    error = error_of(call_raw_rpc, org, "PutArtifact", put.SerializeToString(), token_of("rita"))
    assert error.code == "format.malformed"


@pytest.mark.parametrize(
    ("size", "data", "code"),
    [
        (4, b"evil", "storage.wrong_upload"),
        (2, b"good", "storage.no_room file_size"),
        (MAX_FILE_BYTES + 1, b"good", "storage.no_room file_size"),
        (len(LARGE), LARGE, "limit.size"),
    ],
    ids=["wrong bytes", "more than announced", "huge file", "huge chunk"],
)
def test_a_bad_chunk_leaves_nothing_behind(org: GrpcOrg, size: int, data: bytes, code: str) -> None:
    asked = request_files(org, b"good")
    chunk = ArtifactChunk(size=size, data=data)
    assert (
        code_of(lambda: org.link("rita").put_artifact(asked.digest, sha256(b"good").digest(), 0, chunk))
        == code
    )
    assert bytes_on_disk(org) == 0
    assert upload(org, asked, b"good") is None


def test_nobody_can_corrupt_the_partial_upload_of_someone_else(org: GrpcOrg) -> None:
    asked = org.approve(request_files(org, LARGE))
    org.link("dan").put_artifact(
        asked.digest, sha256(LARGE).digest(), 0, ArtifactChunk(size=len(LARGE), data=b"x")
    )
    assert upload(org, asked, LARGE) is None
    assert download(org, LARGE) is None


def test_uploading_again_repairs_a_damaged_file(org: GrpcOrg) -> None:
    upload(org, asked := request_files(org, b"good"), b"good")
    (org.artifact_directory / "sha256" / sha256(b"good").hexdigest()).write_bytes(b"evil")
    assert download(org, b"good") == "storage.damaged"
    assert upload(org, asked, b"good") is None
    assert download(org, b"good") is None


def test_a_release_has_a_size_limit(org: GrpcOrg) -> None:
    asked = request_files(org, FIRST, SECOND, THIRD)
    assert [upload(org, asked, file) for file in (FIRST, SECOND, THIRD)] == [
        None,
        None,
        "storage.no_room release_size",
    ]


def test_the_quota_counts_stored_and_partial_files_across_restarts(org: GrpcOrg) -> None:
    first, second, third = (
        request_files(org, file, version=f"{file[0]}.1") for file in (FIRST, SECOND, THIRD)
    )
    upload(org, first, FIRST)
    begin(org, second, SECOND)
    restart(org)
    assert upload(org, third, THIRD) == "storage.no_room quota"
    assert upload(org, request_files(org, LARGE, by="dan"), LARGE, by="dan") is None
    org.approve(first)
    assert upload(org, third, THIRD) is None


def test_uploading_and_canceling_repeatedly_cannot_fill_the_disk(org: GrpcOrg) -> None:
    for number in range(4):
        whole, partial = (bytes([number, kind]) * 2 * MIB for kind in range(2))
        asked = request_files(org, whole, partial, version=f"{number}.1")
        assert upload(org, asked, whole) is None
        begin(org, asked, partial)
        assert bytes_on_disk(org) <= 8 * MIB
        cancel(org, asked)
        if number % 2:
            restart(org)
    org.artifacts.sweep()
    assert bytes_on_disk(org) == 0


def test_an_accomplice_cannot_keep_more_than_their_own_quota_stored(org: GrpcOrg) -> None:
    for number, file in enumerate((FIRST, SECOND, THIRD)):
        asked = request_files(org, file, version=f"{number}.1")
        assert upload(org, asked, file) is None
        request_files(org, file, version=f"{number}.2", by="dan")
        cancel(org, asked)
    org.artifacts.sweep()
    assert [download(org, file) for file in (FIRST, SECOND, THIRD)] == [None, None, "storage.missing"]


def test_uploads_stop_before_the_disk_is_full_and_a_revocation_still_works(org: GrpcOrg) -> None:
    upload(org, org.approve(request_files(org, b"good")), b"good")
    restart(org, min_free_mib=shutil.disk_usage(org.artifact_directory).total // MIB)
    assert upload(org, request_files(org, FIRST, version="2.0"), FIRST) == "storage.no_room disk"
    assert bytes_on_disk(org) == len(b"good")
    revocation = org.approve(request_files(org, b"good", action="revoke"))
    with org.storage.reading() as history:
        assert load_ceremony(history, revocation.digest).is_committed
    assert download(org, b"good") is None


def test_a_failing_disk_is_reported_and_a_retry_succeeds(
    org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    asked = request_files(org, LARGE)
    with monkeypatch.context() as patch:
        patch.setattr(DirectoryStore, "put", fail)
        assert upload(org, asked, LARGE) == "storage.failed"
    assert download(org, LARGE) == "storage.missing"
    assert upload(org, asked, LARGE) is None
    assert download(org, LARGE) is None


def test_a_file_is_deleted_only_when_no_request_needs_it(org: GrpcOrg) -> None:
    first = request_files(org, b"shared", b"own")
    second = request_files(org, b"shared", version="2.0", by="dan")
    assert [upload(org, first, file) for file in (b"shared", b"own")] == [None, None]
    cancel(org, first)
    org.artifacts.sweep()
    assert download(org, b"shared") is None
    assert download(org, b"own") == "storage.missing"
    cancel(org, second)
    org.artifacts.sweep()
    assert bytes_on_disk(org) == 0


def expire(org: GrpcOrg, monkeypatch: pytest.MonkeyPatch, *files: bytes) -> None:
    """Request and upload each file in turn, and have the coordinator log that its request has expired."""
    for number, file in enumerate(files):
        asked = request_files(org, file, version=f"0.{number}")
        assert upload(org, asked, file) is None
        with monkeypatch.context() as patch:
            patch.setattr("quorumseal.rules.termination.find_timed_end", lambda *_, **__: EndReason.EXPIRED)
            org.link("alice").submit(approval("alice", asked, now(), ROLES), ())
        assert not org.state.open_ceremonies
    org.artifacts.sweep()


def test_expired_files_survive_a_restart_but_give_way_when_their_requester_needs_the_quota(
    org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    expire(org, monkeypatch, FIRST, SECOND)
    restart(org)
    org.artifacts.sweep()
    assert bytes_on_disk(org) == 8 * MIB
    assert upload(org, request_files(org, THIRD), THIRD) is None
    restart(org)
    org.artifacts.sweep()
    assert [download(org, file) for file in (FIRST, SECOND, THIRD)] == ["storage.missing", None, None]


def test_expired_files_give_way_when_the_disk_is_short_unless_a_new_request_reuses_them(
    org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    expire(org, monkeypatch, FIRST, SECOND)
    request_files(org, FIRST, version="0.0")
    capacity = org.artifacts._settings.min_free_mib * MIB + 9 * MIB
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=capacity - bytes_on_disk(org)))
        assert upload(org, request_files(org, THIRD, by="dan"), THIRD, by="dan") is None
    assert [download(org, file) for file in (FIRST, SECOND, THIRD)] == [None, "storage.missing", None]


def test_files_survive_a_policy_change(org: GrpcOrg) -> None:
    upload(org, request_files(org, b"good"), b"good")
    org.link("alice").put_proposal(org.propose())
    assert not org.state.open_ceremonies
    org.artifacts.sweep()
    assert download(org, b"good") is None


@pytest.mark.parametrize(("hours", "is_kept"), [(23, True), (25, False)])
def test_a_partial_upload_is_deleted_after_a_day(org: GrpcOrg, hours: int, is_kept: bool) -> None:
    begin(org, request_files(org, LARGE), LARGE)
    (partial,) = org.artifact_directory.glob("partial/rita/*")
    os.utime(partial, (0, (now() - timedelta(hours=hours)).timestamp()))
    restart(org)
    org.artifacts.sweep()
    assert partial.exists() is is_kept


def test_files_of_a_release_past_its_retention_cannot_be_uploaded_again(org: GrpcOrg) -> None:
    restart(org, keep_days=0)
    releases = []
    for version in map(str, range(1, 12)):  # The last ten are kept as baselines.
        releases.append(org.approve(request_files(org, version.encode(), version=version)))
        org.witness()

    oldest, *last_ten = (upload(org, asked, asked.version.encode()) for asked in releases)
    assert oldest == "storage.refused expired"
    assert last_ten == [None] * 10


def test_an_upload_counts_as_running_until_it_completes_or_stalls(
    org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def is_uploading_after(asked: Request, minutes: float) -> bool:
        with monkeypatch.context() as patch:
            patch.setattr(org.writer.clock, "now", lambda: now() + timedelta(minutes=minutes))
            return org.artifacts.is_uploading(org.state.open_ceremonies[asked.digest])

    asked = request_files(org, LARGE)
    assert is_uploading_after(asked, 0)
    assert not is_uploading_after(asked, 2)
    for minutes, expected in (
        (10, True),
        (31, False),
    ):  # A slow upload cannot suppress notifications forever.
        org.artifacts._last_chunk_at[asked.digest] = now() + timedelta(minutes=minutes)
        assert is_uploading_after(asked, minutes) is expected
    upload(org, asked, LARGE)
    assert not is_uploading_after(asked, 0)


def test_transfers_do_not_use_the_callers_ordinary_budget(org: GrpcOrg) -> None:
    upload(org, request_files(org, LARGE), LARGE)
    before = set(org.api._dispatcher._accounts)
    assert download(org, LARGE, by="dan") is None
    assert set(org.api._dispatcher._accounts) == before


def propose_list(org: GrpcOrg, content: bytes, by: str = "alice") -> None:
    """Propose a policy that names a ``shipped.txt``. With enough signatures, it is adopted."""
    notes = {**(org.state.policy.notes or {}), "shipped": f"sha256:{sha256(content).hexdigest()}"}
    org.link("alice").put_proposal(org.propose(by, notes=notes))


def upload_list(org: GrpcOrg, content: bytes, by: str = "alice") -> str | None:
    Path("upload").write_bytes(content)
    return code_of(lambda: upload_artifact(org.link(by), "", sha256(content).digest(), "upload"))


def test_only_an_administrator_uploads_a_shipped_list_and_only_if_a_policy_names_it(org: GrpcOrg) -> None:
    assert upload_list(org, LARGE) == "storage.refused unlisted"
    propose_list(org, LARGE)
    assert upload_list(org, LARGE, by="dan") == "storage.not_allowed"
    propose_list(org, huge := bytes(MAX_SHIPPED_BYTES + 1))
    assert upload_list(org, huge) == "limit.size"
    assert bytes_on_disk(org) == 0
    assert upload_list(org, LARGE) is download(org, LARGE, by="bob") is None


def test_a_shipped_list_is_kept_from_its_proposal_until_a_policy_replaces_it(org: GrpcOrg) -> None:
    propose_list(org, b"first")
    assert upload_list(org, b"first") is None
    restart(org)
    org.artifacts.sweep()
    before = org.state
    propose_list(org, b"first", by="alice bob")
    # A sweep can read the log's state just before the adoption, and the proposals just after it.
    assert org.link("bob").get_pending().proposals == ()
    assert find_shipped_lists(org.storage, before) == {sha256(b"first").digest()}
    org.artifacts.sweep()
    assert download(org, b"first") is None
    propose_list(org, b"second", by="alice bob")
    assert upload_list(org, b"second") is None
    assert download(org, b"first") == "storage.missing"


def test_shipped_lists_of_evicted_proposals_are_deleted_so_they_cannot_fill_the_disk(org: GrpcOrg) -> None:
    for number in range(2 * MAX_PROPOSALS_PER_CALLER):
        propose_list(org, bytes([number]))
        assert upload_list(org, bytes([number])) is None
    assert bytes_on_disk(org) == MAX_PROPOSALS_PER_CALLER


def test_an_auditor_can_download_only_the_shipped_list_of_the_active_policy(org: GrpcOrg) -> None:
    invitation = org.invite("erin", auditor=True)
    org.link(invitation.key).enroll(enrollment_of("erin", invitation.key, key=None))
    propose_list(org, b"list", by="alice bob")
    assert upload_list(org, b"list") is upload(org, request_files(org, b"secret"), b"secret") is None
    propose_list(org, b"secret")
    assert download(org, b"list", by="erin") is None
    assert (
        download(org, b"secret", by="erin") == upload_list(org, b"list", by="erin") == "storage.not_allowed"
    )


def test_a_coordinator_that_may_not_sign_deletes_no_file_and_no_partial_upload(org: GrpcOrg) -> None:
    """The storage has files of requests that were made after the backup from which the database came."""
    upload(org, request_files(org, b"known"), b"known")
    newer = sha256(b"newer").hexdigest()
    (stored,) = (path for path in (org.artifact_directory / "sha256").rglob("*") if path.is_file())
    files = [stored.with_name(newer), org.artifact_directory / "partial" / "rita" / f"{'0' * 64}.{newer}"]
    with org.writer.storage.writing() as transaction:
        forget_location(transaction.connection)
    org.writer._is_tip_known = False
    org.writer.run(lambda _: None).result()
    for file in files:
        file.write_bytes(b"newer")
    restart(org)
    org.artifacts.sweep()
    assert [file.exists() for file in files] == [True, True]

    for name in "alice", "bob", "carol":
        org.writer.record_witness_positions(key(f"{name}/witness").id, (None, 0))
    org.writer.run(lambda _: None).result()
    org.artifacts.sweep()
    assert [file.exists() for file in files] == [False, False]
