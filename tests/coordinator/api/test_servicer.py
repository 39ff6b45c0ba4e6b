# SPDX-License-Identifier: Apache-2.0
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Rejection, Statement
from quorumseal.kernel.verifier import Bundle
from quorumseal.replay.key_blocks import keys_of
from quorumseal.rpc.protobuf_conversion import read_envelope
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from quorumseal.statements.attachments import MAX_ATTACHED_BYTES, MAX_TEXT_BYTES, SALT_BYTES, Attachment
from quorumseal.statements.notes import DecisionNotes, Evidence, KeyBlock, Veto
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


@pytest.mark.slow
def test_a_release_can_be_requested_approved_and_fetched_as_a_bundle_over_grpc(database_url: str) -> None:
    with GrpcOrg(database_url) as grpc_org:
        asked = grpc_org.approve(grpc_org.submit_request())
        dan = grpc_org.link("dan")
        assert error_of(dan.get_published, asked.digest).code == "status.missing"
        grpc_org.witness()
        published = dan.get_published(asked.digest)
        assert published.bundle_name == "widget@1.0.quorumseal.json"
        assert len(read_file(published.bundle, Bundle).entries) == 4
        page = dan.read_log(None, 0)
        assert len(page.entries) == grpc_org.state.size
        assert page.is_last


@pytest.mark.slow
def test_submitting_a_statement_is_idempotent_and_any_member_can_relay_it(grpc_org: GrpcOrg) -> None:
    envelope = sign(grpc_org.draft(), "rita")
    grpc_org.link("dan").submit(envelope, ())
    size = grpc_org.state.size
    grpc_org.link("rita").submit(envelope, ())
    assert grpc_org.state.size == size
    assert len(grpc_org.state.open_ceremonies) == 1


def test_a_rule_error_reaches_the_client_with_its_code_and_facts(grpc_org: GrpcOrg) -> None:
    grpc_org.submit_request()
    error = error_of(grpc_org.submit_request)
    assert error.code == "request.open_exists"
    assert error.facts == {"release": "widget@1.0"}


REASON = attached(40)
OTHER = attached(40, b"y")
LONG = attached(MAX_TEXT_BYTES + 1)
HALVES = attached(MAX_ATTACHED_BYTES // 2), attached(MAX_ATTACHED_BYTES // 2 + 1)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("reason", "files", "sent", "code"),
    [
        (REASON, (), (), "attachment.mismatch missing"),
        (REASON, (), (OTHER,), "attachment.mismatch unlisted"),
        (REASON, (), (REASON, OTHER), "attachment.mismatch unlisted"),
        (LONG, (), (LONG,), "statement.too_large attachments"),
        (REASON, HALVES, (REASON, *HALVES), "statement.too_large attachments"),
    ],
)
def test_a_statement_with_the_wrong_attachments_is_refused_and_nothing_is_stored(
    grpc_org: GrpcOrg,
    reason: Attachment,
    files: tuple[Attachment, ...],
    sent: tuple[Attachment, ...],
    code: str,
) -> None:
    rita = grpc_org.link("rita")
    draft = grpc_org.draft(reason=reason.digest, evidence=evidence(*files))
    assert error_of(rita.submit, sign(draft, "rita"), sent).code_and_cause == code
    assert not grpc_org.state.open_ceremonies
    assert not rita.get_attachments([attachment.digest for attachment in sent])


@pytest.mark.slow
@pytest.mark.parametrize("kind", [Veto, KeyBlock])
def test_the_reason_of_a_stop_with_unreadable_notes_obeys_the_limit_for_texts(
    grpc_org: GrpcOrg, kind: type[Statement]
) -> None:
    grpc_org.link("rita").submit(sign(grpc_org.draft(evidence=evidence(LONG)), "rita"), [LONG])
    policy = grpc_org.state.policy
    fields: dict[str, Any] = {
        "policy": policy.digest,
        "owner": "dan",
        "keys": keys_of("dan", policy, grpc_org.state.root),
    }
    if kind is Veto:
        fields = {
            "first_policy": policy.digest,
            "product": "widget",
            "version": "1.0",
            "action": Action.RELEASE,
        }

    def submit(reason: Attachment, *sent: Attachment) -> None:
        stop = kind(
            signer="dan", signed_at=now(), notes={"later": OTHER.digest}, **fields | {"reason": reason.digest}
        )
        grpc_org.link("dan").submit(sign(stop, "dan"), sent)

    size = grpc_org.state.size
    assert error_of(submit, LONG).code_and_cause == "attachment.mismatch missing"
    assert error_of(submit, LONG, LONG).code_and_cause == "statement.too_large attachments"
    assert grpc_org.state.size == size

    submit(REASON, REASON)
    assert grpc_org.state.blocked or not grpc_org.state.open_ceremonies


@pytest.mark.slow
def test_a_download_of_attachments_stops_at_its_size_limit(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = [attached((2 << 20) + number) for number in range(3)]
    grpc_org.link("rita").submit(sign(grpc_org.draft(evidence=evidence(*files)), "rita"), files)
    monkeypatch.setattr("quorumseal.rpc.grpc_client.MAX_FETCHED_BYTES", 3 << 20)
    assert len(grpc_org.link("dan").get_attachments([file.digest for file in files])) == 2


@pytest.mark.slow
def test_maximum_size_attachments_are_returned_intact_and_unknown_digests_are_skipped(
    grpc_org: GrpcOrg,
) -> None:
    files = [attached(7 << 20), attached(8 << 20), *(attached(SALT_BYTES + size) for size in range(30))]
    grpc_org.link("rita").submit(sign(grpc_org.draft(evidence=evidence(*files)), "rita"), files)
    unknown = [attached(size, b"?").digest for size in range(100)]
    found = grpc_org.link("dan").get_attachments([*unknown, *(attachment.digest for attachment in files)])
    assert found == {attachment.digest: attachment for attachment in files}


@pytest.mark.slow
def test_the_attachment_quota_is_per_signer_and_never_blocks_a_veto(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), attached_bytes_per_day=250_000) as grpc_org:
        transport = grpc_org.link("dan")
        file = attached(125_000)

        def ask(version: str, by: str) -> None:
            transport.submit(sign(grpc_org.draft(version, by, evidence=evidence(file)), by), [file])

        ask("1", "carol")
        ask("2", "carol")
        assert error_of(ask, "3", "carol").code_and_cause == "statement.quota attachments"
        ask("3", "rita")
        asked = [*grpc_org.state.open_ceremonies.values()][-1].request
        notes = DecisionNotes(reason=REASON.digest).to_json()
        veto = Rejection(signer="carol", signed_at=now(), request=asked.digest, roles=names("security"))
        transport.submit(sign(replace(veto, notes=notes), "carol"), [REASON])
        assert asked.digest not in grpc_org.state.open_ceremonies


@pytest.mark.slow
def test_long_polling_the_log_uses_no_server_thread_or_concurrency_slot(grpc_org: GrpcOrg) -> None:
    origin = grpc_org.state.policy.log.origin
    size = grpc_org.state.size
    links = [grpc_org.link("rita")] * 8
    assert links[0].read_log(origin, size, wait_seconds=0.01).entries == ()
    with ThreadPoolExecutor(len(links)) as pool:
        threads = threading.active_count()
        pages = [pool.submit(transport.read_log, origin, size, wait_seconds=60) for transport in links]
        eventually(lambda: grpc_org.api.calls_in_progress == len(links))
        assert threading.active_count() <= threads + len(links)
        grpc_org.submit_request()
        assert [len(future.result(30).entries) for future in pages] == [1] * len(links)


@pytest.mark.slow
def test_reading_past_the_end_of_the_log_returns_the_checkpoint_without_waiting(grpc_org: GrpcOrg) -> None:
    page = grpc_org.link("dan").read_log(grpc_org.state.policy.log.origin, 2**64 - 1, wait_seconds=60)
    assert page.start == grpc_org.state.size
    assert page.entries == ()
    assert page.checkpoint


def test_get_policy_returns_the_signed_policy_and_its_root_chain(grpc_org: GrpcOrg) -> None:
    answer = wire.GetPolicyResponse.FromString(call_raw_rpc(grpc_org, "GetPolicy", b""))
    assert (*map(read_envelope, answer.roots),) == grpc_org.state.signed.roots
    assert read_envelope(answer.policy) == grpc_org.state.signed.policy


@pytest.mark.slow
def test_a_veto_with_unknown_note_fields_is_accepted_with_its_reason(grpc_org: GrpcOrg) -> None:
    request = grpc_org.submit_request()
    reason = attached(100)
    transport = grpc_org.link("carol")
    notes: dict[str, Any] = {"reason": reason.digest, "future_field": request.digest}
    veto = Rejection(
        signer="carol", signed_at=now(), request=request.digest, roles=names("security"), notes=notes
    )
    transport.submit(sign(veto, "carol"), [reason])
    assert grpc_org.state.open_ceremonies == {}
    assert transport.get_attachments([reason.digest]) == {reason.digest: reason}
