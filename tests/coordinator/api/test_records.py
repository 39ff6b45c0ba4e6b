# SPDX-License-Identifier: Apache-2.0
from typing import Any, get_args, get_type_hints

import pytest
from google.protobuf.descriptor import Descriptor

from coordinator.api import servicer
from quorumseal.frozen import Frozen, visible_field_names
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.release_record import ReleaseRecord
from quorumseal.rpc.protobuf_conversion import read_envelope
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, error_of
from tests.harness.keys import key


def shape_of_value(kind: Any) -> object:
    kind = next(iter(get_args(kind)), kind)
    if not (isinstance(kind, type) and issubclass(kind, Frozen)):
        return None
    hints = get_type_hints(kind)
    return {name: shape_of_value(hints[name]) for name in visible_field_names(kind)}


def shape_of_message(kind: Descriptor | None) -> object:
    if kind is None or kind.full_name == "google.protobuf.Timestamp":
        return None
    return {field.name: shape_of_message(field.message_type) for field in kind.fields}


def test_the_protobuf_release_record_has_the_same_fields_as_the_json_record() -> None:
    assert shape_of_message(wire.ReleaseRecord.DESCRIPTOR) == shape_of_value(ReleaseRecord)


@pytest.mark.slow
def test_a_record_says_who_has_signed_and_who_is_missing(grpc_org: GrpcOrg) -> None:
    asked = wire.GetReleaseRequest(product="widget", version="1.0").SerializeToString()
    assert error_of(call_raw_rpc, grpc_org, "GetRelease", asked).facts == {"status": "NOT_FOUND"}
    grpc_org.approve(grpc_org.submit_request(), "alice")
    record = wire.GetReleaseResponse.FromString(call_raw_rpc(grpc_org, "GetRelease", asked)).release
    seats = [
        ([approval.signer for approval in role.approvals], [*role.pending_approvers])
        for role in record.requests[0].roles
    ]
    assert record.verdict.state == "waiting"
    assert seats == [(["alice"], []), ([], ["carol", "dan"])]


@pytest.mark.slow
def test_records_are_listed_page_by_page_the_newest_first(grpc_org: GrpcOrg) -> None:
    for version in "123":
        grpc_org.submit_request(version)
    pages = list[list[str]]()
    token = ""
    while not pages or token:
        asked = wire.ListReleasesRequest(page_size=2, page_token=token).SerializeToString()
        answer = wire.ListReleasesResponse.FromString(call_raw_rpc(grpc_org, "ListReleases", asked))
        pages.append([record.version for record in answer.releases])
        token = answer.next_page_token
    assert pages == [["3", "2"], ["1"]]


@pytest.mark.slow
def test_open_requests_are_listed_with_their_signatures_and_none_is_skipped_when_another_ends(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    def list_page(token: str) -> tuple[list[str], str]:
        message = wire.ListOpenRequestsRequest(page_token=token).SerializeToString()
        page = wire.ListOpenRequestsResponse.FromString(call_raw_rpc(grpc_org, "ListOpenRequests", message))
        assert all(key("rita").has_signed(read_envelope(envelope)) for envelope in page.requests)
        return [digest_of(envelope.payload) for envelope in page.requests], page.next_page_token

    monkeypatch.setattr(servicer, "MAX_OPEN_REQUESTS_PER_PAGE", 2)
    assert list_page("") == ([], "")
    first, second, third = (grpc_org.submit_request(version) for version in "123")

    digests, token = list_page("")
    grpc_org.approve(first)

    assert digests == [first.digest, second.digest]
    assert list_page(token) == ([third.digest], "")
    assert list_page("") == ([second.digest, third.digest], "")
