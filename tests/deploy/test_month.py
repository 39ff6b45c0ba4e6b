# SPDX-License-Identifier: Apache-2.0
"""Follows the README's team of seven through a month that they handle correctly, and one that they do not.

People who are warned about everything stop reading. January must therefore look normal in the audit, despite
a veto, an emergency, a theft, and a revocation. The work that is left unfinished in February must stand out.

The team has a publisher, three holders of a threshold key, and a mail server. People type their commands at a
terminal, and paste the command that a screen or an email suggests whenever there is one. Each event names
the people who get an email, and none of them may get a second one.

To read every screen, and the numbers of emails and lines, run pytest with ``-s``.
"""

import re
import sys
from typing import Final

import pytest

from tests.coordinator.notifications.harness import mail_receiver
from tests.deploy.month import YEAR, Month, text_of
from tests.harness.process_org import NEW_KEY, OPERATOR, CommandResult, ProcessOrg
from tests.harness.team_of_seven import README_POLICY, SEVEN
from tests.harness.terminal import suggested
from tests.harness.threshold_org import HOLDERS
from tests.signer_agent.inspection.sample_sboms import cyclonedx
from tests.signer_agent.publisher.harness import run_program, running_pypiserver

HOTFIX: Final = "2.1.2"
SCREEN_LINES: Final = 24
TARGET_COMMANDS: Final = """
[publish.widget-pypi]
command = ["quorumseal-target", "pypi", "widget"]
withdraw = ["quorumseal-target", "pypi", "--withdraw", "widget"]
"""


@pytest.mark.deep("guides")
@pytest.mark.timeout(1800)
def test_a_normal_month_looks_normal_and_unfinished_work_stands_out(team: ProcessOrg) -> None:
    with running_pypiserver(team.computer("index")) as index, mail_receiver() as mail_server:
        month = Month(team, index, mail_server)
        create_the_organization(month)
        create_the_threshold_key(month)
        release_the_first_version(month)
        release_a_routine_version(month)
        release_with_the_first_sbom(month)
        veto_a_wheel_with_a_secret(month)
        release_the_fixed_wheel(month)
        let_a_request_expire(month)
        ship_a_hotfix(month)
        say_goodbye_to_carol(month)
        welcome_heidi(month)
        ratify_the_hotfix(month)
        fetch_the_permanent_bundle(month)
        request_during_an_outage(month)
        block_the_stolen_laptop_of_bob(month)
        give_bob_a_new_key(month)
        revoke_and_delete_a_release(month)
        look_at_the_list_after_a_quiet_week(month)
        audit_january(month)
        print_the_counts(month)

        leave_an_emergency_unratified(month)
        leave_a_revoked_release_on_the_index(month)
        audit_february(month)
        assert not month.unread_mails()


def create_the_organization(month: Month) -> None:
    team = month.team
    (team.computer(OPERATOR) / "policy.toml").write_text(README_POLICY)
    options = [
        f"--policy policy.toml --publisher 'pypi:widget {month.index.url}/simple'",
        f"--address {team.address} --listen {team.address} --dashboard {month.dashboard}",
        f"--smtp localhost:{month.mail_server.port}",
    ]
    options += [f"--holder {name}" for name in HOLDERS]
    options += [f"--email {name}={name}@acme.example" for name in (*SEVEN, "publisher")]
    created = team.run(OPERATOR, f"coordinator init acme {' '.join(options)} --json")
    team.serve()
    team.join_initial_signers(created.json["invitations"])

    month.index.log_in(team.computer("publisher"))
    with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(TARGET_COMMANDS)
    month.start_machines()
    team.copy_trust("customer-keys", by="frank")


def create_the_threshold_key(month: Month) -> None:
    line = "release-key create --product widget"
    for name in HOLDERS:
        (month.team.computer(name) / "passphrase").write_text(f"the passphrase of {name}\n")
        line += f" --share {month.machines.share(name)}"
    signed = sign_policy(month, month.run("frank", line, "yes"), "bob dan alice")
    month.expect_mail({"new policy": month.everyone()})
    accept_on_the_holders(month, signed)
    month.machines.public_keys()


def release_the_first_version(month: Month) -> None:
    month.advance_to("01-05 10:00")
    request(month, "frank", "1.1.0")
    approve(month, "alice bob dan grace")
    wait_for_delivery(month, "1.1.0")


def release_a_routine_version(month: Month) -> None:
    request(month, "frank", "2.0.0")
    for screen in approve(month, "carol bob erin grace"):
        check_is_calm(screen)
    wait_for_delivery(month, "2.0.0")


def release_with_the_first_sbom(month: Month) -> None:
    month.advance_to("01-12 10:00")
    (month.team.computer("frank") / "sbom.json").write_bytes(cyclonedx("parser@1.0"))
    request(month, "frank", "2.0.1", "--sbom sbom.json")
    for screen in approve(month, "alice bob dan grace"):
        check_is_calm(screen)
    wait_for_delivery(month, "2.0.1")

    home = month.team.computer("user")
    installed = run_program(home, "pip", "install", "-t", ".", "-i", f"{month.index.url}/simple", "widget")
    assert "Successfully installed widget-2.0.1" in installed.text
    check_is_calm(verify(month, "2.0.1"))


def veto_a_wheel_with_a_secret(month: Month) -> None:
    request(month, "grace", "2.1.0", with_secret=True)
    (overlooked,) = approve(month, "alice")
    month.screens["approve"] = overlooked
    assert "widget/.env" in overlooked.text

    month.run("dan", "reject widget@2.1.0 --reason 'The wheel contains a .env file.'", "yes")
    month.expect_mail({"rejected by dan": month.everyone()})
    assert "rejected by dan" in month.run("grace", "list").text
    assert not month.files_on_index("2.1.0")


def release_the_fixed_wheel(month: Month) -> None:
    # The veto also covers the unchanged sdist, so each approver must give a reason.
    request(month, "grace", "2.1.0")
    reviewed = month.run("dan", month.mailed_command("dan", "review"))
    for person in "dan", "alice", "carol", "frank":
        month.run(person, suggested(reviewed, "approve"), "yes", "The wheel no longer has the .env file.")
    wait_for_delivery(month, "2.1.0", requester="grace")


def let_a_request_expire(month: Month) -> None:
    request(month, "frank", "2.1.1")
    approve(month, "bob")
    month.advance_to("01-14 09:00")  # The others ignore their reminders.
    month.expect_mail({"widget 2.1.1": month.everyone(but="bob")})

    month.advance_to("01-16 16:00")
    month.expect_mail({"widget 2.1.1 expired": "bob frank"})
    too_late = month.run("erin", month.mailed_command("erin", "approve"), exit_code=3)
    assert "[ceremony.expired]" in too_late.text


def ship_a_hotfix(month: Month) -> None:
    month.screens["break-glass"] = break_glass(month, HOTFIX, "carol", "erin", published_at="01-16 16:30")
    assert "[release.provisional]" in verify(month, HOTFIX, exit_code=6).text


def say_goodbye_to_carol(month: Month) -> None:
    month.advance_to("01-18 09:00")
    month.expect_mail({"Reminder": month.everyone()})
    proposed = month.run("frank", "team remove carol", "yes")
    assert HOTFIX in proposed.text, "Frank must learn that the hotfix depends on Carol's approval."
    sign_policy(month, proposed, "grace dan bob")
    month.people.remove("carol")
    month.expect_mail({f"Do not use widget {HOTFIX}": month.everyone()})
    assert "you are no longer a member" in month.run("carol", "list").text


def welcome_heidi(month: Month) -> None:
    proposed, reply = enroll(month, "heidi", "team add heidi engineering --email heidi@acme.example")
    sign_policy(month, proposed, "alice erin grace", reply)
    month.people.add("heidi")
    month.expect_mail({"new policy": month.everyone()})


def ratify_the_hotfix(month: Month) -> None:
    report = suggested(month.run("alice", "list"), "report")
    reported = month.run("alice", report.replace("TEXT", "'A date overflow broke logins.'"), "yes")
    month.run("alice", suggested(reported, "request"), "yes")
    month.expect_mail({"Please ratify": month.everyone(but="alice")})
    approve(month, "heidi bob erin frank")
    month.expect_mail({"Ratified": month.everyone()})


def fetch_the_permanent_bundle(month: Month) -> None:
    fetched = month.run("alice", f"fetch widget@{HOTFIX}")
    month.screens["fetch"] = fetched
    # The holders sign only after their operators have accepted the key of Heidi, who approved.
    accept_on_the_holders(month, fetched)
    month.machines.signatures(HOTFIX)
    check_is_calm(verify(month, HOTFIX))


def request_during_an_outage(month: Month) -> None:
    month.advance_to("01-20 10:00")
    files = month.build("frank", "2.2.0")
    command = f"request widget@2.2.0 {files} --reason 'Modern packaging.'"
    requesting = month.start("frank", command)
    assert requesting.wait_for_prompt()
    month.team.stop()
    interrupted = requesting.finish("yes", exit_code=7)

    month.team.serve()
    assert "run the same command again" in interrupted.text
    month.run("frank", command)
    month.expect_mail({"Please review widget 2.2.0": month.everyone(but="frank")})
    for screen in approve(month, "bob heidi dan grace"):
        check_is_calm(screen)
    wait_for_delivery(month, "2.2.0")


def block_the_stolen_laptop_of_bob(month: Month) -> None:
    month.advance_to("01-22 09:00")
    month.run("frank", "key block bob", "yes")
    month.expect_mail({"key block bob": month.everyone(but="frank")})
    month.run("erin", suggested(month.run("erin", "list"), "key block"), "yes")
    month.expect_mail({"was blocked": month.everyone()})
    assert "blocked" in month.run("bob", "hold widget@2.2.0 --reason 'I am the thief.'", exit_code=3).text


def give_bob_a_new_key(month: Month) -> None:
    proposed, reply = enroll(month, "bob-new", f"team reset bob --since '{YEAR}-01-21 18:00'")
    accept_on_the_holders(month, sign_policy(month, proposed, "erin alice dan", reply))
    month.expect_mail({"new policy": month.everyone()})
    verify(month, "2.2.0")  # Bob approved this release before the theft.


def revoke_and_delete_a_release(month: Month) -> None:
    month.advance_to("01-25 11:00")
    verify(month, "2.1.0")
    revoke(month, "2.1.0")
    # As on PyPI, an owner has to delete the files, and the publisher then notices that they are gone.
    for name in month.files_on_index("2.1.0"):
        (month.index.packages / name).unlink()
    month.advance_to("01-25 11:30")
    month.wait_for_publisher("The revoked widget 2.1.0 is withdrawn")

    month.run("frank", "fetch --status --to ../customer")
    refused = month.run("customer", verify_command("2.1.0"), exit_code=4)
    assert "[release.revoked]" in refused.text


def look_at_the_list_after_a_quiet_week(month: Month) -> None:
    month.advance_to("02-01 10:00")
    listed = month.run("frank", "list")
    month.screens["list"] = listed
    assert "· Not confirmed yet: bob, dan, erin, grace, and heidi" in listed.text
    assert "revoked; reported withdrawn" in listed.text
    notices, _, _releases = listed.out.partition("\n\n")
    assert "! " not in notices


def audit_january(month: Month) -> None:
    invited = month.run(OPERATOR, "coordinator invite olga --auditor")
    (invitation,) = re.findall(r"olga@acme@\S+", invited.out)
    month.run("olga", suggested(invited, "join"), invitation, "yes")

    screen, page = audit(month, f"{YEAR}-01")
    month.screens["audit check"] = screen
    assert "All 6 releases had the required approvals" in first_screen(screen)
    assert "✗" not in screen.text
    assert not is_anything_red(page)


def print_the_counts(month: Month) -> None:
    mails = month.mail_server.mails
    about_hotfix = [mail for mail in mails if HOTFIX in text_of(mail)]
    sys.stdout.write(f"\nEmails in January: {len(mails)}, of which {len(about_hotfix)} mention the hotfix\n")
    for command, screen in month.screens.items():
        sys.stdout.write(f"Lines of {command}: {len(screen.out.splitlines())}\n")


def leave_an_emergency_unratified(month: Month) -> None:
    break_glass(month, "2.2.1", "heidi", "dan", published_at="02-01 10:30")


def leave_a_revoked_release_on_the_index(month: Month) -> None:
    revoke(month, "2.0.0")
    assert month.files_on_index("2.0.0")


def audit_february(month: Month) -> None:
    month.advance_to("03-01 10:00")
    month.expect_mail({"The ratification of widget 2.2.1 expired": "alice dan heidi"})
    month.run("frank", "list")
    screen, page = audit(month, f"{YEAR}-02")
    assert "✗ Unratified emergency: widget@2.2.1" in first_screen(screen)
    assert "✗ Revoked release that may still be served: widget@2.0.0" in first_screen(screen)
    assert "had the required approvals" not in first_screen(screen)
    assert is_anything_red(page)


# The remaining functions are steps that several events share.


def request(month: Month, person: str, version: str, options: str = "", *, with_secret: bool = False) -> None:
    files = month.build(person, version, with_secret=with_secret)
    month.run(person, f"request widget@{version} {files} --reason 'As planned.' {options}", "yes")
    month.expect_mail({f"Please review widget {version}": month.everyone(but=person)})


def approve(month: Month, people: str) -> list[CommandResult]:
    """Have people paste the command from their email, and return their screens."""
    screens = []
    for person in people.split():
        screen = month.run(person, month.mailed_command(person, "approve"), "yes")
        screens.append(screen)
    return screens


def wait_for_delivery(month: Month, version: str, requester: str = "frank") -> None:
    month.wait_for_publisher(f"Delivered widget {version}")
    assert len(month.files_on_index(version)) == 2
    month.expect_mail({"Approved": requester, "Reported as delivered": requester})


def break_glass(
    month: Month, version: str, engineer: str, security: str, *, published_at: str
) -> CommandResult:
    """Have Alice release a version in an emergency, and return her screen."""
    files = month.build("alice", version)
    declared = month.run("alice", f"break-glass widget@{version} {files} --reason 'Logins fail.'", "yes")
    month.expect_mail({"Break-glass": month.everyone()})
    approve(month, engineer)
    # The emergency no longer needs Bob, so he is asked for his regular approval.
    month.expect_mail({f"Please review widget {version}": "bob"})
    approve(month, security)
    month.expect_mail({"can be vetoed": month.everyone()})
    assert not month.files_on_index(version)

    # The version is published although nobody runs a command after the veto window.
    month.advance_to(published_at)
    month.wait_for_publisher(f"Delivered widget {version}")
    assert len(month.files_on_index(version)) == 2
    month.expect_mail({"unless it is ratified": month.everyone(), "Reported as delivered": "alice"})
    return declared


def revoke(month: Month, version: str) -> None:
    requested = month.run("dan", f"revoke widget@{version} --reason 'It accepts expired tokens.'", "yes")
    month.expect_mail({"review the revocation": "alice bob heidi"})
    month.run("alice", suggested(requested, "revoke").replace("TEXT", "'I reproduced it.'"), "yes")
    # The second event is the publisher's report that the index still has the files.
    month.expect_mail({"Do not use": month.everyone(), "not withdrawn": f"{month.everyone()} publisher"})


def enroll(month: Month, computer: str, line: str) -> tuple[CommandResult, str]:
    """Have Frank invite someone, and propose their key. Return his screen, and the reply with the key."""
    inviting = month.start("frank", line)
    invited = inviting.read_until(r"\w+@acme@\S+\n")
    (invitation,) = re.findall(r"\w+@acme@\S+", invited.out)
    reply = month.run(computer, f"join {NEW_KEY}", invitation, "yes").reply
    proposed = inviting.finish(reply, "yes")
    return proposed, reply


def sign_policy(month: Month, proposed: CommandResult, people: str, *reply: str) -> CommandResult:
    """Have administrators paste the command from the proposer's screen, and return the last one's screen."""
    # Heidi never becomes an administrator.
    month.expect_mail({"propose": month.everyone(but="frank heidi")})
    line = suggested(proposed, "policy sign")
    *others, last = people.split()
    for person in others:
        month.run(person, line, *reply, "yes")
    signed = month.run(last, line, *reply, "yes")
    assert "The new policy is now active" in signed.text
    return signed


def accept_on_the_holders(month: Month, screen: CommandResult) -> None:
    for name in HOLDERS:
        month.run(name, suggested(screen, "release-key accept"), "yes")


def verify_command(version: str) -> str:
    wheel = f"widget-{version}-py3-none-any.whl"
    return f"verify {wheel} --trust ../customer-keys/trust.json --product widget --version {version}"


def verify(month: Month, version: str, exit_code: int = 0) -> CommandResult:
    """Have the customer verify the index's wheel, with the current bundle and status file."""
    month.run("alice", f"fetch widget@{version} --to {month.team.computer('customer')}")
    month.team.copy_to("customer", month.index.packages / f"widget-{version}-py3-none-any.whl")
    return month.run("customer", verify_command(version), exit_code=exit_code)


def audit(month: Month, period: str) -> tuple[CommandResult, str]:
    """Return the auditor's screen and HTML report. Even an exception that needs no action exits with 3."""
    line = f"audit check --since {period} --until {period} --html {period}.html"
    screen = month.run("olga", line, exit_code=3)
    return screen, (month.team.computer("olga") / f"{period}.html").read_text()


def first_screen(screen: CommandResult) -> str:
    """Return the text that fits on a small terminal, as one line."""
    lines = screen.out.splitlines()[:SCREEN_LINES]
    return " ".join(line.strip() for line in lines)


def is_anything_red(page: str) -> bool:
    return re.search(r'class="[^"]*\bcritical\b', page) is not None


def check_is_calm(screen: CommandResult) -> None:
    assert not re.search(r"(?m)^ *[!✗] ", screen.out), f"Normal work caused a warning:\n{screen.out}"
