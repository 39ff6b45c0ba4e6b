# SPDX-License-Identifier: Apache-2.0
"""False and genuine invitations that name another server than the agent's saved one, with real processes."""

import json
import shutil
import signal
import threading
from contextlib import closing
from pathlib import Path
from typing import Any

import grpc
import pytest

from coordinator.process.server_certificate import ServerTls, make_self_signed
from quorumseal.rpc.grpc_client import GrpcTransport
from quorumseal.rpc.invitations import SERVER_NAME, Invitation
from quorumseal.rpc.rpc_failover import ChannelPool
from quorumseal.rpc.transport import CoordinatorTimeBudget
from quorumseal.rpc.v1 import coordinator_pb2 as wire
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from tests.harness.false_servers import CertificateAuthority, EchoServer, FalseServer, Relay
from tests.harness.grpc_org import error_of
from tests.harness.operator_cli import mark_database_as_unmoved
from tests.harness.ports import free_address, free_port
from tests.harness.process_org import NEW_KEY, OPERATOR, ProcessOrg
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow


def data_of(team: ProcessOrg) -> Path:
    return team.computer(OPERATOR) / "quorumseal-coordinator"


def home_of(team: ProcessOrg, name: str = "carol") -> AgentHome:
    return AgentHome(team.computer(name) / ".quorumseal")


def saved_address(team: ProcessOrg, name: str = "carol") -> str:
    return home_of(team, name).read_settings().coordinator


def invite_again(team: ProcessOrg, name: str = "carol") -> str:
    return str(team.run(OPERATOR, f"coordinator invite {name} --json").json["invitation"])


def trust_authority(team: ProcessOrg) -> CertificateAuthority:
    authority = CertificateAuthority()
    file = team.directory / "authority.pem"
    file.write_bytes(authority.certificate)
    team.environment["SSL_CERT_FILE"] = str(file)
    return authority


def install_certificate(team: ProcessOrg, tls: ServerTls) -> None:
    (data_of(team) / "certificate.pem").write_bytes(tls.certificate)
    (data_of(team) / "tls.key").write_bytes(tls.key)


def serve_with_edit(team: ProcessOrg, old: str, new: str) -> None:
    settings = data_of(team) / "coordinator.toml"
    settings.write_text(settings.read_text().replace(old, new))
    team.serve()


def test_a_relay_cannot_use_a_members_token_at_the_real_coordinator(team: ProcessOrg) -> None:
    certificate = (data_of(team.create_organization()) / "certificate.pem").read_bytes()
    with Relay(team.address, certificate).running() as relay:
        refusal = team.run("carol", f"join {relay.invite('carol')}", exit_code=None)

    channels = ChannelPool(team.address, certificate, "acme", relay.tokens[0], 0, CoordinatorTimeBudget())
    with closing(GrpcTransport(channels)) as stranger:
        assert error_of(stranger.read_log, None, 0).code == "caller.server"
    assert refusal.code == "caller.server"
    assert "removed" not in refusal.text
    assert saved_address(team) == team.address


def test_a_server_that_echoes_the_checkpoint_is_not_saved_and_gets_no_statement(team: ProcessOrg) -> None:
    team.create_organization().run("alice", f"request widget@1.0 {team.build('1.0')} --yes")
    team.run("carol", "list")
    team.stop()
    team.run("carol", "reject widget@1.0 --reason Embargoed. --yes", exit_code=None)
    team.serve()

    with EchoServer().running() as echo:
        refusal = team.run("carol", f"join {echo.invite('carol')}", exit_code=None)

    assert saved_address(team) == team.address
    assert set(echo.methods) == {"ReadLog", "SubmitCosignature", "GetPendingChanges"}
    assert refusal.code_and_cause == "join.mismatch log"
    assert "Embargoed." in team.run("carol", "show widget@1.0", exit_code=None).text


def test_a_server_that_has_only_the_start_of_the_log_is_not_saved(team: ProcessOrg) -> None:
    with Agent(home_of(team.create_organization())) as agent:
        start = agent.transport.read_log(None, 0)
    team.run("carol", f"request widget@1.0 {team.build('1.0')} --yes")

    class ServerWithStart(EchoServer):
        def answer(self, path: str, request: bytes, context: Any, /) -> bytes:
            if path.endswith("/ReadLog") and wire.ReadLogRequest.FromString(request).start_index == 0:
                page = wire.ReadLogResponse(
                    origin=start.origin, entries=start.entries, checkpoint=start.checkpoint, is_last_page=True
                )
                return page.SerializeToString()
            return super().answer(path, request, context)

    with ServerWithStart().running() as server:
        refusal = team.run("carol", f"join {server.invite('carol')}", exit_code=None)

    assert saved_address(team) == team.address
    assert refusal.code_and_cause == "join.mismatch log"


def test_after_a_split_view_a_server_with_a_genuine_proposal_but_no_log_is_refused(team: ProcessOrg) -> None:
    team.create_organization().stop()
    twin = shutil.copytree(data_of(team), team.computer("twin") / "quorumseal-coordinator")
    mark_database_as_unmoved(twin / "coordinator.db")
    team.serve()
    team.run("carol", f"request widget@1.0 {team.build('1.0')} --yes")
    team.run("alice", "policy edit --new-log --yes")
    with Agent(home_of(team)) as agent:
        certificate = (data_of(team) / "certificate.pem").read_bytes()
        channels = ChannelPool(team.address, certificate, "acme", agent.agent_key, 0, CoordinatorTimeBudget())
    with closing(channels):
        pending = channels.call("GetPendingChanges", b"", seconds=MAX_WAIT_SECONDS)

    team.stop()
    team.serve("twin")
    team.run("bob", f"request widget@2.0 {team.build('2.0')} --yes")
    assert team.run("carol", "approve widget@2.0 --yes", exit_code=3).code == "log.fork"

    class ServerWithProposal(FalseServer):
        def answer(self, path: str, *_: object) -> bytes:
            return pending if path.endswith("/GetPendingChanges") else b""

    with ServerWithProposal().running() as server:
        refusal = team.run("carol", f"join {server.invite('carol')} --yes", exit_code=None)

    assert set(server.methods) <= {"ReadLog", "SubmitCosignature", "GetPendingChanges"}
    assert saved_address(team) == team.address
    assert refusal.code_and_cause == "join.mismatch log"


def test_the_first_checkpoint_covers_a_salt_that_is_never_published(team: ProcessOrg) -> None:
    team.create_organization().release("1.0")
    team.publish("widget@1.0")
    with Agent(home_of(team)) as agent:
        policy, _, note, *_ = map(json.loads, agent.transport.read_log(None, 0).entries)

    assert note["at"] == policy["at"]
    published = [file.read_text() for file in team.computer("consumer").glob("*.json")]
    assert len(published) > 1
    assert note["body"]["salt"] not in "".join(published)
    team.run("carol", "audit check")


def test_a_new_signer_cannot_confirm_the_real_log_at_a_false_server(team: ProcessOrg) -> None:
    line = team.create_organization().invite("add dave security")
    assert team.run("dave", f"join {line} {NEW_KEY} --yes", exit_code=3).code == "join.code"

    with EchoServer().running() as echo:
        team.run("dave", f"join {echo.invite('dave')} --no-wait", exit_code=None)
        team.run("dave", f"join {team.code_option()} --yes --no-wait", exit_code=None)

    assert home_of(team, "dave").read_trust() is None
    assert team.join("dave", line).reply
    assert saved_address(team, "dave") == team.address


@pytest.mark.parametrize("out_option", ["--out out.transfer", ""], ids=["with --out", "without --out"])
def test_confirming_the_log_from_a_transfer_file_keeps_no_server(team: ProcessOrg, out_option: str) -> None:
    line = team.create_organization().invite("add dave security")
    team.run("dave", f"join {line} {NEW_KEY} --yes", exit_code=3)
    with FalseServer().running() as false:
        team.run("dave", f"join {false.invite('dave')} --no-wait")

    files = f"--from {team.carry_log('alice', 'dave')} {out_option}"
    team.run("dave", f"join {files} {team.code_option()} --yes")

    assert saved_address(team, "dave") == ""
    assert "no coordinator address" in team.run("dave", "list").text
    team.run("dave", "doctor", exit_code=3)
    team.run("dave", f"join {line}")
    assert saved_address(team, "dave") == team.address


def test_a_false_first_invitation_does_not_block_the_genuine_one(team: ProcessOrg) -> None:
    line = team.create_organization().invite("add dave security")
    with FalseServer().running() as false:  # Its empty answer says that Dave needs no signing key.
        team.run("dave", f"join {false.invite('dave')} --no-wait")

    assert team.join("dave", line).reply


def test_a_second_join_cannot_change_the_server_while_the_first_one_waits(team: ProcessOrg) -> None:
    options = (
        f"--product widget --signer carol=a --signer bob=a --address {team.address} --listen {team.address}"
    )
    line = team.run(OPERATOR, f"coordinator init acme {options} --json").json["invitations"]["carol"]
    team.serve()
    team.spawn("carol", f"join {line} {NEW_KEY} --yes")
    eventually((home_of(team).directory / "enrolled").exists)

    with FalseServer().running() as false:
        refusal = team.run("carol", f"join {false.invite('carol')} --no-wait", exit_code=None)

    assert saved_address(team) == team.address
    assert refusal.code == "agent.running"


def test_an_empty_coordinator_is_not_saved_even_with_a_valid_verification_code(team: ProcessOrg) -> None:
    code = team.create_organization().invite("reset carol").rpartition("/")[2]
    address = free_address()
    options = f"--product widget --signer carol=a --signer mallory=a --address {address} --listen {address}"
    line = team.run("stranger", f"coordinator init acme {options} --json").json["invitations"]["carol"]
    team.serve("stranger")

    refusal = team.run("carol", f"join {line}/alice/{code} --no-passphrase", exit_code=None)

    assert saved_address(team) == team.address
    assert refusal.code == "usage.home"


def test_a_false_host_that_is_listed_beside_the_real_one_gets_no_later_call(team: ProcessOrg) -> None:
    authority = trust_authority(team.create_organization())
    install_certificate(team, authority.issue("127.0.0.1"))
    team.run("carol", f"join {invite_again(team)}")
    false = FalseServer(f"127.0.0.2:{free_port()}", authority.issue("127.0.0.2"))
    invitation = Invitation(name="carol", organization="acme", address=f"{false.address},{team.address}")

    refusal = team.run("carol", f"join {invitation}", exit_code=None)
    with false.running():
        team.run("carol", "list", exit_code=None)

    assert false.methods == []
    assert refusal.code == "caller.server"


def test_an_interrupted_join_leaves_the_agent_with_its_saved_server(team: ProcessOrg) -> None:
    team.create_organization()
    is_over = threading.Event()

    class SilentServer(FalseServer):
        def answer(self, *_: object) -> bytes:
            is_over.wait(MAX_WAIT_SECONDS)
            return b""

    with SilentServer().running() as silent:
        join = team.spawn("carol", f"join {silent.invite('carol')}")
        eventually(lambda: silent.methods)
        join.send_signal(signal.SIGINT)
        team.finish(join, exit_code=130)
        is_over.set()

    team.run("carol", "fetch --status")


def test_a_member_follows_new_certificates_a_renewal_and_a_new_standby(team: ProcessOrg) -> None:
    authority = trust_authority(team.create_organization())
    for tls in make_self_signed([SERVER_NAME]), authority.issue("127.0.0.1"):
        install_certificate(team, tls)
        team.run("carol", f"join {invite_again(team)}")
        team.run("carol", "fetch --status")

    install_certificate(team, authority.issue("127.0.0.1"))
    team.run("carol", "fetch --status")

    standby = f"127.0.0.3:{free_port()}"
    team.stop()
    serve_with_edit(team, 'address = "', f'address = "{standby},')
    team.run("carol", "fetch --status")
    team.run("carol", f"join {invite_again(team)}")
    assert saved_address(team) == f"{standby},{team.address}"


def test_the_error_for_an_untrusted_authority_names_ssl_cert_file(team: ProcessOrg) -> None:
    install_certificate(team.create_organization(), CertificateAuthority().issue("127.0.0.1"))

    refusal = team.run("carol", f"join {invite_again(team)} --no-wait", exit_code=7)

    assert "Nothing was sent. Contact the operator" in refusal.text
    assert "SSL_CERT_FILE" in refusal.text


def test_an_invitation_replaces_a_lost_certificate_file(team: ProcessOrg) -> None:
    (home_of(team.create_organization()).directory / "coordinator.pem").unlink()

    team.run("carol", f"join {invite_again(team)}")

    team.run("carol", "fetch --status")


def test_a_reset_works_after_the_coordinator_has_moved(team: ProcessOrg) -> None:
    team.create_organization().stop()
    address = free_address()
    serve_with_edit(team, team.address, address)
    team.run("alice", f"join {invite_again(team, 'alice')}")

    joined = team.run("carol", f"join {team.invite('reset carol')} --no-passphrase")

    assert joined.reply.startswith("carol/")
    assert saved_address(team) == address


def test_a_reset_notices_a_block_that_only_the_moved_coordinator_has(team: ProcessOrg) -> None:
    team.create_organization()
    for name in "alice", "bob":
        team.run(name, "key block carol --yes")
    team.stop()
    serve_with_edit(team, team.address, free_address())
    team.run("alice", f"join {invite_again(team, 'alice')}")
    line = team.invite("reset carol --new-invitation")

    refusal = team.run("carol", f"join {line} --no-passphrase", exit_code=2)

    assert "you need a new agent home directory" in refusal.text


def test_a_moved_coordinator_learns_from_a_refused_join_that_it_has_lost_entries(team: ProcessOrg) -> None:
    team.create_organization().stop()
    old_copy = shutil.copytree(data_of(team), team.computer(OPERATOR) / "old-copy")
    team.serve()
    team.run("carol", f"request widget@1.0 {team.build('1.0')} --yes")
    team.stop()
    shutil.rmtree(data_of(team))
    mark_database_as_unmoved(old_copy.rename(data_of(team)) / "coordinator.db")
    serve_with_edit(team, team.address, free_address())

    refusal = team.run("carol", f"join {invite_again(team)}", exit_code=3)

    assert refusal.code == "log.behind"
    assert saved_address(team) == team.address
    assert "log.rolled_back" in team.run(OPERATOR, "coordinator run --check --json", exit_code=None).text


def test_fetch_does_not_lend_the_real_log_to_a_false_server(team: ProcessOrg) -> None:
    line = team.create_organization().invite("add dave security")
    team.run("dave", f"join {line} {NEW_KEY} --yes", exit_code=3)
    export = team.carry_log("alice", "dave")

    with EchoServer().running() as echo:
        team.run("dave", f"join {echo.invite('dave')} --no-wait")
        refusal = team.run("dave", f"fetch --log copy.transfer --from {export}", exit_code=3)
        for _ in range(2):  # The first attempt would give the server the checkpoint to repeat.
            team.run("dave", f"join {team.code_option()} --yes --no-wait", exit_code=None)

    assert home_of(team, "dave").read_trust() is None
    assert refusal.code == "home.unconfirmed"
    assert (home_of(team, "dave").directory / "unconfirmed/replica.sqlite").exists()


@pytest.mark.parametrize("lost", ["agent.toml", "agent-trust.json"])
def test_a_false_invitation_changes_nothing_for_a_member_who_has_lost_a_file(
    team: ProcessOrg, lost: str
) -> None:
    directory = home_of(team.create_organization()).directory
    team.run("carol", "list")
    (directory / lost).unlink()

    def read_files() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}

    before = read_files()
    with EchoServer().running() as echo:
        refusal = team.run("carol", f"join {echo.invite('carol')} --no-wait", exit_code=None)

    assert read_files() == before
    assert refusal.code_and_cause == "join.mismatch log"


@pytest.mark.parametrize("lost", ["agent.toml", "agent-trust.json"])
def test_a_member_who_has_lost_a_file_can_join_a_moved_coordinator(team: ProcessOrg, lost: str) -> None:
    team.create_organization().stop()
    address = free_address()
    serve_with_edit(team, team.address, address)
    team.run("alice", f"join {invite_again(team, 'alice')}")
    (home_of(team).directory / lost).unlink()

    team.run("carol", f"join {team.invite('reset carol')} --no-passphrase --yes {team.code_option()}")

    assert saved_address(team) == address
    team.run("carol", f"request widget@1.0 {team.build('1.0')} --yes")


def test_a_false_server_that_stops_answering_leaves_no_settings_for_a_member(team: ProcessOrg) -> None:
    home = home_of(team.create_organization())
    home.settings_file.unlink()

    class FailingServer(FalseServer):
        def answer(self, path: str, _request: bytes, context: Any, /) -> bytes:
            if path.endswith("/ReadLog"):
                context.set_code(grpc.StatusCode.UNAVAILABLE)
            return b""

    with FailingServer().running() as server:
        team.run("carol", f"join {server.invite('carol')} --no-wait", exit_code=7)

    assert not home.has_joined


def test_a_member_who_has_lost_her_trust_file_still_pins_her_root(team: ProcessOrg) -> None:
    home = home_of(team.create_organization())
    trust = home.read_trust()
    assert trust is not None

    home.trust_file.unlink()

    assert home.find_trusted_root() == trust.root
    home.directory.rename(f"{home.directory}-blocked-keys")
    assert home.find_trusted_root() == trust.root
