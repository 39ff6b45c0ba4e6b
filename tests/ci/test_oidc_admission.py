# SPDX-License-Identifier: Apache-2.0
"""Tests how the coordinator responds to a CI job, to a stranger, and to someone with a stolen token."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from hashlib import sha256
from pathlib import Path
from typing import Any

import grpc
import pytest

from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.services import oidc_admission
from coordinator.services.context import ServiceContext
from coordinator.services.oidc_admission import JobResumer
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.interop.oidc_token import JobRequestParams
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.ceremony_state import CeremonyState, ceremonies_of
from quorumseal.rpc.auth_tokens import AUTH_HEADER
from quorumseal.rpc.grpc_client import start_for_job
from quorumseal.rpc.invitations import certificate_fingerprint
from quorumseal.rpc.protobuf_conversion import SERVICE
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.rules.approval_renewal import find_predecessors
from quorumseal.statements.notes import require_readable
from quorumseal.statements.policy_settings import Target
from tests.harness.documents import GOOD, HOUR, rejection, subject
from tests.harness.grpc_org import METHODS, TLS, GrpcOrg, call_raw_rpc, error_of, now
from tests.harness.in_memory_org import ROLES, SETTINGS, first_proposal
from tests.harness.keys import secret
from tests.harness.oidc_issuer import FakeOidcIssuer, issuing, rsa_key, write_token
from tests.harness.waiting import MAX_WAIT_SECONDS, wait_for_event

REPORT = b"<testsuite/>"
ASK = JobRequestParams(
    product="widget", version="1.0", artifacts=(subject(),), evidence={"junit.xml": digest_of(REPORT)}
)


class Entrance:
    """A coordinator that holds the key of the machine signer ci."""

    def __init__(self, served: GrpcOrg, issuer: FakeOidcIssuer) -> None:
        self.served, self.issuer = served, issuer
        allowed = issuer.settings(machine="ci")
        settings = replace(SETTINGS, jobs=allowed.jobs, accounts=allowed.accounts)
        served.writer.clock.record_agreement()
        served.writer.run(
            lambda batch: batch.state_machine.adopt_policy(first_proposal(at=now(), notes=settings.to_json()))
        ).result(MAX_WAIT_SECONDS)
        self.host = ServiceContext(served.writer, BundleWriter(served.writer, ()), Path())
        served.job_admission = oidc_admission.OidcAdmission(self.host, secret("ci")).admit

    def mint(self, **changed: Any) -> bytes:
        return self.issuer.mint(ASK.audience, **changed)

    def send(self, token: bytes, release: str = "widget@1.0", **changed: Any) -> None:
        usual = {"artifacts": [canonical_json(subject().to_json())], "evidence": {"junit.xml": REPORT}}
        header, message = (
            f"Job {release} {token.decode()}",
            wire.RequestReleaseForJobRequest(**usual | changed),
        )
        start_for_job(self.served.address, certificate_fingerprint(TLS.certificate), header, message)

    def cases(self) -> list[CeremonyState]:
        with self.host.log() as (_, history):
            return ceremonies_of(history, "widget", "1.0")


@pytest.fixture
def entrance(tmp_path: Path) -> Iterator[Entrance]:
    with GrpcOrg(str(tmp_path / "database"), founded=False) as served, issuing() as issuer:
        yield Entrance(served, issuer)


def test_a_job_request_is_made_on_behalf_of_the_tokens_user_with_the_token_as_evidence(
    entrance: Entrance,
) -> None:
    entrance.send(token := entrance.mint())
    (ceremony_state,) = entrance.cases()
    assert (ceremony_state.request.signer, ceremony_state.request.on_behalf_of) == ("ci", "rita")
    assert ceremony_state.request.artifacts == (subject(),)
    listed = require_readable(ceremony_state.notes).evidence
    found = entrance.host.attachments([evidence.attachment for evidence in listed])
    evidence = {evidence.name: found[evidence.attachment].content for evidence in listed}
    assert evidence == {"junit.xml": REPORT, "job.jwt": token}


def test_a_job_can_attach_two_mebibytes_of_evidence(entrance: Entrance) -> None:
    large = bytes(2 << 20)
    audience = replace(ASK, evidence={"scan": digest_of(large)}).audience
    entrance.send(entrance.issuer.mint(audience), evidence={"scan": large})
    assert len(entrance.cases()) == 1


def test_repeating_a_job_request_creates_no_duplicate_while_it_is_open_or_approved(
    entrance: Entrance,
) -> None:
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(entrance.send, [entrance.mint(jti=jti) for jti in "aabc"]))
    (ceremony_state,) = entrance.cases()
    entrance.served.approve(ceremony_state.request)
    entrance.send(entrance.mint(jti="d"))
    assert [ceremony_state.is_committed for ceremony_state in entrance.cases()] == [True]


def test_a_replayed_token_does_not_reopen_a_rejected_request(entrance: Entrance) -> None:
    claims = entrance.issuer.claims(ASK.audience, "1.0", now())
    entrance.send(token := write_token(claims, rsa_key("first")))
    entrance.served.link("carol").submit(rejection("carol", entrance.cases()[0].request, now(), ROLES), ())
    # A replay is recognized by the token's claims, even if its bytes differ.
    same_claims = write_token(dict(reversed(claims.items())), rsa_key("first"))
    assert same_claims != token
    assert error_of(entrance.send, same_claims).code == "job.used"
    respelt = token[:-1] + bytes([token[-1] + 1])  # PyJWT rejects base64 whose unused bits are not zero.
    assert [error_of(entrance.send, sent).code for sent in (token, respelt)] == ["job.used", "job.token"]
    entrance.send(entrance.mint(jti="run again"))
    assert [ceremony_state.ending for ceremony_state in entrance.cases()] == ["rejected", None]


@pytest.mark.parametrize(
    ("claims", "sent", "cause"),
    [
        ({}, {"artifacts": [canonical_json(subject(content=b"other").to_json())]}, "aud"),
        ({}, {"evidence": {"junit.xml": b"forged"}}, "aud"),
        ({}, {"download_url": "https://elsewhere.example"}, "aud"),
        ({}, {"ticket": "CHG-1"}, "aud"),
        ({}, {"release": "widget@1.1"}, "ref"),
        ({}, {"release": "gadget@1.0"}, "product"),
        ({"repository_id": "1"}, {}, "repository_id"),
        ({"at": now() - HOUR}, {}, "exp"),
    ],
)
def test_an_expired_untrusted_or_mismatched_token_opens_no_request(
    entrance: Entrance, claims: dict[str, Any], sent: dict[str, Any], cause: str
) -> None:
    error = error_of(entrance.send, entrance.mint(**claims), **sent)
    assert (error.code, error.facts, entrance.served.state.open_ceremonies) == (
        "job.token",
        {"cause": cause},
        {},
    )


def test_evidence_with_the_file_name_of_the_job_token_is_refused(entrance: Entrance) -> None:
    token = entrance.issuer.mint(replace(ASK, evidence={"job.jwt": digest_of(b"x")}).audience)
    assert error_of(entrance.send, token, evidence={"job.jwt": b"x"}).code == "request.name_twice"


def test_only_job_tokens_authorize_the_job_rpc_and_they_authorize_no_other_rpc(entrance: Entrance) -> None:
    header = (("authorization", f"Job widget@1.0 {entrance.mint().decode()}"),)
    others = {method.name for method in wire.DESCRIPTOR.services_by_name["CoordinatorService"].methods}
    for method in others - {"RequestReleaseForJob"}:
        assert error_of(call_raw_rpc, entrance.served, method, b"", header).code == "caller.token", method
    assert error_of(call_raw_rpc, entrance.served, "RequestReleaseForJob", b"").code == "caller.token"


def test_a_forged_token_is_refused_before_the_request_body_is_read(entrance: Entrance) -> None:
    forged, over = write_token(entrance.issuer.claims(ASK.audience), rsa_key("other")), threading.Event()

    def never() -> Iterator[bytes]:
        wait_for_event(over)
        yield from ()

    call: Any = entrance.served.channel().stream_unary(f"/{SERVICE}/RequestReleaseForJob")
    with pytest.raises(grpc.RpcError) as raised:
        call(never(), 30, (("authorization", f"Job widget@1.0 {forged.decode()}"),))
    over.set()
    assert (raised.value.details() or "").startswith("job.token: ")


def test_issuer_keys_are_fetched_at_most_once_a_minute(
    entrance: Entrance, monkeypatch: pytest.MonkeyPatch
) -> None:
    entrance.send(entrance.mint())
    entrance.issuer.keys = {"next": rsa_key("other")}
    for _ in range(3):
        assert error_of(entrance.send, entrance.mint()).facts == {"cause": "kid"}
    assert entrance.issuer.calls == len(("its configuration", "its keys"))
    monkeypatch.setattr(entrance.host, "now", lambda: now() + timedelta(minutes=1))
    entrance.send(entrance.mint())


def test_a_failed_fetch_of_issuer_keys_is_not_retried_immediately(
    entrance: Entrance, monkeypatch: pytest.MonkeyPatch
) -> None:
    token = entrance.mint()
    monkeypatch.setattr("tests.harness.oidc_issuer.write_jwk", lambda *_: "no key")
    assert [error_of(entrance.send, token).code for _ in range(3)] == ["job.issuer"] * 3
    assert entrance.issuer.calls == len(("its configuration", "its keys"))


def test_job_requests_are_refused_unless_the_coordinator_has_the_listed_machine_key(
    entrance: Entrance,
) -> None:
    for admit, code in (
        (None, "job.closed"),
        (oidc_admission.OidcAdmission(entrance.host, secret("x")).admit, "statement.signature"),
    ):
        entrance.served.job_admission = admit
        with pytest.raises(QuorumsealError) as raised:
            entrance.send(entrance.mint())
        assert raised.value.code == code


def change_policy(entrance: Entrance, **changes: Any) -> None:
    proposal = entrance.served.propose("alice bob", **changes)
    entrance.served.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal)).result(
        MAX_WAIT_SECONDS
    )


def test_the_coordinator_resumes_a_jobs_request_once_after_each_policy_change(entrance: Entrance) -> None:
    entrance.send(entrance.mint())
    resumer = JobResumer(entrance.host, secret("ci"))
    for _ in range(2):
        change_policy(entrance)
        resumer.work()
        JobResumer(entrance.host, secret("ci")).work()  # The coordinator has restarted.
    cases = entrance.cases()
    assert (cases[-1].ending, find_predecessors(cases[-1], cases), len(cases)) == (None, cases[:2], 3)


def test_a_request_is_not_resumed_if_the_new_policy_refuses_its_token(entrance: Entrance) -> None:
    entrance.send(entrance.mint())
    change_policy(
        entrance, notes=replace(require_readable(entrance.served.state.settings), accounts=None).to_json()
    )
    JobResumer(entrance.host, secret("ci")).work()
    assert not entrance.served.state.open_ceremonies


def test_resuming_a_job_request_is_retried_after_an_issuer_outage(
    entrance: Entrance, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(_: str) -> None:
        raise UserFacingError("job.issuer", "The issuer is down", "")

    entrance.send(entrance.mint())
    change_policy(entrance)
    resumer = JobResumer(entrance.host, secret("ci"))
    with monkeypatch.context() as patch:
        patch.setattr("quorumseal.interop.job_request_checks.fetch_keys", fail)
        assert error_of(resumer.work).code == "job.issuer"
    resumer.work()
    assert len(entrance.served.state.open_ceremonies) == 1


def test_a_job_cannot_request_a_release_that_lacks_a_targets_file(entrance: Entrance) -> None:
    target = Target(name="widget-pypi", product="widget", files=("widget-{version}-*.whl",))
    settings = replace(require_readable(entrance.served.state.settings), targets=(target,))
    change_policy(entrance, notes=settings.to_json())
    assert (error_of(entrance.send, entrance.mint()).code, entrance.cases()) == ("request.target_files", [])


def ask_for_ticket(entrance: Entrance, token: bytes) -> wire.RequestReleaseForJobResponse:
    artifacts = [canonical_json(subject().to_json())]
    message = wire.RequestReleaseForJobRequest(artifacts=artifacts, evidence={"junit.xml": REPORT})
    header = ((AUTH_HEADER, f"Job widget@1.0 {token.decode()}"),)
    answer = call_raw_rpc(entrance.served, "RequestReleaseForJob", message.SerializeToString(), header)
    return wire.RequestReleaseForJobResponse.FromString(answer)


def test_a_token_that_is_in_the_log_gets_no_upload_ticket(entrance: Entrance) -> None:
    first, second = entrance.mint(jti="first"), entrance.mint(jti="second")
    assert ask_for_ticket(entrance, first).upload_token
    assert ask_for_ticket(entrance, first) == wire.RequestReleaseForJobResponse()
    entrance.served.link("carol").submit(rejection("carol", entrance.cases()[0].request, now(), ROLES), ())
    assert ask_for_ticket(entrance, second).upload_token
    assert [ask_for_ticket(entrance, token).upload_token for token in (first, second)] == ["", ""]
    rerun = ask_for_ticket(entrance, entrance.mint(jti="third"))
    assert rerun.upload_token
    assert rerun.request_digest == entrance.cases()[1].request.digest


def test_a_ticket_can_only_upload_the_files_of_its_own_request(entrance: Entrance) -> None:
    served, issued = entrance.served, ask_for_ticket(entrance, entrance.mint())
    ticket = ((AUTH_HEADER, issued.upload_token),)

    def put(request: str, content: bytes, header: tuple[tuple[str, str]] = ticket) -> None:
        digest, size = sha256(content).digest(), len(content)
        message = wire.PutArtifactRequest(
            request_digest=request, digest=f"sha256:{digest.hex()}", size=size, data=content
        )
        call_raw_rpc(served, "PutArtifact", message.SerializeToString(), header)

    assert (
        error_of(put, issued.request_digest, GOOD, ((AUTH_HEADER, f"{issued.upload_token}x"),)).code
        == "caller.token"
    )
    put(issued.request_digest, GOOD)
    assert served.link("alice").get_artifact(sha256(GOOD).digest(), 0).data == GOOD
    other = served.submit_request("2.0")
    assert error_of(put, other.digest, b"2.0").code == "storage.not_allowed"
    served.approve(other)
    assert error_of(put, other.digest, b"2.0").code == "storage.not_allowed"
    for method in {*METHODS} - {"PutArtifact"}:
        assert error_of(call_raw_rpc, served, method, b"", ticket).code == "caller.token"
