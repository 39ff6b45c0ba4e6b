# SPDX-License-Identifier: Apache-2.0
"""End-to-end tests of timestamps, from the coordinator's request to ``verify --require-timestamp``."""

import json
import sys
import threading
from contextlib import closing
from datetime import timedelta
from pathlib import Path

import pytest

import quorumseal
import quorumseal.interop
from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.server.services import SERVICES
from coordinator.services.context import ServiceContext
from coordinator.services.timestamps import TimestampAuthority, make_files
from quorumseal.errors import UserFacingError
from quorumseal.interop import der
from quorumseal.interop.rfc3161 import build_request
from quorumseal.kernel.documents import read_file
from quorumseal.kernel.verifier import Bundle
from quorumseal.replay.ceremony_state import load_ceremony
from quorumseal.system.http_client import parse_http_url
from quorumseal.system.services import start_services
from tests.harness.consumer_dir import ConsumerDir
from tests.harness.documents import ARTIFACT
from tests.harness.grpc_org import GrpcOrg
from tests.harness.waiting import eventually, join_thread
from tests.timestamps.authorities import FakeAuthority, RealAuthority, openssl, openssl_needed

pytestmark = openssl_needed
ANSWER = "widget@1.0.timestamps/commit.tsr"


@pytest.mark.slow
def test_a_bundle_is_published_during_a_timestamp_outage_and_the_later_timestamp_verifies(
    tmp_path: Path,
) -> None:
    real, stop, settings = RealAuthority(tmp_path), threading.Event(), tmp_path / "coordinator.toml"
    real.status, web = 503, tmp_path / "web"
    with (
        real.serving() as url,
        GrpcOrg(str(tmp_path / "log.sqlite")) as grpc_org,
        closing(BundleWriter(grpc_org.writer, [web])) as bundle_writer,
    ):
        settings.write_text(f'[timestamps]\nurl = "{url}"\nroot = "root.pem"')
        bundle_writer.start()
        host = ServiceContext(grpc_org.writer, bundle_writer, settings)
        (service,) = start_services({"timestamps": SERVICES["timestamps"]}, host, stop)
        asked = grpc_org.approve(grpc_org.submit_request())
        grpc_org.witness()
        eventually(bundle_writer.obstacles)
        published = host.published(asked.digest)
        assert published.places
        assert (
            "Cannot get a timestamp from 127.0.0.1 (HTTP status 503)" in published.pending_sidecars[0].trouble
        )
        real.status = 200
        eventually((web / ANSWER).exists)
        stop.set()
        join_thread(service)
        with host.log() as (_, history):
            ceremony_state = load_ceremony(history, asked.digest)
        again = make_files(
            host,
            TimestampAuthority(address=parse_http_url(url), root=real.root.certificate),
            ceremony_state,
        )
    assert again["commit.tsr"] == (web / ANSWER).read_bytes()
    commit = (web / ANSWER).with_name("commit.json")
    assert commit.read_bytes() == read_file(published.bundle, Bundle).entries[-1].data
    openssl("ts", "-verify", "-data", commit, "-in", web / ANSWER, "-CAfile", real.root.pem)


def test_a_replayed_timestamp_response_is_refused(tmp_path: Path) -> None:
    real = RealAuthority(tmp_path)
    real.lie = real.answer(build_request(b"commit").as_bytes())
    with real.serving() as url, pytest.raises(UserFacingError, match="does not match the request"):
        TimestampAuthority(address=parse_http_url(url), root=real.root.certificate).fetch_response(b"commit")


@pytest.mark.slow
def test_require_timestamp_accepts_only_a_timestamp_of_this_commit_by_the_pinned_authority(
    tmp_path: Path,
) -> None:
    (tmp_path / "other").mkdir()
    here, clock, other = ConsumerDir(tmp_path), FakeAuthority(tmp_path), FakeAuthority(tmp_path / "other")
    commit, demand = read_file(here.bundle, Bundle).entries[-1], f"--require-timestamp {clock.root.pem.name}"
    here.put("list.json", json.dumps({"artifacts": [{"type": "file", "path": ARTIFACT}]}).encode())
    assert here.answer(f"{ARTIFACT} {demand}") == (3, "timestamp.missing")
    assert here.answer(f"--manifest list.json {demand}") == (3, "timestamp.missing")
    assert here.answer(f"{ARTIFACT} --require-timestamp ''")[0] == 2
    with pytest.raises(quorumseal.QuorumsealError, match="no timestamp"):
        quorumseal.verify(
            tmp_path / ARTIFACT,
            trust=tmp_path / "trust.json",
            require_timestamp=clock.root.pem,
            at=here.acme.now,
        )
    later = commit.at.replace(hour=23, minute=30, second=0, microsecond=0)
    for token, expected in (
        (other.token(commit.data, later), (3, "timestamp.invalid authority")),
        (clock.token(b"another commit", later), (3, "timestamp.invalid imprint")),
        (clock.token(commit.data, later, timedelta(minutes=1)), (0, None)),
    ):
        here.put(ANSWER, der.encode_der(der.SEQUENCE, bytes.fromhex("3003020100") + token))
        assert here.answer(f"{ARTIFACT} {demand}") == expected
        assert here.answer() == (0, None)
    assert "23:31 UTC, according to the timestamp authority" in here.verify(f"{ARTIFACT} {demand}").text
    assert here.verify(f"{ARTIFACT} {demand} --json").json["timestamped_at"].endswith("T23:31:00.000Z")


def test_require_timestamp_fails_if_its_optional_library_is_missing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    here, line = ConsumerDir(tmp_path), f"{ARTIFACT} --require-timestamp root.pem"
    monkeypatch.delattr(quorumseal.interop, "rfc3161")
    monkeypatch.setitem(sys.modules, "quorumseal.interop.rfc3161", None)
    assert here.answer(line) == (2, "usage.install")
