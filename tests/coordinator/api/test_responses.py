# SPDX-License-Identifier: Apache-2.0
"""Tests that responses say what happened, and that errors follow gRPC's conventions."""

from typing import Any

import grpc
import pytest
from google.rpc.error_details_pb2 import ErrorInfo
from google.rpc.status_pb2 import Status

from coordinator.api.statuses import message_of, status_of
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rpc.protobuf_conversion import SERVICE, write_envelope
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.harness.documents import approval, rejection, sign
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, enrollment_of, now, token_of
from tests.harness.in_memory_org import ROLES


def submit(grpc_org: GrpcOrg, envelope: Envelope) -> tuple[bool, str, str]:
    sent = wire.SubmitStatementRequest(statement=write_envelope(envelope)).SerializeToString()
    response = wire.SubmitStatementResponse.FromString(call_raw_rpc(grpc_org, "SubmitStatement", sent))
    assert response.statement_digest == digest_of(envelope.payload)
    return response.duplicate, response.request_digest, response.request_state


@pytest.mark.slow
def test_a_statements_response_says_whether_it_is_new_and_the_state_of_its_request(grpc_org: GrpcOrg) -> None:
    request = grpc_org.draft()
    first, last = (approval(name, request, now(), ROLES) for name in ("alice", "carol"))
    assert submit(grpc_org, sign(request, "rita")) == (False, request.digest, "open")
    assert submit(grpc_org, first) == (False, request.digest, "open")
    assert submit(grpc_org, first) == (True, request.digest, "open")
    assert submit(grpc_org, last) == (False, request.digest, "committed")
    assert submit(grpc_org, sign(request, "rita")) == (True, request.digest, "committed")


def test_the_response_to_a_veto_says_that_the_request_is_rejected(grpc_org: GrpcOrg) -> None:
    request = grpc_org.submit_request()
    assert submit(grpc_org, rejection("carol", request, now(), ROLES)) == (False, request.digest, "rejected")


@pytest.mark.slow
def test_a_proposals_response_says_whether_the_policy_was_adopted(grpc_org: GrpcOrg) -> None:
    for signers, is_adopted in ("alice", False), ("alice bob", True):
        proposal = grpc_org.propose(signers)
        sent = wire.SubmitProposalRequest(proposal=canonical_json(proposal.to_json())).SerializeToString()
        response = wire.SubmitProposalResponse.FromString(call_raw_rpc(grpc_org, "SubmitProposal", sent))
        assert response.policy_digest == proposal.policy.digest
        assert response.adopted == is_adopted


def test_an_enrollments_response_names_the_signer(grpc_org: GrpcOrg) -> None:
    enrollment = write_envelope(enrollment_of("erin", grpc_org.invite("erin").key))
    answer = call_raw_rpc(grpc_org, "Enroll", wire.EnrollRequest(enrollment=enrollment).SerializeToString())
    assert wire.EnrollResponse.FromString(answer).name == "erin"


def test_an_error_has_a_status_that_matches_its_code_and_message(grpc_org: GrpcOrg) -> None:
    call: Any = grpc_org.channel().unary_unary(f"/{SERVICE}/ListReleases")
    failed = call.future(wire.ListReleasesRequest(page_token="x").SerializeToString(), 30, token_of("dan"))
    status = Status.FromString(dict(failed.trailing_metadata())["grpc-status-details-bin"])
    info = ErrorInfo()
    assert failed.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert status.code == failed.code().value[0]
    assert status.message == failed.details()
    assert status.message == "message.malformed: The message that was sent has an invalid page_token"
    assert status.details[0].Unpack(info)
    assert info == ErrorInfo(
        reason="MESSAGE_MALFORMED", domain="quorumseal.dev", metadata={"field": "page_token"}
    )


@pytest.mark.parametrize(
    ("status", "codes"),
    [
        ("INVALID_ARGUMENT", "format.malformed attachment.mismatch statement.signature"),
        ("UNAUTHENTICATED", "caller.unknown invitation.unknown job.token"),
        ("PERMISSION_DENIED", "request.not_allowed key.blocked decision.not_allowed"),
        ("NOT_FOUND", "release.unknown ceremony.unknown bundle.missing storage.missing"),
        ("ALREADY_EXISTS", "request.open_exists decision.repeated key.taken"),
        ("RESOURCE_EXHAUSTED", "limit.size statement.quota request.quota"),
        ("FAILED_PRECONDITION", "request.expired ceremony.vetoed statement.policy caller.version"),
        ("UNAVAILABLE", "coordinator.standby log.restored"),
        ("INTERNAL", "coordinator.internal_error"),
    ],
)
def test_error_codes_map_to_standard_statuses(status: str, codes: str) -> None:
    assert {status_of(QuorumsealError(code)).name for code in codes.split()} == {status}


@pytest.mark.parametrize("code", ["coordinator.storage", "storage.failed"])
def test_a_status_message_does_not_repeat_what_was_meant_for_the_operator(code: str) -> None:
    assert "/secret" not in message_of(UserFacingError(code, "Cannot write /secret/place", "Check /secret."))


def test_a_status_message_omits_facts_that_are_free_text() -> None:
    assert "widget@9" in message_of(QuorumsealError("release.unknown", release="widget@9"))
    assert "secret" not in message_of(QuorumsealError("release.unknown", release="a secret place"))
