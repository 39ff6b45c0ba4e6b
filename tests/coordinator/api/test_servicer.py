# SPDX-License-Identifier: Apache-2.0
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file
from quorumseal.kernel.statements import Rejection
from quorumseal.kernel.verifier import Bundle
from quorumseal.rpc.protobuf_conversion import read_envelope
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.statements.attachments import MAX_ATTACHED_BYTES, MAX_TEXT_BYTES, SALT_BYTES, Attachment
from quorumseal.statements.notes import DecisionNotes, Evidence
from tests.harness.documents import names, sign
from tests.harness.grpc_org import GrpcOrg, call_raw_rpc, error_of, now
from tests.harness.waiting import eventually


def attached(size: int, filling: bytes = b"x") -> Attachment:
    return Attachment(data=filling * size)


def evidence(*files: Attachment) -> tuple[Evidence, ...]:
    return tuple(
        Evidence(name=f"{number}.txt", attachment=attachment.digest)
        for number, attachment in enumerate(files)
    )


def test_a_release_can_be_requested_approved_and_fetched_as_a_bundle_over_grpc(database_url: str) -> None:
    with GrpcOrg(database_url) as served:
        asked, dan = served.approve(served.submit_request()), served.link("dan")
        assert error_of(dan.get_published, asked.digest).code == "status.missing"
        served.witness()
        published = dan.get_published(asked.digest)
        assert published.bundle_name == "widget@1.0.quorumseal.json"
        assert len(read_file(published.bundle, Bundle).entries) == 4
        page = dan.read_log(None, 0)
        assert (len(page.entries), page.is_last) == (served.state.size, True)


def test_submitting_a_statement_is_idempotent_and_any_member_can_relay_it(served: GrpcOrg) -> None:
    envelope = sign(served.draft(), "rita")
    served.link("dan").submit(envelope, ())
    size = served.state.size
    served.link("rita").submit(envelope, ())
    assert (served.state.size, len(served.state.open_ceremonies)) == (size, 1)


def test_a_rule_error_reaches_the_client_with_its_code_and_facts(served: GrpcOrg) -> None:
    served.submit_request()
    error = error_of(served.submit_request)
    assert (error.code, error.facts) == ("request.open_exists", {"release": "widget@1.0"})


REASON, OTHER, LONG = attached(40), attached(40, b"y"), attached(MAX_TEXT_BYTES + 1)
HALVES = attached(MAX_ATTACHED_BYTES // 2), attached(MAX_ATTACHED_BYTES // 2 + 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "files", "sent", "code"),
    [
        (REASON, (), (), "attachment.missing"),
        (REASON, (), (OTHER,), "attachment.unnamed"),
        (REASON, (), (REASON, OTHER), "attachment.unnamed"),
        (LONG, (), (LONG,), "attachment.too_large"),
        (REASON, HALVES, (REASON, *HALVES), "attachment.too_large"),
    ],
)
def test_a_statement_with_the_wrong_attachments_is_refused_and_nothing_is_stored(
    served: GrpcOrg,
    reason: Attachment,
    files: tuple[Attachment, ...],
    sent: tuple[Attachment, ...],
    code: str,
) -> None:
    rita, draft = served.link("rita"), served.draft(reason=reason.digest, evidence=evidence(*files))
    assert error_of(rita.submit, sign(draft, "rita"), sent).code == code
    assert not served.state.open_ceremonies
    assert not rita.get_attachments([attachment.digest for attachment in sent])


@pytest.mark.slow
def test_maximum_size_attachments_are_returned_intact_and_unknown_digests_are_skipped(
    served: GrpcOrg,
) -> None:
    files = [attached(7 << 20), attached(8 << 20), *(attached(SALT_BYTES + size) for size in range(30))]
    served.link("rita").submit(sign(served.draft(evidence=evidence(*files)), "rita"), files)
    unknown = [attached(size, b"?").digest for size in range(100)]
    found = served.link("dan").get_attachments([*unknown, *(attachment.digest for attachment in files)])
    assert found == {attachment.digest: attachment for attachment in files}


def test_the_attachment_quota_is_per_signer_and_never_blocks_a_veto(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), attached_bytes_per_day=250_000) as served:
        transport, file = served.link("dan"), attached(125_000)

        def ask(version: str, by: str) -> None:
            transport.submit(sign(served.draft(version, by, evidence=evidence(file)), by), [file])

        ask("1", "carol")
        ask("2", "carol")
        assert error_of(ask, "3", "carol").code == "attachment.quota"
        ask("3", "rita")
        asked, notes = (
            [*served.state.open_ceremonies.values()][-1].request,
            DecisionNotes(reason=REASON.digest).to_json(),
        )
        veto = Rejection(signer="carol", signed_at=now(), request=asked.digest, roles=names("security"))
        transport.submit(sign(replace(veto, notes=notes), "carol"), [REASON])
        assert asked.digest not in served.state.open_ceremonies


def test_long_polling_the_log_uses_no_server_thread_or_concurrency_slot(served: GrpcOrg) -> None:
    origin, size, links = served.state.policy.log.origin, served.state.size, [served.link("rita")] * 8
    assert links[0].read_log(origin, size, wait_seconds=0.01).entries == ()
    with ThreadPoolExecutor(len(links)) as pool:
        threads = threading.active_count()
        pages = [pool.submit(transport.read_log, origin, size, wait_seconds=60) for transport in links]
        eventually(lambda: served.api.calls_in_progress == len(links))
        assert threading.active_count() <= threads + len(links)
        served.submit_request()
        assert [len(future.result(30).entries) for future in pages] == [1] * len(links)


def test_reading_past_the_end_of_the_log_returns_the_checkpoint_without_waiting(served: GrpcOrg) -> None:
    page = served.link("dan").read_log(served.state.policy.log.origin, 2**64 - 1, wait_seconds=60)
    assert (page.start, page.entries, bool(page.checkpoint)) == (served.state.size, (), True)


def test_get_policy_returns_the_signed_policy_and_its_root_chain(served: GrpcOrg) -> None:
    answer = wire.GetPolicyResponse.FromString(call_raw_rpc(served, "GetPolicy", b""))
    assert (*map(read_envelope, answer.roots),) == served.state.signed.roots
    assert read_envelope(answer.policy) == served.state.signed.policy


def test_a_veto_with_unknown_note_fields_is_accepted_with_its_reason(served: GrpcOrg) -> None:
    request, reason, transport = served.submit_request(), attached(100), served.link("carol")
    notes: dict[str, Any] = {"reason": reason.digest, "future_field": request.digest}
    veto = Rejection(
        signer="carol", signed_at=now(), request=request.digest, roles=names("security"), notes=notes
    )
    transport.submit(sign(veto, "carol"), [reason])
    assert (served.state.open_ceremonies, transport.get_attachments([reason.digest])) == (
        {},
        {reason.digest: reason},
    )
