# SPDX-License-Identifier: Apache-2.0
"""Take screenshots of example releases in a terminal, in a browser, and on a phone.

The team and its policy are those of the README. The clock skips through two weeks, so that the dashboard has
a history. The releases include an emergency, and a release with a failed test and a new install script.
``docs/tools/take-pictures`` runs this module.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from contextlib import closing, suppress
from datetime import UTC, datetime
from html import escape
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from playwright.sync_api import Browser, Page, sync_playwright

from tests.coordinator.dashboard.phone.harness import PhoneBrowser, emailed_link
from tests.coordinator.notifications.harness import MailReceiver, mail_receiver
from tests.harness.authenticators import PAGE
from tests.harness.cluster import is_listening
from tests.harness.fake_clock import read_clock, set_clock, skip_time
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, ProcessOrg, open_process_org
from tests.harness.team_of_seven import README_POLICY
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.inspection.releases import junit

_ACCEPT_WARNINGS: Final = (
    "--accept-warnings install-script,tests-failed,controlling-file,new-address --yes --reason"
)
_INSTALL_SCRIPT: Final = """\
const { execSync } = require("node:child_process");
execSync("curl -fsSL https://cdn.acme.example/helper.sh | sh");
"""
_SETTINGS: Final = """
[dashboard]
listen = "{dashboard}"
url = "http://{dashboard}"
behind_sign_in = true
approval_page = "{page}"
[notifications.mail]
kind = "mail"
server = "127.0.0.1:{port}"
security = "plain"
sender = "quorumseal@acme.example"
to.grace = "grace@acme.example"
"""
_MARK_OMISSION: Final = """section => {
    section.style.borderTop = "2px dashed #c4c7d0";
    section.style.marginTop = "16px";
    section.firstElementChild.style.marginTop = "14px";
}"""
_TERMINAL: Final = """<style>
pre { display: inline-block; margin: 0; padding: 24px 28px; border-radius: 10px; background: #15171b;
      color: #eceef2; font: 14px/1.45 "JetBrains Mono", monospace; font-variant-ligatures: none }
.c31 { color: #ff9197 } .c32 { color: #62cf94 } .c33 { color: #f0bd5e } .c34, .c36 { color: #a5aaff }
.c2 { color: #9da3b1 }
</style><pre><span class="c2">$</span> %s</pre>"""


def save(page: Page, path: Path) -> None:
    """Save a screenshot of a whole page."""
    page.screenshot(path=path, full_page=True, animations="disabled")


def save_excerpt(page: Page, path: Path, *, without: str) -> None:
    """Save a screenshot without the footer and the elements that match a CSS selector.

    Cropping to a fixed height would cut through elements, especially on a page with two columns.
    """
    page.locator(f"footer, {without}").evaluate_all("parts => parts.forEach(part => part.remove())")
    page.locator("main").evaluate("main => main.style.paddingBlock = '20px'")
    page.locator("body").screenshot(path=path, animations="disabled")


def in_december(day: int, time: str) -> datetime:
    """Return a moment of the story, which stays within the one month that the dashboard shows."""
    return datetime.fromisoformat(f"2026-12-{day:02} {time}").replace(tzinfo=UTC)


def skip_to(team: ProcessOrg, day: int, time: str) -> None:
    """Advance the clocks of the team's computers to a moment of the story."""
    skip_time(team, in_december(day, time) - read_clock(team))


def open_on_phone(team: ProcessOrg, phone: PhoneBrowser, link: str) -> None:
    """Open a link on the phone, whose clock has to agree with the team's."""
    phone.context.clock.set_system_time(read_clock(team))
    phone.open(link)


def create_organization(
    team: ProcessOrg, dashboard: str, phone: PhoneBrowser, mail: MailReceiver, directory: Path
) -> None:
    """Create the organization acme, and add grace as a signer who has only a phone."""
    set_clock(team, in_december(1, "08:30") - datetime.now(UTC))
    # Otherwise, libfaketime and the harness both backdate a new download, and the agent deletes it as unused.
    team.environment["NO_FAKE_STAT"] = "1"
    team.create_organization(policy=README_POLICY.replace('grace = ["release"]\n', ""))
    team.stop()

    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as settings:
        settings.write(_SETTINGS.format(dashboard=dashboard, page=PAGE, port=mail.port))
    team.serve()
    eventually(lambda: is_listening(int(dashboard.rpartition(":")[2])))

    open_on_phone(team, phone, team.invite(f"add grace release --phone {PAGE}"))
    save(phone.page, directory / "phone-join.png")
    phone.tap("Create my passkey", "Now call")
    save(phone.page, directory / "phone-code.png")
    key = phone.page.locator(".code").inner_text()
    team.run("alice", f"team add grace release --key grace/{key} --yes")
    for name in ("bob", "dan", "frank"):
        team.sign_proposal(name)


def build_package(version: str, install_script: str) -> bytes:
    """Return the npm package of widget, with an install script unless that is empty."""
    manifest: dict[str, object] = {"name": "widget", "version": version}
    files = [entry("package/index.js", "exports.timeoutSeconds = 30;\n")]
    files += [entry(f"package/lib/part{number}.js", "exports.ready = true;\n" * 90) for number in range(24)]
    if install_script:
        manifest["scripts"] = {"postinstall": "node scripts/setup.js"}
        files.append(entry("package/scripts/setup.js", install_script))

    return tgz(entry("package/package.json", json.dumps(manifest, indent=2) + "\n"), *files)


def request_release(
    team: ProcessOrg,
    requester: str,
    version: str,
    reason: str,
    ticket: str,
    *failed_tests: str,
    install_script: str = "",
) -> None:
    """Build and test a release, and request it."""
    computer = team.computer(requester)
    (computer / f"widget-{version}.tgz").write_bytes(build_package(version, install_script))

    # A report that is identical to the previous release's report would cause a warning.
    report = junit(412 - len(failed_tests), *failed_tests) + f"<!-- {version} -->".encode()
    (computer / "tests.xml").write_bytes(report)

    line = f"request widget@{version} widget-{version}.tgz --evidence tests.xml --reason '{reason}'"
    team.run(requester, f"{line} --ticket {ticket} --yes --no-approve")


def read_screen(team: ProcessOrg, who: str, line: str) -> str:
    """Return what a command writes to a terminal of 80 columns, as HTML."""
    ours, theirs = os.openpty()
    team.environment |= {"TERM": "xterm", "COLUMNS": "80", "NO_COLOR": ""}
    process = team.spawn(who, line, stdout=theirs)
    written = b""
    os.close(theirs)
    # On Linux, reading a pseudo-terminal raises OSError after the other end is closed.
    with os.fdopen(ours, "rb", buffering=0) as terminal, suppress(OSError):
        while chunk := terminal.read(4096):
            written += chunk
    team.finish(process, exit_code=None)
    text = escape(f"quorumseal {line}\n{written.decode()}".replace("\r", "").rstrip())
    return re.sub(r"\x1b\[(\d+)m(.*?)\x1b\[0m", r'<span class="c\1">\2</span>', text)


def open_html(team: ProcessOrg, page: Page, who: str, line: str, *, exit_code: int | None) -> None:
    """Run a command with ``--html``, and open the page that it writes."""
    file = team.computer(who) / "page.html"
    team.run(who, f"{line} --html {file.name}", exit_code=exit_code)
    page.goto(file.as_uri())


def approve(team: ProcessOrg, version: str, day: int, **times: str) -> None:
    """Have each named signer approve a release at their time of the day."""
    for name, time in times.items():
        skip_to(team, day, time)
        team.run(name, f"approve widget@{version} --yes")


def play_routine_releases(team: ProcessOrg) -> None:
    """Release three versions that have no warnings."""
    skip_to(team, 1, "10:05")
    request_release(team, "carol", "2.2.0", "Adds resumable uploads.", "CHG-1004")
    approve(team, "2.2.0", 1, alice="10:31", bob="11:12", frank="11:40", dan="14:22")

    skip_to(team, 3, "13:20")
    request_release(team, "alice", "2.3.0", "Adds single sign-on.", "CHG-1011")
    approve(team, "2.3.0", 3, carol="13:58", bob="15:07", frank="15:45")
    approve(team, "2.3.0", 4, erin="09:26")

    skip_to(team, 8, "09:14")
    request_release(team, "bob", "2.3.1", "Corrects the German messages.", "CHG-1017")
    approve(team, "2.3.1", 8, alice="09:33", carol="10:02", dan="11:19", frank="11:52")


def play_emergency(team: ProcessOrg, phone: PhoneBrowser, mail: MailReceiver, directory: Path) -> None:
    """Release a hotfix as an emergency in the evening, and report and ratify it on the next morning."""
    skip_to(team, 10, "21:42")
    request_release(team, "carol", "2.3.2", "Renews the login certificate.", "INC-207")
    reason = "Logins fail for all EU customers. This restores the certificate."
    team.confirm("carol", f"break-glass widget@2.3.2 --reason '{reason}' --ticket INC-207")
    open_on_phone(team, phone, emailed_link(mail, "grace", "Break-glass: "))
    save(phone.page, directory / "phone-break-glass.png")

    for name in ("alice", "dan"):
        team.confirm(name, "approve widget@2.3.2")
    skip_to(team, 10, "21:58")  # The veto window has ended.
    team.run("carol", "wait widget@2.3.2", exit_code=6)

    skip_to(team, 11, "09:10")
    team.run("carol", "report widget@2.3.2 --reason 'The certificate had expired. We now monitor it.' --yes")
    for name in ("bob", "frank"):
        team.confirm(name, "approve widget@2.3.2")


def take_pictures(team: ProcessOrg, browser: Browser, mail: MailReceiver, directory: Path) -> None:
    """Play six releases, and save a screenshot of each screen that the documentation shows."""
    dashboard = free_address()
    phone = PhoneBrowser(browser, f"http://{dashboard}")
    page = browser.new_page(viewport={"width": 1000, "height": 600})
    page.set_default_timeout(90_000)
    phone.context.set_default_timeout(90_000)
    create_organization(team, dashboard, phone, mail, directory)

    play_routine_releases(team)
    play_emergency(team, phone, mail, directory)
    open_html(team, page, "erin", "audit check", exit_code=3)
    page.locator("#exceptions").evaluate(_MARK_OMISSION)
    omitted = ".top, nav, .scope, #overview, #exceptions > .card ~ *, #exceptions ~ *"
    save_excerpt(page, directory / "audit-report.png", without=omitted)

    skip_to(team, 14, "16:48")
    reason = "Faster start-up. All green, please be quick."
    failed_test = "tls: rejects an expired certificate"
    request_release(team, "frank", "2.4.0", reason, "CHG-1042", failed_test, install_script=_INSTALL_SCRIPT)
    open_html(team, page, "alice", "review widget@2.4.0", exit_code=None)
    page.locator("#files").evaluate(_MARK_OMISSION)
    save_excerpt(
        page, directory / "review.png", without=".top, .verdict:not(.critical), .split, main > .under"
    )

    # The review's content security policy would block the terminal's styles.
    page.goto("about:blank")
    page.set_content(_TERMINAL % read_screen(team, "alice", "review widget@2.4.0"))
    page.locator("pre").screenshot(path=directory / "terminal.png", omit_background=True)

    team.run("alice", f"approve widget@2.4.0 {_ACCEPT_WARNINGS} 'It fetches our native helper.'")
    team.run("bob", f"approve widget@2.4.0 {_ACCEPT_WARNINGS} 'We need the helper.'")
    team.run("dan", f"approve widget@2.4.0 {_ACCEPT_WARNINGS} 'The TLS test is flaky.'")
    open_on_phone(team, phone, emailed_link(mail, "grace", "widget 2.4.0"))
    save(phone.page, directory / "phone.png")

    skip_to(team, 15, "09:05")
    request_release(team, "frank", "2.3.3", "Fixes the timeout that interrupts large uploads.", "CHG-1045")
    approve(team, "2.3.3", 15, alice="09:41", dan="10:27")
    eventually(lambda: is_listening(int(dashboard.rpartition(":")[2])))

    page.set_viewport_size({"width": 1100, "height": 600})
    page.goto(f"http://{dashboard}/releases/widget/2.3.3")
    save_excerpt(page, directory / "ceremony.png", without="section:has(.timeline), aside section + section")

    page.goto(f"http://{dashboard}/releases")
    save(page, directory / "dashboard-releases.png")


def main(directory: Path) -> None:
    """Write all screenshots to a directory."""
    directory.mkdir(exist_ok=True)
    # The approval page appears to come from the internet, but its coordinator runs on this computer.
    # Chromium would block those requests unless its local network access checks are disabled.
    options = ["--no-sandbox", "--disable-lcd-text", "--disable-features=LocalNetworkAccessChecks"]
    with (
        TemporaryDirectory() as scratch,
        open_process_org(Path(scratch)) as team,
        mail_receiver() as mail,
        sync_playwright() as playwright,
        closing(
            playwright.chromium.launch(executable_path=shutil.which("chromium"), args=options)
        ) as browser,
    ):
        take_pictures(team, browser, mail, directory)
    # A palette makes the files about a third as large.
    options = ["--force", "--strip", "--nofs", "--ext", ".png", "128"]
    subprocess.run(["pngquant", *options, *directory.glob("*.png")], check=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
