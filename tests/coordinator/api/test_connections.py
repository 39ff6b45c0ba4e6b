# SPDX-License-Identifier: Apache-2.0
"""Tests that a flood of unauthenticated connections neither exhausts the memory nor locks members out."""

import re
import socket
import ssl
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from coordinator.process.limits import raise_open_files
from quorumseal.rpc.grpc_client import connect, fetch_certificate
from quorumseal.rpc.invitations import Invitation, certificate_fingerprint, read_invitation
from quorumseal.rpc.protobuf_conversion import SERVICE, write_duration
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.ci.harness.oidc_job import found_with_job, run_job
from tests.harness.grpc_org import TLS, GrpcOrg, token_of
from tests.harness.oidc_issuer import issuing
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.strangers import connect_as_stranger
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow

UNKNOWN_FRAME = b"\x00\x3f\xf7\x55" + bytes(5 + 0x3FF7)
"""An HTTP/2 frame of 16 KiB, which a server must read and ignore."""


def is_open(connection: ssl.SSLSocket) -> bool:
    connection.setblocking(False)
    try:
        while connection.recv(4096):
            pass
    except OSError as error:
        return isinstance(error, ssl.SSLWantReadError)
    return False


@contextmanager
def flooding(address: str) -> Iterator[None]:
    """Keep opening connections from 127.0.0.1. The block starts once they are over the limit."""
    connections = list[ssl.SSLSocket]()
    is_over = threading.Event()

    def flood() -> None:
        while not is_over.wait(0.005):
            with suppress(OSError):
                connections.append(connect_as_stranger(address))
            if len(connections) > 800:
                connections[-800].close()

    thread = threading.Thread(target=flood)
    thread.start()
    try:
        eventually(lambda: len(connections) > 550)
        yield
    finally:
        is_over.set()
        thread.join()
        for connection in connections:
            connection.close()


def test_a_stranger_with_many_connections_cannot_exhaust_the_coordinators_memory(team: ProcessOrg) -> None:
    team.create_organization()
    status = Path(f"/proc/{team._coordinators[OPERATOR].pid}/status")
    with ExitStack() as stack:
        for _ in range(100):
            stack.enter_context(connect_as_stranger(team.address)).sendall(UNKNOWN_FRAME * 512)
        (peak_kib,) = re.findall(r"VmHWM:\s*(\d+)", status.read_text())
    assert int(peak_kib) < 160 << 10, "an idle coordinator has about 100 MiB"


def test_strangers_keep_only_512_connections(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), idle_seconds=3600) as org:
        connections = [org.enter_context(connect_as_stranger(org.address)) for _ in range(550)]
        eventually(lambda: sum(map(is_open, connections)) == 512)
        assert org.link("dan").read_log(None, 0).entries


def test_the_network_with_the_most_connections_loses_its_oldest(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), stranger_connections=3) as org:
        connections = []
        for source in "127.0.0.2", "127.0.0.1", "127.0.0.1", "127.0.0.1", "127.0.0.3":
            connections.append(org.enter_context(connect_as_stranger(org.address, source)))
            client = connections[-1].getsockname()
            eventually(lambda: client in dict(org.api._dispatcher.connections._connections).values())  # noqa: B023
        eventually(lambda: [*map(is_open, connections)] == [True, False, False, True, True])


@pytest.mark.skipif(sys.platform != "linux", reason="for lack of TCP_INFO")
def test_only_the_stranger_who_has_sent_the_most_is_disconnected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.api.connections.MAX_STRANGER_BYTES", 1 << 20)
    with GrpcOrg(str(tmp_path / "database"), idle_seconds=3600) as org:
        poll = long_poll(org, "dan")
        large, small = (org.enter_context(connect_as_stranger(org.address)) for _ in range(2))
        large.sendall(UNKNOWN_FRAME * 50)
        small.sendall(UNKNOWN_FRAME * 20)
        eventually(lambda: not is_open(large), seconds=20)  # gRPC's own keepalive would take longer.
        assert is_open(small)

        org.submit_request()
        assert poll.result(MAX_WAIT_SECONDS)


def long_poll(org: GrpcOrg, name: str) -> Any:
    """Start a long poll on a new connection, and return its future once the coordinator has admitted it."""
    before = org.api.calls_in_progress
    state = org.state
    request = wire.ReadLogRequest(
        origin=state.policy.log.origin, start_index=state.size, max_wait=write_duration(60)
    )
    call: Any = org.channel().unary_unary(f"/{SERVICE}/ReadLog")
    poll = call.future(request.SerializeToString(), metadata=token_of(name))
    eventually(lambda: org.api.calls_in_progress > before)
    return poll


@pytest.mark.parametrize("listen", ["127.0.0.1:0", "[::ffff:127.0.0.1]:0"])
def test_a_flood_disconnects_only_the_connections_of_a_member_beyond_64(tmp_path: Path, listen: str) -> None:
    with GrpcOrg(str(tmp_path / "database"), listen=listen, stranger_connections=4) as org:
        polls = [long_poll(org, name) for name in ["dan"] * 66 + ["bob"]]
        for _ in range(8):
            org.enter_context(connect_as_stranger(org.address))
        eventually(lambda: org.api.calls_in_progress == 65)
        org.submit_request()
        assert sum(poll.exception(MAX_WAIT_SECONDS) is None for poll in polls[:-1]) == 64
        assert polls[-1].result(MAX_WAIT_SECONDS)


def test_the_coordinator_forgets_the_closed_connections_of_members(tmp_path: Path) -> None:
    with GrpcOrg(str(tmp_path / "database"), stranger_connections=4) as org:
        for _ in range(8):
            with closing(org.link("dan")) as link:
                link.get_pending()
        eventually(lambda: len(org.api._dispatcher.connections._accounts) <= 5)


def test_a_job_asks_again_for_the_certificate_if_its_connection_is_dropped(
    grpc_org: GrpcOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    create_connection = socket.create_connection
    with socket.create_server(("127.0.0.1", 0)) as dropping:

        def connect_first_to_the_wrong_server(*_: object, **__: object) -> socket.socket:
            monkeypatch.undo()
            connection = create_connection(dropping.getsockname())
            dropping.accept()[0].close()
            return connection

        monkeypatch.setattr(socket, "create_connection", connect_first_to_the_wrong_server)
        assert (
            fetch_certificate(grpc_org.address, certificate_fingerprint(TLS.certificate)) == TLS.certificate
        )


@pytest.mark.deep("benchmarks")
def test_a_veto_a_job_and_1000_agents_get_through_a_flood_from_their_own_address(team: ProcessOrg) -> None:
    raise_open_files()
    with issuing() as issuer:
        address = found_with_job(team, issuer)
        # Each invitation is a caller of its own, and 20 of them can have 1,000 connections.
        texts = (
            team.run(OPERATOR, f"coordinator invite reader{number} --auditor --json").json
            for number in range(20)
        )
        invitations = [read_invitation(text["invitation"]) for text in texts]
        certificate = fetch_certificate(team.address, invitations[0].fingerprint)
        team.computer("runner")
        line = f"request widget@1.0 {team.build('1.0')} --as-job {address}"
        # Only 20 agents connect at a time, because one process cannot stand in for 1,000 computers' CPUs.
        with flooding(team.address), ExitStack() as stack, ThreadPoolExecutor(20) as pool:

            def reconnect(invitation: Invitation) -> bool:
                agent = connect(team.address, certificate, "acme", invitation.key, patience=60)
                return not stack.enter_context(closing(agent)).needs_signing_key()

            answers = pool.map(reconnect, invitations * 50)
            assert run_job(team, "github", line, issuer.mint).exit == 0
            team.run("bob", "reject widget@1.0 --reason No. --yes")
            assert sum(answers) == 1000
    assert team.state("1.0") == "rejected"
