# SPDX-License-Identifier: Apache-2.0
"""Drives an organization across the real limits of the status file, and onward through a new log.

Decades of releases are simulated by a log that inherits tens of thousands of outcomes. Everything else is
done with real commands. At every stage, no revoked release verifies, and if a consumer cannot use the
published status file or a revocation is refused, the health check fails.
"""

import json
from contextlib import closing
from datetime import UTC, datetime, timedelta
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest

from coordinator.process.clock import LogClock
from coordinator.server.settings import DataDirectory, read_settings
from coordinator.storage.storage import Storage
from coordinator.writer.writer import Batch, Writer
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.entries import Outcome, heads_of
from quorumseal.keys.key_loader import unlock_key
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.replay.log_state import outcomes_of
from quorumseal.rules.proposals import Proposal, sign_proposal
from quorumseal.statements.size_limits import MIB, RELEASE_BYTES, policy_bytes
from tests.harness.process_org import OPERATOR, ProcessOrg, free_address, open_process_org
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually

pytestmark = pytest.mark.slow


class OldOrg:
    """A ``ProcessOrg`` whose consumer requires a status file, and takes it from the publish directory."""

    def __init__(self, team: ProcessOrg) -> None:
        self.team, self.monitor = team.create_organization(), free_address()
        self.data = team.computer(OPERATOR) / "quorumseal-coordinator"
        settings, trust = self.data / "coordinator.toml", team.computer("consumer") / "trust.json"
        settings.write_text(f'metrics = "{self.monitor}"\n{settings.read_text()}')
        trust.write_text(json.dumps({**json.loads(trust.read_text()), "status_required": True}))

    def grow_to(self, status_bytes: int) -> None:
        """Start a log that inherits as many additional releases as fit in a status file of this size."""

        def adopt(batch: Batch) -> None:
            state = batch.state_machine.state
            assert state is not None
            log = replace(state.policy.log, origin=f"acme/log/{status_bytes}")
            policy = replace(state.policy, history=state.policy.lineage, log=log)
            used = policy_bytes(state.signed.roots, state.root, write_payload(policy), policy)
            numbers = range((status_bytes - used - state.outcome_bytes) // RELEASE_BYTES)
            added = (Outcome(commit=digest_of(b"%d %d" % (status_bytes, number))) for number in numbers)
            inherited = (*outcomes_of(state, batch.transaction), *added)
            policy = replace(policy, seen=heads_of(inherited)[-1])
            proposal = Proposal(policy_payload=write_payload(policy), inherited=inherited)
            for name in ("alice", "bob"):
                key = unlock_key(str(self.team.computer(name) / ".quorumseal/signing.key"), None)
                proposal = sign_proposal(proposal, key, state)
            batch.state_machine.adopt_policy(proposal)

        self.team.stop()
        settings = read_settings(DataDirectory(path=self.data))
        log_key = settings.open_log_key(settings.log_key[0])
        with closing(Storage(settings.database, "acme")) as storage:
            writer = Writer(
                storage, lambda: [log_key], clock=LogClock(), high_water_mark=settings.high_water_mark
            )
            with closing(writer):
                writer.start()
                writer.clock.record_agreement()
                writer.run(adopt).result(MAX_WAIT_SECONDS)
        self.team.serve()
        for name in (
            "alice",
            "bob",
            "carol",
        ):  # Unlike other commands, this one has no time limit for reading.
            self.team.run(name, "agent run --once")

    def get(self, path: str) -> tuple[int, str]:
        with closing(HTTPConnection(self.monitor)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def health(self) -> tuple[int, list[Any]]:
        """Return the HTTP status of the health check, and the codes of its warnings."""
        status, body = self.get("/health")
        codes = [warning["code"] for warning in json.loads(body)["warnings"]]
        return status, [code for code in codes if not code.endswith("_room")]  # These depend on the disk.

    def revoke(self, version: str) -> None:
        self.team.run("alice", f"revoke widget@{version} --reason Broken --yes")
        self.team.run("bob", f"approve widget@{version} --yes")

    def verdicts(self, versions: str) -> list[str | None]:
        """Give the consumer the published files once they are current, and return its error codes."""
        self.team.publish("--status", by="bob")
        current, published = self.team.computer("consumer") / "status.json", self.data / "published"
        eventually(lambda: (published / "status.json").read_bytes() == current.read_bytes())
        for version in versions.split():
            bundle = published / f"widget@{version}.quorumseal.json"
            eventually(bundle.exists)
            self.team.copy_to("consumer", bundle)
        return [self.team.verify(version).code for version in versions.split()]


def test_an_organization_crosses_the_limits_and_continues_with_a_new_log(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        org, status = OldOrg(team), team.computer("consumer") / "status.json"
        trust = (team.computer("consumer") / "trust.json").read_bytes()
        for version in "123":
            team.release(version)

        # There is room for one more release. Its commit ends the other open request.
        org.grow_to(5 * MIB - RELEASE_BYTES)
        assert org.health() == (200, ["status.large"])
        assert "room for only 1 more" in team.run("alice", "policy show").text
        team.run("alice", f"request widget@5 {team.build('5')} --yes")
        team.release("4")
        assert "status file is full" in team.run("alice", "show widget@5", exit_code=None).text
        refused = team.run("alice", "request widget@5 widget-5.tar.gz --yes", exit_code=3)
        assert (refused.code, "--retire-before" in refused.text) == ("request.no_room", True)
        org.revoke("1")
        assert org.verdicts("1 2") == ["release.revoked", None]
        assert org.health() == (200, ["status.releases_refused"])
        assert "refuses releases" in team.run(OPERATOR, "doctor").text
        assert 4.9 * MIB < status.stat().st_size <= 5 * MIB

        # Revocations are refused too. The status file is still readable, but health and doctor fail.
        org.grow_to(7 * MIB)
        assert team.run("alice", "revoke widget@2 --reason Bad --yes", exit_code=3).code == "request.no_room"
        assert org.verdicts("1 2") == ["release.revoked", None]
        assert org.health() == (503, ["status.revocations_refused"])
        assert "may refuse revocations" in team.run(OPERATOR, "doctor", exit_code=3).text
        assert "quorumseal_status_file_bytes 7.3" in org.get("/metrics")[1]
        assert "may refuse revocations" in (team.computer(OPERATOR) / "coordinator.log").read_text()

        # The administrators retire everything except two releases.
        tomorrow = f"{datetime.now(UTC) + timedelta(days=1):%Y-%m-%d}"
        proposed = team.run(
            "alice", f"policy edit --retire-before {tomorrow} --keep widget@1 --keep widget@4 --yes"
        )
        assert team.run("bob", "policy sign --yes", exit_code=3).code == "proposal.unnamed"
        signed = team.run("bob", proposed.out.split("quorumseal ")[-1] + " --yes")
        assert "This retires 2 releases of widget" in signed.text
        assert "The new policy is now active" in signed.text
        assert org.verdicts("1 2 4") == ["release.revoked", "release.unlisted", None]
        assert org.health() == (200, [])
        assert status.stat().st_size < MIB / 8

        # Releases and revocations work again, also of retired versions, and nobody needs a new trust file.
        assert "retired" in team.run("alice", "show widget@2", exit_code=None).text
        org.revoke("3")
        team.release("2")
        team.release("5")
        team.publish("widget@2")
        assert org.verdicts("1 2 3 5") == ["release.revoked", None, "release.unlisted", None]
        assert (
            team.run("alice", "request widget@3 widget-3.tar.gz --yes", exit_code=None).code
            == "release.revoked"
        )
        assert (team.computer("consumer") / "trust.json").read_bytes() == trust


def test_the_audit_and_a_restore_work_across_logs_that_administrators_start(tmp_path: Path) -> None:
    with open_process_org(tmp_path) as team:
        org = OldOrg(team)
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
        assert org.verdicts("1 2") == ["release.unlisted", None]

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
        assert org.verdicts("1 2 3") == ["release.unlisted", None, None]
