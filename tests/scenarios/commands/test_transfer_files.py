# SPDX-License-Identifier: Apache-2.0
"""Log exports for an air-gapped signer, and for an auditor as proof of a split view."""

import shutil

import pytest

from tests.harness.operator_cli import DIRECTORY, mark_database_as_unmoved
from tests.harness.process_org import OPERATOR, ProcessOrg

pytestmark = pytest.mark.slow


def test_approval_and_audit_work_offline_with_transfer_files(team: ProcessOrg) -> None:
    team.create_organization()
    team.run("alice", f"request widget@1.0 {team.build('1.0')} --reason 'Fixes the parser' --yes")
    team.run("bob", "approve widget@1.0 --yes")
    transfer = team.carry_log("alice", "carol")
    team.stop()
    assert (
        "Fixes the parser"
        in team.run("carol", f"approve widget@1.0 --from {transfer} --out signed --yes").text
    )
    team.copy_to("bob", team.computer("carol") / "signed")
    team.serve()
    assert team.state("1.0") == "waiting"
    for _ in range(2):
        assert "carol's approval" in team.run("bob", "submit signed").text
    team.publish("widget@1.0")
    assert team.verify("1.0").exit == 0

    team.release("1.1")  # alice's agent does not see the approvals or their findings.
    transfer = team.carry_log("alice", "consumer")
    team.stop()
    assert team.run("consumer", f"audit check {transfer} --trust trust.json --json").json["gaps"] == []


def test_a_split_view_is_detected_and_proved_and_the_coordinator_is_replaced(team: ProcessOrg) -> None:
    team.create_organization().release("1.0")
    team.stop()
    mark_database_as_unmoved(
        shutil.copytree(team.computer(OPERATOR), team.directory / "twin") / DIRECTORY / "coordinator.db"
    )
    team.serve()
    team.run("alice", f"request widget@1.1 {team.build('1.1')} --yes")
    honest = team.carry_log("alice", "consumer")
    team.stop()
    team.serve("twin")
    team.run("bob", f"request widget@1.1 {team.build('1.1', 'with a back door')} --yes")
    other = team.carry_log("bob", "consumer")

    assert team.run("alice", "approve widget@1.1 --yes", exit_code=3).code == "log.fork"
    team.run("consumer", f"audit check {other} --trust trust.json")
    proof = team.carry_log("alice", "auditor")
    team.copy_to("auditor", team.computer("consumer") / "trust.json")
    for machine, copies in (("alice", ""), ("auditor", proof), ("consumer", f"{other} --against {honest}")):
        trust = "--trust trust.json" if copies else ""
        found = team.run(machine, f"audit check {copies} {trust} --json", exit_code=3).json["exceptions"]
        assert {violation["code"] for violation in found["violations"]} == {"fork"}
    team.stop("twin")

    place = f"--address {team.address} --listen {team.address}"
    restore = f"coordinator restore {team.carry_log('bob', 'new')} --new-log --no-status {place} --json"
    lines = team.run("new", restore).json["invitations"]
    team.serve("new")
    team.confirm("alice", f"join {lines['alice']}")
    for name in ("bob", "carol"):
        team.run(name, f"join {lines[name]} --yes")
    team.release("1.2")
    team.publish("widget@1.2")
    assert team.verify("1.2").exit == 0
