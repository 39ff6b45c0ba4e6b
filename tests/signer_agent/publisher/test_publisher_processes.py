# SPDX-License-Identifier: Apache-2.0
"""Tests of ``agent run`` as a publisher and of ``publish``, with real processes that get killed."""

import os
import random
import signal
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from quorumseal.rules.delivery import Delivery, deliveries_of
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from signer_agent.releases.release_argument import ReleaseId
from signer_agent.releases.release_history import approved_releases
from tests.harness.fake_clock import set_clock
from tests.harness.process_org import TARGET, ProcessOrg, open_process_org
from tests.harness.waiting import MAX_WAIT_SECONDS, eventually
from tests.signer_agent.inspection.archives import widget_archive

pytestmark = pytest.mark.slow

COMMANDS = """
[publish.widget-pypi]
command = ["sh", "{registry}/upload", "{registry}"]
withdraw = ["sh", "-c", 'sleep 0.2; rm -f "$0/served/$QUORUMSEAL_VERSION"', "{registry}"]
"""
UPLOAD = """\
cd "$1"
cmp -s "allowed/$QUORUMSEAL_VERSION" "$2" || echo "$QUORUMSEAL_VERSION" >>forbidden
touch "started/$QUORUMSEAL_VERSION"
[ ! -e "down/$QUORUMSEAL_VERSION" ] || exit 1
sleep 0.2
cp "$2" "served/$QUORUMSEAL_VERSION"
sleep 0.1
"""


class PublisherDeployment:
    """An organization with a running publisher, whose registry records any upload that is not allowed."""

    def __init__(self, org: ProcessOrg, target: str) -> None:
        self.org = org.create_organization()
        self.offset = timedelta(0)
        org.add_publisher(target)
        self.registry = org.computer("registry")
        for name in "allowed", "started", "down", "served":
            (self.registry / name).mkdir()
        (self.registry / "upload").write_text(UPLOAD)
        with (org.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
            settings.write(COMMANDS.format(registry=self.registry))
        org.stop()
        self.processes = {"coordinator": org.serve()}
        self.start_publisher()

    def start_publisher(self) -> None:
        with (self.org.computer("publisher") / "output").open("a") as output:
            self.processes["publisher"] = self.org.spawn(
                "publisher", "agent run", stdout=output, stderr=output
            )

    def restart(self, name: str, while_down: Callable[[], object] = lambda: None) -> None:
        os.kill(self.processes[name].pid, signal.SIGKILL)
        assert self.processes[name].wait(MAX_WAIT_SECONDS) == -signal.SIGKILL
        while_down()
        if name == "publisher":
            self.start_publisher()
        else:
            self.processes[name] = self.org.serve()

    def skip(self, span: timedelta) -> None:
        self.offset += span
        set_clock(self.org, self.offset)
        self.restart("publisher", lambda: self.restart("coordinator"))

    def allow(self, version: str) -> None:
        (self.registry / "allowed" / version).write_bytes(widget_archive(f"widget {version}\n"))

    def revoke(self, version: str) -> None:
        self.org.run("alice", f"revoke widget@{version} --reason broken --yes")
        (self.registry / "allowed" / version).unlink()
        for name in "bob", "carol":
            self.org.run(name, f"revoke widget@{version} --reason broken --yes", exit_code=None)

    def deliveries(self, *versions: str) -> dict[str, Delivery]:
        """Return what Alice's copy of the log says about the deliveries."""
        self.org.run("alice", "agent run --once")
        with Agent(AgentHome(self.org.computer("alice") / ".quorumseal")) as agent:
            state = agent.state
            at = datetime.now(UTC) + self.offset
            return {
                version: deliveries_of(ceremony, state, agent.history, at=at)[0]
                for version in versions
                for ceremony in approved_releases(agent.history, ReleaseId("widget", version))
            }

    def states(self, *versions: str) -> dict[str, str]:
        return {version: delivery.state for version, delivery in self.deliveries(*versions).items()}

    def is_idle(self, *versions: str) -> bool:
        """Return whether no attempt is running or due."""
        deliveries = self.deliveries(*versions).values()
        at = datetime.now(UTC) + self.offset
        if any(delivery.state in ("pending", "delivering") for delivery in deliveries):
            return False
        return not any(delivery.due and delivery.due <= at for delivery in deliveries)

    def served(self) -> dict[str, bytes]:
        return {file.name: file.read_bytes() for file in (self.registry / "served").iterdir()}


@pytest.fixture
def org(tmp_path: Path) -> Iterator[ProcessOrg]:
    with open_process_org(tmp_path) as team:
        yield team


@pytest.mark.deep("extended")
def test_publish_shows_the_approvers_uploads_the_files_and_starts_a_manual_delivery(org: ProcessOrg) -> None:
    team = PublisherDeployment(org, f"{TARGET}manual = true\n")
    file = org.build("1.0")
    org.run("alice", f"request widget@1.0 {file} --no-upload --yes")
    assert (
        org.run("bob", "publish widget@1.0 --yes", exit_code=3).code_and_cause
        == "delivery.not_possible unapproved"
    )
    for name in "bob", "carol":
        org.run(name, "approve widget@1.0 --yes")
    assert team.states("1.0") == {"1.0": "needs-publish"}
    (org.computer("carol") / file).write_text("other")
    assert org.run("carol", f"publish widget@1.0 {file} --yes", exit_code=3).code == "artifact.other"
    assert (
        org.run("publisher", "publish widget@1.0 --yes", exit_code=3).code_and_cause
        == "statement.not_allowed publish"
    )

    team.allow("1.0")
    shown = org.run("bob", f"publish widget@1.0 {file} --yes").text
    assert "carol, bob approved widget 1.0" in shown or "bob, carol approved widget 1.0" in shown
    assert "widget-pypi pypi:widget" in shown
    assert "Under the current policy" not in shown
    eventually(lambda: team.states("1.0") == {"1.0": "delivered"})
    assert team.served() == {"1.0": widget_archive("widget 1.0\n")}
    assert "already been delivered" in org.run("bob", "publish widget@1.0 --yes").text

    team.revoke("1.0")
    eventually(lambda: team.states("1.0") == {"1.0": "withdrawn"})
    assert (
        org.run("bob", "publish widget@1.0 --yes", exit_code=3).code_and_cause
        == "delivery.not_possible stopped"
    )
    assert team.served() == {}
    assert not (team.registry / "forbidden").exists()


@pytest.mark.deep("extended")
def test_publish_warns_after_a_key_rotation_and_then_delivers(org: ProcessOrg) -> None:
    team = PublisherDeployment(org, f"{TARGET}manual = true\n")
    org.release("1.0")
    rotated = org.run("carol", "key rotate --no-passphrase --yes")
    org.run("alice", f"policy sign --key {rotated.reply} --yes")
    org.sign_proposal("bob")
    team.allow("1.0")
    stopped = org.run("bob", "publish widget@1.0 --yes", exit_code=3)
    assert stopped.code == "review.warnings"
    assert team.states("1.0") == {"1.0": "needs-publish"}
    assert "Under the current policy" in stopped.text
    suggested_option = stopped.err.splitlines()[-1].strip()
    org.run("bob", f"publish widget@1.0 --yes {suggested_option}")
    eventually(lambda: team.states("1.0") == {"1.0": "delivered"})


def test_random_kills_lose_no_release_and_start_no_forbidden_upload(
    org: ProcessOrg, count: Callable[..., int]
) -> None:
    team = PublisherDeployment(org, TARGET)
    seed = random.randrange(1 << 32)
    choices = random.Random(seed)
    valid = list[str]()
    revoked = list[str]()
    kills = Counter[str]()
    print(f"seed {seed}")  # noqa: T201 - pytest shows this after a failure
    org.release("0.1", approvers="bob")  # This release never gets its second approval.

    def revoke_one() -> None:
        revoked.append(valid.pop(choices.choice([-1, choices.randrange(1, len(valid))])))
        team.revoke(revoked[-1])

    def kill(moment: str, max_delay: float) -> None:
        victim = choices.choice(["publisher", "coordinator"])
        time.sleep(choices.uniform(0, max_delay))
        kills[f"{victim} {moment}"] += 1
        team.restart(victim)

    for number in range(count(2, deep=10)):  # Each release gets five kills.
        version = f"1.{number}"
        if number == 0:  # This release is never revoked, and must end up waiting for ``publish``.
            (team.registry / "down" / version).touch()
        org.release(version, approvers="bob")
        team.allow(version)
        valid.append(version)
        approval = org.spawn("carol", f"approve widget@{version} --yes")
        kill("while approving", 2)
        if org.finish(approval, exit_code=None).exit:
            org.run("carol", f"approve widget@{version} --yes", exit_code=None)
        kill("after approving", 2)
        with suppress(TimeoutError):
            eventually((team.registry / "started" / version).exists, seconds=10)
        kill("around the upload", 0.5)
        kill("while recovering", 2)
        if number % 4 == 1:
            revoke_one()
        elif number % 4 == 3:
            team.restart("publisher", revoke_one)
        kill("after a revocation" if number % 2 else "while recovering", 0.5)

    eventually(lambda: team.is_idle(*valid, *revoked))
    for _ in range(2):
        team.skip(timedelta(minutes=6))
        eventually(lambda: team.is_idle(*valid, *revoked))
    states = team.states(*valid, *revoked)
    print(dict(kills), dict(Counter(map(str, states.values()))))  # noqa: T201 - pytest shows this after a failure
    assert set(states) == {*valid, *revoked}
    assert states["1.0"] == "needs-publish"
    assert {states[version] for version in valid} <= {"delivered", "needs-publish"}
    assert {states[version] for version in revoked} <= {"withdrawn", "skipped"}
    for file in (team.registry / "down").iterdir():
        file.unlink()
    for version in valid:
        if states[version] == "needs-publish":
            shown = org.run("bob", f"show widget@{version}", exit_code=None).text
            assert f"quorumseal publish widget@{version}" in shown
            org.run("bob", f"publish widget@{version} --yes")
    eventually(lambda: {*team.states(*valid).values()} <= {"delivered"})
    assert team.served() == {version: widget_archive(f"widget {version}\n") for version in valid}
    assert not (team.registry / "forbidden").exists()
    assert "Traceback" not in (org.computer("publisher") / "output").read_text()
