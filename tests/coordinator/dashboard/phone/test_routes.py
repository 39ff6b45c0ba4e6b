# SPDX-License-Identifier: Apache-2.0
"""Tests the approval page's API by calling it directly, without a browser."""

import gc
import itertools
import json
import socket
import sys
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPConnection
from typing import Any

import pytest

from coordinator.dashboard.phone_routes import MAX_BODY_BYTES, take_decision, take_enrollment
from coordinator.services.passkey_links import link_token
from quorumseal.frozen import replace
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PrivateKey
from tests.coordinator.dashboard.phone.harness import PhoneRelay
from tests.harness.authenticators import PAGE
from tests.harness.documents import approval, revoked_keys, signer
from tests.harness.grpc_org import enrollment_of, error_of, now
from tests.harness.waiting import MAX_WAIT_SECONDS


def call(acme: PhoneRelay, path: str, sent: Envelope | bytes | None = None, origin: str = PAGE) -> Any:
    body = json.dumps({"envelope": sent.to_json(), "attachments": []}) if isinstance(sent, Envelope) else sent
    with closing(HTTPConnection("127.0.0.1", acme.port, timeout=120)) as connection:
        connection.request("GET" if sent is None else "POST", f"/phone/{path}", body, {"Origin": origin})
        return json.load(connection.getresponse())


def invitation_key(acme: PhoneRelay, name: str, page: str | None) -> PrivateKey:
    return acme.org.invite(name, page=page).key


def read(acme: PhoneRelay, digest: str, name: str, token: str, origin: str = PAGE) -> Any:
    return call(acme, f"requests/{digest[7:]}/{name}", json.dumps({"token": token}).encode(), origin)


@pytest.mark.slow
def test_findings_are_served_only_for_a_valid_link_to_an_open_request(acme: PhoneRelay) -> None:
    asked = acme.clean_request()
    token = link_token(acme.host, asked.digest, "pia")
    assert len(read(acme, asked.digest, "pia", token)["attachments"]) == 3
    assert read(acme, asked.digest, "pia", token, "https://evil.example") == {"code": "phone.other_page"}
    for digest, name in ((f"sha256:{'0' * 64}", "pia"), (asked.digest, "alice")):
        assert read(acme, digest, name, link_token(acme.host, digest, name)) == {"code": "phone.no_request"}
    assert call(acme, "decisions", approval("pia/phone", asked, now(), "product")) == {}
    assert read(acme, asked.digest, "pia", token)["attachments"] == {}


@pytest.mark.slow
def test_knowing_or_guessing_a_digest_reveals_nothing(acme: PhoneRelay, new_acme: PhoneRelay) -> None:
    asked = acme.clean_request()
    other = acme.clean_request()
    tokens = (
        "",
        "é" * 32,
        link_token(acme.host, other.digest, "pia"),
        link_token(acme.host, asked.digest, "quinn"),
        link_token(new_acme.host, asked.digest, "pia"),
    )
    for digest, token in itertools.product((asked.digest, f"sha256:{'0' * 64}", "sha256:%00"), tokens):
        assert read(acme, digest, "pia", token) == {"code": "phone.no_request"}
    assert call(acme, f"requests/{asked.digest[7:]}/pia", b"{}") == {"code": "format.malformed"}


@pytest.mark.slow
@pytest.mark.parametrize("fate", ["left", "revoked", "replaced"])
def test_old_links_stop_working_when_their_passkey_leaves_the_policy(fate: str, new_acme: PhoneRelay) -> None:
    acme = new_acme
    acme.reject(asked := acme.clean_request(), "quinn/phone", "Anyone can log in as root.", "product")
    pias, quinns = (link_token(acme.host, asked.digest, name) for name in ("pia", "quinn"))
    assert len(read(acme, asked.digest, "pia", pias)["attachments"]) == 1
    if fate != "left":
        acme.org.block("pia", "alice bob")
        assert read(acme, asked.digest, "pia", pias) == {"code": "phone.no_request"}
    signers = [member for member in acme.org.state.policy.signers if member.name != "pia"]
    if fate == "replaced":
        signers.append(signer("pia/2/phone", "product"))
    revoked = () if fate == "left" else revoked_keys("pia/phone")
    proposal = acme.org.propose(signers=tuple(signers), revoked_keys=revoked)
    acme.org.writer.run(lambda batch: batch.state_machine.adopt_policy(proposal)).result(MAX_WAIT_SECONDS)
    assert read(acme, asked.digest, "pia", pias) == {"code": "phone.no_request"}
    assert len(read(acme, asked.digest, "quinn", quinns)["attachments"]) == 1


@pytest.mark.slow
def test_a_duplicate_open_request_is_flagged_until_the_reader_rejects_it(
    acme: PhoneRelay,
) -> None:
    asked = acme.submit_request()

    def has_twin(name: str) -> Any:
        return read(acme, asked.digest, name, link_token(acme.host, asked.digest, name))["has_twin"]

    acme.submit_request()
    assert not has_twin("pia")
    twin = acme.submit_request("break-glass", asked.version)
    assert has_twin("pia")
    acme.reject(twin, "pia/phone", role="product")
    assert not has_twin("pia")


@pytest.mark.parametrize("by", ["erin", "mallory/phone"])
def test_the_relay_accepts_only_decisions_signed_by_a_listed_passkey(by: str, acme: PhoneRelay) -> None:
    sent = approval(by, acme.submit_request(), now(), "engineering")
    assert call(acme, "decisions", sent) == {"code": "phone.no_request"}


@pytest.mark.parametrize("path", ["decisions", "enrollments"])
def test_an_oversized_or_malformed_request_body_is_refused(path: str, acme: PhoneRelay) -> None:
    assert call(acme, path, b"x" * (MAX_BODY_BYTES + 1)) == {"code": "statement.too_large"}
    assert call(acme, path, b"[" * 1000) == {"code": "statement.too_large"}
    assert call(acme, path, b"[") == {"code": "format.malformed"}


def count_function_calls(work: Callable[[], object]) -> int:
    """Measure work without a clock, so that the result is the same on every machine."""
    calls = itertools.count()
    gc.collect()  # Otherwise, the finalizers of earlier tests' objects could be counted.
    sys.setprofile(lambda *_: next(calls))
    try:
        work()
    finally:
        sys.setprofile(None)
    return next(calls)


@pytest.mark.slow
@pytest.mark.parametrize("path", ["decisions", "enrollments"])
@pytest.mark.parametrize("place", ["body", "payload"])
def test_an_unauthenticated_request_cannot_make_the_relay_parse_many_values(
    path: str, place: str, new_acme: PhoneRelay
) -> None:
    acme = new_acme  # Loading the open requests of other tests would also count as function calls.
    body = b"[" + b'{"a":1},' * 80_000 + b"1]"
    if place == "payload":
        decision = approval("pia/phone", acme.submit_request(), now(), "product")
        enrollment = enrollment_of("zoe/phone", invitation_key(acme, "zoe", PAGE), agent_key=None)
        forged = replace(decision if path == "decisions" else enrollment, payload=body)
        body = json.dumps({"envelope": forged.to_json(), "attachments": []}).encode()
    assert len(body) <= MAX_BODY_BYTES
    take = (
        partial(take_decision, acme.host, PAGE)
        if path == "decisions"
        else partial(take_enrollment, acme.host)
    )
    size = acme.org.state.size
    error_of(take, body)  # The first call also imports modules and compiles queries.
    assert count_function_calls(lambda: error_of(take, body)) < 80_000
    assert acme.org.state.size == size


@pytest.mark.slow
def test_stalled_request_bodies_do_not_block_a_decision(acme: PhoneRelay) -> None:
    head = (
        f"POST /phone/decisions HTTP/1.1\r\nHost: localhost\r\nOrigin: {PAGE}\r\nContent-Length: 9\r\n\r\n{{"
    )
    with ExitStack() as stack:
        for _ in range(300):
            stack.enter_context(socket.create_connection(("127.0.0.1", acme.port))).sendall(head.encode())
        assert call(acme, "decisions", approval("pia/phone", acme.clean_request(), now(), "product")) == {}


@pytest.mark.slow
def test_a_passkey_invitation_enrolls_one_passkey_and_no_other_kind_of_key(acme: PhoneRelay) -> None:
    key = invitation_key(acme, "zoe", PAGE)
    with_agent = enrollment_of("zoe", key)
    with_passkey = enrollment_of("zoe/phone", key, agent_key=None)
    assert error_of(acme.org.link(key).enroll, with_agent).code == "caller.unknown"
    assert error_of(acme.host.enroll, with_agent).code_and_cause == "enrollment.keys"
    assert error_of(acme.host.enroll, enrollment_of("zoe/phone", key)).code == "enrollment.signature"
    assert call(acme, "enrollments", enrollment_of("zoe", key, agent_key=None)) == {
        "code": "enrollment.signature"
    }
    assert [call(acme, "enrollments", with_passkey) for _ in range(2)] == [{}, {}]
    second = enrollment_of("zoe/2/phone", key, agent_key=None)
    assert call(acme, "enrollments", second) == {"code": "invitation.used"}


@pytest.mark.parametrize(
    ("page", "code"), [(None, "enrollment.unauthorized"), ("https://x.example", "enrollment.keys")]
)
def test_passkey_enrollment_requires_an_invitation_for_the_same_approval_page(
    page: str | None, code: str, acme: PhoneRelay
) -> None:
    sent = enrollment_of("yan/phone", invitation_key(acme, "yan", page), agent_key=None)
    assert call(acme, "enrollments", sent) == {"code": code}
