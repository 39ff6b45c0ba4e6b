# SPDX-License-Identifier: Apache-2.0
"""Drives an organization across the real limits of the status file, and onward through a new log.

Decades of releases are simulated by a log that inherits tens of thousands of outcomes. Everything else is
done with real commands. At every stage, no revoked release verifies, and if a consumer cannot use the
published status file or a revocation is refused, the health check fails.
"""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from quorumseal.statements.size_limits import MIB, RELEASE_BYTES
from tests.harness.large_status_file import create_with_required_status, data_directory, grow_status_file
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg, open_process_org
from tests.harness.waiting import eventually
from tests.harness.web import http_get

pytestmark = pytest.mark.slow


def health(metrics: str) -> tuple[int, list[Any]]:
    """Return the HTTP status of the health check, and the codes of its warnings."""
    status, body = http_get(metrics, "/health")
    codes = [warning["code"] for warning in json.loads(body)["warnings"]]
    return status, [code for code in codes if not code.endswith("_room")]  # These depend on the disk.


def revoke(team: ProcessOrg, version: str) -> None:
    team.run("alice", f"revoke widget@{version} --reason Broken --yes")
    team.run("bob", f"revoke widget@{version} --reason Broken --yes")


def verdicts(team: ProcessOrg, versions: str) -> list[str | None]:
    """Give the consumer the published files once they are current, and return its error codes."""
    team.publish("--status", by="bob")
    current = team.computer("consumer") / "status.json"
    published = data_directory(team) / "published"
    eventually(lambda: (published / "status.json").read_bytes() == current.read_bytes())
    for version in versions.split():
        bundle = published / f"widget@{version}.quorumseal.json"
        eventually(bundle.exists)
        team.copy_to("consumer", bundle)
    return [team.verify(version).code for version in versions.split()]


@pytest.mark.deep("extended")
def test_an_organization_crosses_the_limits_and_continues_with_a_new_log(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        metrics = create_with_required_status(team)
        status = team.computer("consumer") / "status.json"
        trust = (team.computer("consumer") / "trust.json").read_bytes()
        for version in "123":
            team.release(version)

        # There is room for one more release. Its commit ends the other open request.
        grow_status_file(team, 5 * MIB - RELEASE_BYTES, repeated="3")
        assert health(metrics) == (200, ["status.large"])
        assert "room for only 1 more" in team.run("alice", "policy show").text
        team.run("alice", f"request widget@5 {team.build('5')} --yes")
        team.release("4")
        assert "status file is full" in team.run("alice", "show widget@5", exit_code=None).text
        refused = team.run("alice", "request widget@5 widget-5.tar.gz --yes", exit_code=3)
        assert refused.code_and_cause == "status.full request"
        assert "--retire-before" in refused.text
        revoke(team, "1")
        assert verdicts(team, "1 2") == ["release.revoked", None]
        assert health(metrics) == (200, ["status.releases_refused"])
        assert "refuses releases" in team.run(OPERATOR, OPERATOR_DOCTOR).text
        assert 4.9 * MIB < status.stat().st_size <= 5 * MIB

        # Revocations are refused too. The status file is still readable, but health and doctor fail.
        grow_status_file(team, 7 * MIB, repeated="3")
        assert (
            team.run("alice", "revoke widget@2 --reason Bad --yes", exit_code=3).code_and_cause
            == "status.full request"
        )
        assert verdicts(team, "1 2") == ["release.revoked", None]
        assert health(metrics) == (503, ["status.revocations_refused"])
        assert "may refuse revocations" in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=3).text
        assert "quorumseal_status_file_bytes 7.3" in http_get(metrics, "/metrics")[1]

        # The administrators retire everything except two releases.
        tomorrow = f"{datetime.now(UTC) + timedelta(days=1):%Y-%m-%d}"
        proposed = team.run(
            "alice", f"policy edit --retire-before {tomorrow} --keep widget@1 --keep widget@4 --yes"
        )
        assert team.run("bob", "policy sign --yes", exit_code=3).code_and_cause == "proposal.name missing"
        signed = team.run("bob", proposed.out.split("quorumseal ")[-1] + " --yes")
        assert "This retires 2 releases of widget" in signed.text
        assert "The new policy is now active" in signed.text
        assert verdicts(team, "1 2 4") == ["release.revoked", "release.unlisted", None]
        assert health(metrics) == (200, [])
        assert status.stat().st_size < MIB / 8

        # Releases and revocations work again, also of retired versions, and nobody needs a new trust file.
        assert "retired" in team.run("alice", "show widget@2", exit_code=None).text
        revoke(team, "3")
        team.release("2")

        # Version 2 was approved again after 3 and 4, so it is a doubtful baseline.
        team.run("alice", "request widget@5 widget-5.tar.gz --yes --accept-warnings unclear-order")
        for name in "bob", "carol":
            team.run(name, "approve widget@5 --yes --accept-warnings unclear-order")
        team.publish("widget@2")
        assert verdicts(team, "1 2 3 5") == ["release.revoked", None, "release.unlisted", None]
        assert (
            team.run("alice", "request widget@3 widget-3.tar.gz --yes", exit_code=None).code
            == "release.revoked"
        )
        assert (team.computer("consumer") / "trust.json").read_bytes() == trust


@pytest.mark.deep("extended")
def test_the_audit_and_a_restore_work_across_logs_that_administrators_start(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        create_with_required_status(team)
        team.release("1")
        team.release("2")
        retire = (
            f"policy edit --retire-before {datetime.now(UTC) + timedelta(days=1):%Y-%m-%d} --keep widget@2"
        )
        assert team.run("alice", f"{retire} --yes", exit_code=3).code == "policy.renew_first"
        for options in ("--keep widget", "--new-log --renew"):
            assert team.run("alice", f"policy edit {options}", exit_code=2).code == "usage.arguments"
        for line in ("policy edit --renew", retire, "policy edit --new-log"):
            team.run("alice", f"{line} --yes")
            team.sign_proposal("bob")
        assert verdicts(team, "1 2") == ["release.unlisted", None]

        assert "no rule violations" in team.run("carol", "audit check", exit_code=None).text
        assert "The new log retires widget@1" in team.run("carol", "audit query logs").text
        copy = team.carry_log("bob", OPERATOR)
        team.run(OPERATOR, "coordinator backup monday.backup")
        team.stop()
        team.run(OPERATOR, f"coordinator restore monday.backup {copy}")
        team.serve()
        for name in ("alice", "bob", "carol"):
            team.run(name, "list")
        team.release("3")
        assert verdicts(team, "1 2 3") == ["release.unlisted", None, None]
