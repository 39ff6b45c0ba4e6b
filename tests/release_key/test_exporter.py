# SPDX-License-Identifier: Apache-2.0
"""Tests that a coordinator publishes only valid signatures, and only while the release is valid."""

import json
import os
import threading
from collections.abc import Iterator, Sequence
from datetime import timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.release_key import exporter as signature_exporter
from coordinator.release_key import service
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.release_key.threshold_signer import ThresholdSigner
from coordinator.services.context import ServiceContext
from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.release_key import signing_protocol
from quorumseal.release_key.signing_protocol import SignRequest, SignResponse
from signer_agent.release_key.signing_host import create_host_state, handle_sign_request
from tests.harness.documents import DAY, revoked_keys, sign, with_digest
from tests.harness.grpc_org import GrpcOrg, error_of, now
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.keys import secret
from tests.harness.waiting import MAX_WAIT_SECONDS
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow
WITHOUT_DAN = tuple(signer for signer in POLICY.signers if signer.name != "dan")


class SignatureExporterHarness:
    """A coordinator whose signing host runs in this process."""

    def __init__(self, grpc_org: GrpcOrg, directory: Path) -> None:
        self.org = grpc_org
        self.directory = directory
        self.key = "release"
        self.bundle_writer = BundleWriter(grpc_org.writer, [directory / "web"])
        self.settings = directory / "coordinator.toml"
        self.host = ServiceContext(grpc_org.writer, self.bundle_writer, self.settings)
        self.settings.write_text('[release_key]\ncommand = ["sign"]\n')
        create_host_state(directory, replace(InMemoryOrg().trust, root=grpc_org.state.root.digest))

    def ask(self, _: Sequence[str], question: SignRequest) -> SignResponse:
        return handle_sign_request(question, self.directory, secret(self.key), at=now())

    def change(self, **changes: Any) -> None:
        proposal = self.org.propose(**changes)
        self.org.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal)).result(MAX_WAIT_SECONDS)
        self.org.witness()

    def release(self, by: str = "alice dan") -> Request:
        asked = self.org.approve(self.org.submit_request(), by)
        self.org.witness()
        return asked

    def work(self) -> dict[str, bytes]:
        """Run the exporter, and return the files that are then published for widget 1.0."""
        make = partial(signature_exporter.make_files, self.host, ThresholdSigner(self.host))
        ReleaseExporter(self.host, make).work(threading.Event())
        return {path.name: path.read_bytes() for path in self.directory.glob("web/widget@1.0.signatures/*")}

    @property
    def troubles(self) -> str:
        return " ".join(error.reason for error in self.bundle_writer.obstacles())


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[SignatureExporterHarness]:
    monkeypatch.setattr("coordinator.release_key.export_queue.WAIT_SECONDS", 60)
    monkeypatch.setattr("coordinator.publishing.bundle_writer.MAX_SYNC_WAIT_SECONDS", 0)
    with GrpcOrg(str(tmp_path / "log.sqlite")) as grpc_org:
        site = SignatureExporterHarness(grpc_org, tmp_path)
        monkeypatch.setattr(signature_exporter, "request_signatures", site.ask)
        site.change(release_keys=listing())
        yield site


def test_a_revocation_withdraws_the_signatures(site: SignatureExporterHarness) -> None:
    site.release()
    assert "SHA256SUMS.asc" in site.work()
    asked = with_digest(replace(site.org.draft(), action=Action.REVOKE))
    site.org.link("rita").submit(sign(asked, "rita"), ())
    site.org.approve(asked)
    assert site.work() == {}


@pytest.mark.parametrize(
    "changes",
    [
        {"signers": WITHOUT_DAN, "revoked_keys": revoked_keys("dan")},
        {"release_keys": (), "revoked_keys": revoked_keys("release")},
    ],
)
def test_signatures_are_withdrawn_when_an_approver_key_or_the_release_key_is_revoked(
    site: SignatureExporterHarness, changes: dict[str, Any]
) -> None:
    site.release()
    assert site.work()
    site.change(**changes)
    assert site.work() == {}
    assert site.troubles == ""


def test_signatures_stay_after_an_approver_leaves_but_a_new_release_key_cannot_sign_again(
    site: SignatureExporterHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.release()
    signed = site.work()
    site.change(signers=WITHOUT_DAN)
    assert site.work() == signed
    site.change(release_keys=listing("release/2"))
    assert site.work() == {}
    assert "do not form a quorum under the active policy" in site.troubles
    monkeypatch.setattr(site.host, "now", lambda: now() + 8 * DAY)
    assert site.work() == {}
    assert site.troubles == ""


def test_a_new_release_key_signs_existing_valid_releases(site: SignatureExporterHarness) -> None:
    site.release()
    assert site.work()
    site.key = "release/p256"
    site.change(release_keys=listing(site.key))
    files = site.work()
    secret(site.key).public.verify(files["SHA256SUMS.sig"], files["SHA256SUMS"])


def test_a_stale_status_is_refreshed_and_signing_waits_for_the_witnesses(
    site: SignatureExporterHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.release()
    size = site.org.state.size
    with monkeypatch.context() as patch:
        patch.setattr(signature_exporter, "MAX_STATUS_AGE", timedelta(0))
        assert site.work() == {}
        assert site.org.state.size == size + 1
    assert "cannot sign until the witnesses" in site.troubles
    site.org.witness()
    assert site.work()


@pytest.mark.parametrize("cut", [slice(0), slice(-1), slice(None, None, -1)])
def test_nothing_is_published_from_a_response_with_a_missing_or_wrong_signature(
    site: SignatureExporterHarness, monkeypatch: pytest.MonkeyPatch, cut: slice
) -> None:
    monkeypatch.setattr(
        signature_exporter,
        "request_signatures",
        lambda *asked: SignResponse(signatures=site.ask(*asked).signatures[cut]),
    )
    site.release()
    assert site.work() == {}
    assert "does not contain the release key's signatures" in site.troubles


def test_the_signing_command_of_a_product_overrides_the_default_and_a_missing_one_is_reported(
    site: SignatureExporterHarness,
) -> None:
    site.settings.write_text('[release_key]\ncommand = ["usual"]\ngadget = ["own"]\n')
    found = [[*signing_protocol.read_command(site.settings, product)] for product in ("widget", "gadget")]
    assert found == [["usual"], ["own"]]
    site.settings.write_text("")
    site.release()
    assert site.work() == {}
    assert "coordinator.toml has no command" in site.troubles


def test_the_service_runs_only_if_a_policy_has_ever_had_a_release_key(tmp_path: Path) -> None:
    stopped = threading.Event()
    stopped.set()
    with GrpcOrg(str(tmp_path / "log.sqlite")) as grpc_org:
        site = SignatureExporterHarness(grpc_org, tmp_path)
        assert not service._wait_for_release_key(site.host, stopped)
        site.change(release_keys=listing())
        assert service._wait_for_release_key(site.host, stopped)
        site.change(release_keys=())
        assert service._wait_for_release_key(site.host, stopped)


@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("sleep 60 & sleep 60", "did not finish within"),
        ("exec >&- 2>&-; sleep 60", "did not finish within"),
        ("yes", "does not contain the release key's signatures"),
        ("yes >&2", "does not contain the release key's signatures"),
        (f"echo '{json.dumps({'signatures': 1})}'", "does not contain the release key's signatures"),
        (r"printf '\033[2Jno token' >&2; exit 3", "[2Jno token"),
        ("exit 3", "failed with exit code 3"),
    ],
)
def test_a_signing_host_that_hangs_floods_or_fails_causes_a_printable_error(
    monkeypatch: pytest.MonkeyPatch, script: str, message: str
) -> None:
    if "sleep" in script:
        monkeypatch.setattr(signing_protocol, "MAX_SECONDS", 0.05)
    error = error_of(
        partial(
            signing_protocol.request_signatures, ["sh", "-c", script], SignRequest(bundle=b"x", status=b"x")
        )
    )
    assert message in str(error)
    assert str(error).isprintable()


def test_a_process_group_that_macos_refuses_to_signal_does_not_hide_the_real_error(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def kill_like_macos(group: int, signal: int) -> None:
        kill_group(group, signal)
        raise PermissionError

    request = SignRequest(bundle=b"x", status=b"x")
    kill_group = os.killpg
    flood = partial(signing_protocol.request_signatures, ["yes"], request)
    usual = error_of(flood)
    monkeypatch.setattr(os, "killpg", kill_like_macos)
    assert str(error_of(flood)) == str(usual)
