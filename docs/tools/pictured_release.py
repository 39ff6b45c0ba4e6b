# SPDX-License-Identifier: Apache-2.0
"""Take screenshots of an example release in a terminal, on the dashboard, and on a phone.

The release has a failed test and a new install script. ``docs/tools/take-pictures`` runs this module.
"""

import os
import re
import shutil
import subprocess
import sys
from contextlib import closing, suppress
from html import escape
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from playwright.sync_api import Browser, Page, sync_playwright

from tests.coordinator.dashboard.phone.harness import PhoneBrowser, emailed_link
from tests.coordinator.notifications.harness import MailReceiver, mail_receiver
from tests.harness.authenticators import PAGE
from tests.harness.cluster import is_listening
from tests.harness.process_org import OPERATOR, ProcessOrg, free_address, open_process_org
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.releases import junit, package

ROLES: Final = {"alice": "engineering", "rita": "engineering", "bob": "security", "dan": "release"}
_ACCEPT_WARNINGS: Final = "--accept-warnings install-script,tests-failed --yes --reason"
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
to.carol = "carol@acme.example"
"""
_TERMINAL: Final = """<style>
pre { display: inline-block; margin: 0; padding: 24px 28px; border-radius: 10px; background: #15171b;
      color: #eceef2; font: 14px/1.45 "JetBrains Mono", monospace; font-variant-ligatures: none }
.c31 { color: #ff9197 } .c32 { color: #62cf94 } .c33 { color: #f0bd5e } .c34, .c36 { color: #a5aaff }
.c2 { color: #9da3b1 }
</style><pre><span class="c2">$</span> %s</pre>"""


def save(page: Page, path: Path) -> None:
    """Save a screenshot of a whole page."""
    page.screenshot(path=path, full_page=True, animations="disabled")


def create_organization(
    team: ProcessOrg, dashboard: str, phone: PhoneBrowser, mail: MailReceiver, directory: Path
) -> None:
    """Create the organization acme, and add carol as a signer who has only a phone."""
    team.create_organization(ROLES).stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as settings:
        settings.write(_SETTINGS.format(dashboard=dashboard, page=PAGE, port=mail.port))
    team.serve()
    eventually(lambda: is_listening(int(dashboard.rpartition(":")[2])))
    phone.open(team.invite(f"add carol release --phone {PAGE}"))
    save(phone.page, directory / "phone-join.png")
    phone.tap("Create my passkey", "Now call")
    save(phone.page, directory / "phone-code.png")
    key = phone.page.locator(".code").inner_text()
    team.run("alice", f"team add carol release --key carol/{key} --yes")
    for name in ("bob", "dan"):
        team.sign_proposal(name)


def request_release(team: ProcessOrg, version: str, reason: str, *failed: str, **scripts: str) -> None:
    """Request a release as rita, with these failed tests and npm scripts."""
    for name in ROLES:
        (team.computer(name) / f"widget-{version}.tgz").write_bytes(package(version, **scripts))
    (team.computer("rita") / "tests.xml").write_bytes(junit(412 - len(failed), *failed))
    line = f"request widget@{version} widget-{version}.tgz --evidence tests.xml --reason '{reason}'"
    team.run("rita", f"{line} --ticket CHG-1042 --yes --no-approve")


def request_break_glass(team: ProcessOrg, version: str) -> None:
    """Open a regular request and its emergency as alice, and approve the emergency."""
    (team.computer("alice") / f"widget-{version}.tgz").write_bytes(package(version))
    reason = "--reason 'Logins fail for all EU customers. This restores the certificate.' --ticket INC-207"
    accept = "--yes --accept-warnings tests-missing"
    team.run("alice", f"break-glass widget@{version} widget-{version}.tgz {reason} {accept}")


def read_screen(team: ProcessOrg, who: str, line: str) -> str:
    """Return what a command writes to a terminal of 80 columns, as HTML."""
    ours, theirs = os.openpty()
    team.environment = {"TERM": "xterm", "COLUMNS": "80", "NO_COLOR": ""}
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


def take_pictures(team: ProcessOrg, browser: Browser, mail: MailReceiver, directory: Path) -> None:
    """Play three releases, and save a screenshot of each screen that the documentation shows."""
    dashboard = free_address()
    phone = PhoneBrowser(browser, f"http://{dashboard}")
    page = browser.new_page(viewport={"width": 1100, "height": 600})
    page.set_default_timeout(90_000)
    phone.context.set_default_timeout(90_000)
    create_organization(team, dashboard, phone, mail, directory)
    request_release(team, "2.3.1", "The first release.")
    for name in ("alice", "bob", "dan"):
        team.run(name, "approve widget@2.3.1 --yes")
    reason = "Faster start-up. All green, please be quick."
    failed = "tls: rejects an expired certificate"
    request_release(team, "2.4.0", reason, failed, postinstall="node scripts/setup.js")

    page.set_content(_TERMINAL % read_screen(team, "alice", "review widget@2.4.0"))
    page.locator("pre").screenshot(path=directory / "terminal.png", omit_background=True)
    team.run("alice", f"approve widget@2.4.0 {_ACCEPT_WARNINGS} 'It fetches our native helper.'")
    team.run("bob", f"approve widget@2.4.0 {_ACCEPT_WARNINGS} 'The TLS test is flaky.'")
    page.goto(f"http://{dashboard}/releases/widget/2.4.0")
    save(page, directory / "page.png")
    phone.open(emailed_link(mail, "carol", "widget 2.4.0"))
    save(phone.page, directory / "phone.png")

    request_break_glass(team, "2.3.2")
    phone.open(emailed_link(mail, "carol", "Break-glass: "))
    save(phone.page, directory / "phone-break-glass.png")
    page.goto(f"http://{dashboard}/releases")
    save(page, directory / "dashboard-releases.png")
    team.run("dan", f"approve widget@2.4.0 {_ACCEPT_WARNINGS} 'I read the script with alice.'")
    page.goto(f"http://{dashboard}/audit")
    save(page, directory / "dashboard-audit.png")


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
