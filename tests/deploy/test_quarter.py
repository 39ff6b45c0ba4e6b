# SPDX-License-Identifier: Apache-2.0
"""Follows the organization of the tutorial "Publish a package from CI" through a quarter.

Features break where they meet, so all thirteen weeks share one organization, one log, and one package index.
People type their commands at a terminal, and paste the command that a screen suggests whenever there is one.
After the setup, nobody edits ``policy.toml``. To read every screen, run pytest with ``-s``.
"""

import csv
import re
import shutil
import sys
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from typing import Final

import pytest

from tests.deploy.harness import needs_caddy
from tests.harness.fake_clock import read_clock, set_clock, skip_time
from tests.harness.oidc_issuer import ACCOUNT
from tests.harness.process_org import OPERATOR, THREE, CommandResult, ProcessOrg
from tests.harness.terminal import Terminal, suggested
from tests.harness.tutorial_org import TutorialOrg, following_tutorial
from tests.harness.waiting import eventually
from tests.signer_agent.publisher.harness import PASSWORD, run_program

ACCOUNTS: Final = {"alice": ACCOUNT, "dave": "700001"}
DAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday")
PUBLISHED: Final = ("1.0", "1.2", "1.2.1", "1.3", "1.4", "1.5")


def commit_of(version: str) -> str:
    return sha256(version.encode()).hexdigest()[:40]


class Quarter:
    """The things that acme's people, CI job, and customer do again and again."""

    def __init__(self, acme: TutorialOrg) -> None:
        self.acme = acme
        self.team = acme.team
        self._first_monday = read_clock(acme.team)
        self.typed: list[tuple[str, str]] = []
        """Each person and command, since the last push."""

    def advance_to(self, week: int, day: str) -> None:
        """Let time pass until the morning of a day. The quarter starts in week 1."""
        morning = self._first_monday + timedelta(weeks=week - 1, days=DAYS.index(day))
        skip_time(self.team, morning - read_clock(self.team))

    def start(self, person: str, line: str) -> Terminal:
        self.typed.append((person, line))
        return Terminal(self.team, person, line)

    def run(self, person: str, line: str, *answers: str, exit_code: int = 0) -> CommandResult:
        """Run a command, which must ask for exactly these answers."""
        return self.start(person, line).finish(*answers, exit_code=exit_code)

    def push(self, person: str, version: str, exit_code: int = 0) -> CommandResult:
        """Push a version's tag, and return the log of the CI job."""
        self.typed.clear()
        job = self.acme.run_workflow(version, ACCOUNTS[person], sha=commit_of(version))
        assert job.exit == exit_code, job.text
        assert "--request" not in job.text, job.text
        return job

    def approve(self, version: str, line: str, *people: str) -> None:
        """Have people approve, and check that the files reach the index only after the last of them."""
        for person in people:
            assert not self.acme.is_on_index(version)
            screen = self.run(person, line, "yes")
            assert commit_of(version) in screen.text
            assert "! " not in screen.text, "A normal release has no warning."
        self.wait_for_delivery(version)

    def wait_for_delivery(self, version: str) -> None:
        self.wait_for_publisher(f"Delivered widget {version} to widget-pypi")
        self.acme.wait_for_upload(version)

    def wait_for_publisher(self, words: str) -> None:
        log = self.team.computer("publisher") / "agent.log"
        eventually(lambda: words in log.read_text(), f"the publisher to print {words!r}", pause=0.1)

    def sign_policy(self, person: str, proposed: CommandResult, *answers: str) -> CommandResult:
        """Have a second administrator paste the command from the first one's screen."""
        signed = self.run(person, suggested(proposed, "policy sign"), *answers, "yes")
        assert "The new policy is now active" in signed.text
        return signed

    def pip_install(self) -> str:
        """Run ``pip install widget`` for a new user, and return the version that Python then imports."""
        shutil.rmtree(self.team.computer("user"))
        home = self.team.computer("user")
        simple = f"{self.acme.index.url}/simple"
        installed = run_program(home, "pip", "install", "--target", ".", "--index-url", simple, "widget")
        assert installed.exit == 0, installed.text
        return run_program(home, sys.executable, "-c", "import widget; print(widget.VERSION)").text

    def verify(self, version: str, options: str = "", exit_code: int = 0) -> CommandResult:
        """Have the customer verify the index's wheel, with the bundle and status file that Caddy serves."""
        wheel = f"widget-{version}-py3-none-any.whl"
        if not (self.team.computer("customer") / wheel).exists():
            self.team.copy_to("customer", self.acme.index.packages / wheel)
        trust = "--trust ../customer-keys/trust.json"
        line = f"verify {wheel} {trust} --product widget --version {version} --fetch {options}"
        return Terminal(self.team, "customer", line).finish(exit_code=exit_code)


@pytest.mark.deep("guides")
@needs_caddy
def test_the_organization_of_the_ci_tutorial_gets_through_a_quarter(team: ProcessOrg) -> None:
    # The story names the days of the week, so it always starts on a Monday morning.
    now = datetime.now(UTC)
    set_clock(team, (now + timedelta(days=7 - now.weekday())).replace(hour=10, minute=0) - now)
    with following_tutorial(team) as acme, acme.deployment.running_caddy():
        quarter = Quarter(acme)
        release_the_first_version(quarter)
        reject_a_release(quarter)
        miss_an_extended_deadline(quarter)
        ship_a_hotfix_on_saturday(quarter)
        ratify_the_hotfix(quarter)
        welcome_dave(quarter)
        cover_the_vacation_of_bob(quarter)
        say_goodbye_to_alice(quarter)
        replace_the_lost_key_of_dave(quarter)
        revoke_a_release(quarter)
        audit_the_quarter(quarter)

    # The index has received each file once, and nothing else.
    requests = (team.computer("index") / "server.log").read_text()
    uploads_and_one_withdrawal = ["200"] * (2 * len(PUBLISHED) + 1)
    assert re.findall(r'"POST / HTTP/1.1" (\d+)', requests) == uploads_and_one_withdrawal
    remaining = (acme.build(version) for version in PUBLISHED if version != "1.5")
    assert acme.index.files() == {name: data for files in remaining for name, data in files.items()}
    assert "--request" not in (team.computer("publisher") / "agent.log").read_text()


def release_the_first_version(quarter: Quarter) -> None:
    quarter.approve("1.0", suggested(quarter.push("alice", "1.0"), "approve"), *THREE)
    assert quarter.pip_install() == "1.0"

    quarter.run("alice", suggested(quarter.acme.joined["alice"], "policy show --trust"))
    for name in "trust.json", "trust.status.json":  # The customer never updates these files.
        quarter.team.copy_to("customer-keys", quarter.team.computer("alice") / name)
    assert "! " not in quarter.verify("1.0").text


def reject_a_release(quarter: Quarter) -> None:
    quarter.advance_to(2, "Tuesday")
    approve = suggested(quarter.push("alice", "1.1"), "approve")
    quarter.run("alice", approve, "yes")
    vetoed = quarter.run("bob", "reject widget@1.1 --reason 'It sends telemetry.'", "yes")
    assert "rejected by bob" in quarter.run("carol", suggested(vetoed, "list")).text
    assert "rejected by bob" in quarter.run("carol", approve, exit_code=3).text


def miss_an_extended_deadline(quarter: Quarter) -> None:
    quarter.advance_to(3, "Monday")
    approve = suggested(quarter.push("alice", "1.2"), "approve")
    quarter.run("alice", approve, "yes")
    assert "You extended the deadline" in quarter.run("bob", "extend widget@1.2", "yes").text

    quarter.advance_to(4, "Monday")  # The original deadline was on Saturday.
    assert "widget 1.2 is waiting for carol" in quarter.run("bob", approve, "yes").text

    quarter.advance_to(4, "Friday")
    too_late = quarter.run("carol", approve, exit_code=3)
    assert "[ceremony.expired]" in too_late.text
    # The advice appears once the restarted coordinator has had its clock confirmed, and logged the expiry.
    show = suggested(too_late, "show")
    eventually(lambda: "rerun the CI job" in quarter.run("carol", show).text, "the advice to rerun the job")
    expired = quarter.run("carol", show)
    quarter.push("alice", "1.2")
    requested = quarter.run("carol", suggested(expired, "show"))
    assert "Approvals (0 of 3)" in requested.text
    quarter.approve("1.2", suggested(requested, "approve"), "carol", "alice", "bob")
    assert quarter.pip_install() == "1.2"


def ship_a_hotfix_on_saturday(quarter: Quarter) -> None:
    quarter.advance_to(5, "Saturday")
    quarter.push("alice", "1.2.1")
    declared = quarter.run("alice", "break-glass widget@1.2.1 --reason 'Logins fail.'", "yes")
    location = f"pypi:widget {quarter.acme.index.url}/simple"
    assert f"To widget-pypi ({location}). An upload cannot be undone." in declared.text
    approved = quarter.run("bob", suggested(declared, "approve"), "yes")
    assert re.search("is due to be published on .* unless someone vetoes it", approved.text)
    quarter.wait_for_publisher("widget 1.2.1 is due to be published")
    assert quarter.pip_install() == "1.2"

    skip_time(quarter.team, timedelta(minutes=10))
    quarter.wait_for_delivery("1.2.1")
    assert quarter.pip_install() == "1.2.1"
    assert quarter.typed == [
        ("alice", "break-glass widget@1.2.1 --reason 'Logins fail.'"),
        ("bob", "approve widget@1.2.1"),
    ]
    assert "[release.provisional]" in quarter.verify("1.2.1", exit_code=6).text
    quarter.verify("1.2.1", "--allow-break-glass")


def ratify_the_hotfix(quarter: Quarter) -> None:
    quarter.advance_to(6, "Monday")
    report = suggested(quarter.run("alice", "list"), "report")
    reported = quarter.run("alice", report.replace("TEXT", "'A certificate had expired.'"), "yes")
    assert "The ratification of widget 1.2.1 is waiting for carol." in reported.text

    # Carol is the only remaining approver, and this is her only command.
    ratified = quarter.run("carol", "approve", "yes")
    assert "A certificate had expired." in ratified.text
    assert "widget 1.2.1 is approved, and its bundle is ready" in ratified.text

    quarter.advance_to(7, "Monday")  # Without the ratification, the release would have expired by now.
    assert "! " not in quarter.verify("1.2.1").text


def welcome_dave(quarter: Quarter) -> None:
    adding = quarter.start("alice", "team add dave engineering")
    adding.answer(ACCOUNTS["dave"])
    invited = adding.read_until(f"--account github.com={ACCOUNTS['dave']}\n")
    (invitation,) = re.findall(r"dave@acme@\S+", invited.out)

    # A prompt for a passphrase would read the terminal of whoever runs the tests, so Dave uses a file.
    passphrase = quarter.team.computer("dave") / "passphrase"
    passphrase.touch(0o600)
    passphrase.write_text("the passphrase that Dave will forget\n")
    join = f"{suggested(invited, 'join')} --passphrase-file {passphrase}"
    reply = quarter.run("dave", join, invitation, "yes").reply
    quarter.sign_policy("bob", adding.finish(reply, "yes"), reply)


def cover_the_vacation_of_bob(quarter: Quarter) -> None:
    quarter.advance_to(8, "Monday")
    approve = suggested(quarter.push("alice", "1.3"), "approve")
    quarter.run("carol", approve, "yes")
    quarter.sign_policy("carol", quarter.run("alice", "team roles dave engineering,security", "yes"))

    # The coordinator resumes the job's request under the new policy, so Alice does not push again.
    eventually(lambda: quarter.team.state("1.3", "dave") == "waiting", "the resumed request", pause=0.5)
    # Dave can fill either of his two roles, so the team does not have to wait for Bob.
    assert "alice can also approve" in quarter.run("dave", approve, "yes").text
    quarter.run("carol", suggested(quarter.run("carol", "list"), "approve"), "yes")
    quarter.approve("1.3", "approve", "alice")
    assert "security dave" in quarter.verify("1.3").text

    quarter.advance_to(9, "Friday")
    quarter.sign_policy("bob", quarter.run("alice", "team roles dave engineering", "yes"))


def say_goodbye_to_alice(quarter: Quarter) -> None:
    quarter.advance_to(10, "Friday")
    proposed = quarter.run("bob", "team remove alice", "dave", "yes")
    assert "to any 2 of bob, carol, and dave" in proposed.text
    quarter.sign_policy("carol", proposed)
    assert "you are no longer a member" in quarter.run("alice", "list").text
    assert quarter.push("alice", "1.4", exit_code=3).code == "job.token"


def replace_the_lost_key_of_dave(quarter: Quarter) -> None:
    quarter.advance_to(11, "Monday")
    approve = suggested(quarter.push("dave", "1.4"), "approve")
    quarter.run("bob", approve, "yes")
    (quarter.team.computer("dave") / "passphrase").write_text("the only passphrase that Dave remembers\n")
    locked_out = quarter.run("dave", approve, "yes", exit_code=3)

    resetting = quarter.start("carol", suggested(locked_out, "team reset"))
    invited = resetting.read_until("  quorumseal team reset dave\n")
    (invitation,) = re.findall(r"dave@acme@\S+", invited.out)
    reply = quarter.run("dave", suggested(invited, "join"), invitation).reply
    proposed = resetting.finish(reply, "yes")
    assert "dave will have to rerun the CI job" in proposed.text
    # A job is not resumed if the key of the person who pushed was replaced, because it may have been stolen.
    assert "rerun the CI job" in quarter.sign_policy("bob", proposed, reply).text
    quarter.approve("1.4", suggested(quarter.push("dave", "1.4"), "approve"), "dave", "bob", "carol")
    assert quarter.pip_install() == "1.4"

    # The root of trust has changed twice, but no root's retired keys are enough to forge a release.
    verified = quarter.verify("1.4")
    assert "acme has changed its administrators or their keys" in verified.text
    assert "! " not in verified.text


def revoke_a_release(quarter: Quarter) -> None:
    quarter.advance_to(12, "Tuesday")
    # Unlike PyPI, pypiserver lets a command delete a version.
    form = "-F :action=remove_pkg -F name=widget -F version=$QUORUMSEAL_VERSION"
    delete = f"curl -fsS -u publisher:{PASSWORD} {form} {quarter.acme.index.url}"
    settings = quarter.team.computer("publisher") / ".quorumseal/agent.toml"
    withdraw = f'withdraw = ["sh", "-c", "{delete}"]'
    settings.write_text(re.sub("(?m)^withdraw = .*", withdraw, settings.read_text()))
    quarter.approve("1.5", suggested(quarter.push("dave", "1.5"), "approve"), "dave", "bob", "carol")
    assert quarter.pip_install() == "1.5"
    quarter.verify("1.5")

    requested = quarter.run("carol", "revoke widget@1.5 --reason 'It garbles names.'", "yes")
    revoke = suggested(requested, "revoke").replace("TEXT", "'I reproduced it.'")
    assert "widget 1.5 is revoked" in quarter.run("bob", revoke, "yes").text
    quarter.wait_for_publisher("The revoked widget 1.5 is withdrawn from widget-pypi")
    assert quarter.pip_install() == "1.4"
    assert "[release.revoked]" in quarter.verify("1.5", exit_code=4).text
    assert "! " not in quarter.verify("1.4").text


def audit_the_quarter(quarter: Quarter) -> None:
    quarter.advance_to(13, "Friday")
    invited = quarter.run(OPERATOR, "coordinator invite olga --auditor")
    (invitation,) = re.findall(r"olga@acme@\S+", invited.out)
    joined = quarter.run("olga", suggested(invited, "join"), invitation, "yes")
    report = quarter.run("olga", suggested(joined, "audit check"), exit_code=3).text
    assert "no rule violations by the coordinator. ! To explain: 1 emergency, 1 revocation" in report
    assert re.search(r"release of widget@1\.2\.1: ratified on [\w ]+; incident report submitted", report)
    assert "bob and carol revoked widget@1.5" in report
    assert "Routine policy changes (not exceptions): 6" in report

    def query(name: str, *columns: str) -> list[tuple[str, ...]]:
        table = quarter.team.run("olga", f"audit query {name} --csv").out
        return [tuple(row[column] for column in columns) for row in csv.DictReader(table.splitlines())]

    states = dict.fromkeys(PUBLISHED, "approved") | {"1.1": "rejected", "1.5": "revoked"}
    assert query("releases", "release", "state", "git_commit") == [
        (f"widget@{version}", states[version], commit_of(version)) for version in sorted(states)
    ]
    assert query("self-approvals", "release", "action", "signer", "end_reason") == [
        ("widget@1.0", "release", "alice", "approved"),
        ("widget@1.1", "release", "alice", "rejected"),
        ("widget@1.2", "release", "alice", "expired"),
        ("widget@1.2", "release", "alice", "approved"),
        ("widget@1.2.1", "release", "alice", "approved"),
        ("widget@1.2.1", "break-glass", "alice", "approved"),
        ("widget@1.3", "release", "alice", "approved"),
        ("widget@1.4", "release", "dave", "approved"),
        ("widget@1.5", "release", "dave", "approved"),
        ("widget@1.5", "revoke", "carol", "approved"),
    ]
    assert query("deliveries", "release", "outcome") == [
        *((f"widget@{version}", "delivered") for version in PUBLISHED),
        ("widget@1.5", "withdrawn"),
    ]
