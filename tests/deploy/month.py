# SPDX-License-Identifier: Apache-2.0
"""The terminals, calendar, builds, and mailboxes of the team in ``test_month.py``."""

import re
from collections import Counter
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from email.message import EmailMessage
from functools import partial
from typing import Final

from tests.coordinator.notifications.harness import MailReceiver
from tests.harness.fake_clock import read_clock, set_clock
from tests.harness.ports import free_address
from tests.harness.process_org import CommandResult, ProcessOrg
from tests.harness.team_of_seven import SEVEN
from tests.harness.terminal import Terminal, suggested
from tests.harness.threshold_org import HOLDERS, ThresholdOrg
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.archives import entry, tgz
from tests.signer_agent.publisher.harness import PythonIndex, build_wheel, metadata

MACHINES: Final = ("publisher", *HOLDERS)
YEAR: Final = datetime.now(UTC).year + 1


class Month:
    """The things that acme's people do again and again."""

    def __init__(self, team: ProcessOrg, index: PythonIndex, mail_server: MailReceiver) -> None:
        self.team = team
        self.index = index
        self.mail_server = mail_server
        self.dashboard = free_address()
        self.machines = ThresholdOrg(team)
        self.people = set(SEVEN)
        self.screens: dict[str, CommandResult] = {}
        """The screens whose length the test reports."""
        self._mails_read = 0
        self._set_clock("01-04 09:00")

    def advance_to(self, time: str) -> None:
        """Let time pass until ``MM-DD HH:MM``."""
        # The coordinator refuses a clock that jumps, and running agents would take a while to reconnect.
        for agent in self.machines.agents.values():
            agent.terminate()
        self.team.stop()
        for agent in self.machines.agents.values():
            self.team.finish(agent, exit_code=None)

        self._set_clock(time)
        self.team.serve()
        self.start_machines()

    def _set_clock(self, time: str) -> None:
        set_clock(self.team, datetime.fromisoformat(f"{YEAR}-{time}Z") - datetime.now(UTC))

    def start_machines(self) -> None:
        for name in MACHINES:
            self.machines.start(name)

    def start(self, person: str, line: str) -> Terminal:
        return Terminal(self.team, person, line)

    def run(self, person: str, line: str, *answers: str, exit_code: int = 0) -> CommandResult:
        """Run a command, which must ask for exactly these answers."""
        return self.start(person, line).finish(*answers, exit_code=exit_code)

    def build(self, person: str, version: str, *, with_secret: bool = False) -> str:
        """Build a wheel and an sdist on a person's computer, and return their names."""
        home = self.team.computer(person)
        sources = {
            "PKG-INFO": metadata("widget", version),
            "setup.py": "from setuptools import setup\n\nsetup(name='widget')\n",
            "widget.py": f"VERSION = {version!r}\n",
            "tox.ini": "[tox]\nenvlist = py3{9,8,7,6}\n",
            "requirements/dev.txt": "tox==3.0\n",
        }
        wheel_files = {"widget/py.typed": ""}
        if version >= "2.1":
            # Real projects change their development settings, which must not hide what matters.
            sources["PKG-INFO"] += "Requires-Python: >=3.7\n"
            sources["tox.ini"] = "[tox]\nenvlist = py3{11,10,9,8,7}\n"
            sources["requirements/dev.txt"] = "".join(f"# via tox\ntool{n}==1.0\n" for n in range(40))
            wheel_files[f"widget-{version}.dist-info/METADATA"] = sources["PKG-INFO"]
        if with_secret:
            wheel_files["widget/.env"] = "SECRET_KEY=hunter2\n"

        wheel = build_wheel(home, version, files=wheel_files)
        sdist = home / f"widget-{version}.tar.gz"
        if not sdist.exists():  # A second build gives the same sdist, as a reproducible build would.
            members = [entry(f"widget-{version}/{name}", text) for name, text in sources.items()]
            sdist.write_bytes(tgz(*members))
        return f"{wheel.name} {sdist.name}"

    def files_on_index(self, version: str) -> list[str]:
        return [name for name in self.index.files() if name.startswith(f"widget-{version}")]

    def wait_for_publisher(self, words: str) -> None:
        log = self.machines.output_of("publisher")
        eventually(lambda: words in log.read_text(), f"the publisher to print {words!r}", pause=0.1)

    def expect_mail(self, events: Mapping[str, str]) -> None:
        """Wait for the emails about some events, and check that nobody got more than one for each event.

        Args:
            events: Words from each event's email, and the people who must get it. Pass several events only if
                no person acts between them, as with an approval and the publisher's report of the delivery.
        """
        # The coordinator delays some emails by up to a minute.
        set_clock(self.team, read_clock(self.team) - datetime.now(UTC) + timedelta(seconds=65))
        allowed: Counter[str] = Counter()
        for words, people in events.items():
            for person in people.split():
                eventually(partial(self._has_unread, person, words), f"{person}'s email {words!r}", pause=0.2)
                allowed[person] += 1

        # An extra email that arrives later makes the next call fail.
        received = [(recipient_of(mail), str(mail["Subject"])) for mail in self.unread_mails()]
        self._mails_read += len(received)
        extra = Counter(person for person, _ in received) - allowed
        assert not extra, f"{sorted(extra)} got too many emails: {received}"
        assert len(set(received)) == len(received), f"An email was repeated: {received}"

    def _has_unread(self, person: str, words: str) -> bool:
        return any(words in text_of(mail) for mail in self.unread_mails() if recipient_of(mail) == person)

    def unread_mails(self) -> list[EmailMessage]:
        return self._predictable_mails()[self._mails_read :]

    def _predictable_mails(self) -> list[EmailMessage]:
        # Signature files are announced only if the holders were slow, which depends on this computer's load.
        about_signatures = re.compile("The signature files of .* are ready")
        return [mail for mail in self.mail_server.mails if not about_signatures.fullmatch(mail["Subject"])]

    def everyone(self, but: str = "") -> str:
        return " ".join(sorted(self.people - set(but.split())))

    def mailed_command(self, person: str, beginning: str) -> str:
        """Return the arguments of the command that starts with these words in a person's newest email."""
        mailbox = [mail for mail in self._predictable_mails() if recipient_of(mail) == person]
        return suggested(CommandResult(0, mailbox[-1].get_content(), ""), beginning)


def recipient_of(mail: EmailMessage) -> str:
    return str(mail["To"]).partition("@")[0]


def text_of(mail: EmailMessage) -> str:
    """Return the subject and the body of an email as one line."""
    return " ".join(f"{mail['Subject']} {mail.get_content()}".split())
