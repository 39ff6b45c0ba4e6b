# SPDX-License-Identifier: Apache-2.0
"""``quorumseal gate``."""

import json
import signal
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from quorumseal.cli.refusals import Exit
from quorumseal.record.marks import Mark
from quorumseal.seams.requests import open_machine
from quorumseal.terminal.screen import Screen
from quorumseal_addons.forges.gate import Gate
from quorumseal_addons.forges.messages import GateMessage, draw_message, message_json
from quorumseal_addons.forges.quorum import QuorumConnection
from quorumseal_addons.forges.settings import read_gate_settings

EXAMPLE: Final = """\
[gate]
folder = "/srv/held"                  # it keeps the built files here
address = "https://held.acme.example" # unless approvers share that folder
people = { Alice-at-Acme = "alice" }  # accounts, and names in the policy
github = { app = 4711, key = "app.pem" }
gitlab = { token = "gitlab-token" }
[[gate.jobs]]
product = "widget"
repository = "github.com/acme/widget"
workflow = ".github/workflows/release.yml"
environment = "release"
reversible = false                    # true: a break-glass lets it run
"""
ABOUT: Final = f"""\
Let your pipelines publish only what a quorum has approved. GitHub or GitLab
holds each release job. The gate asks for the release, says there who is
awaited, and lets the job run once it has verified the bundle. It runs in the
home of a machine until it is stopped, and opens no port. With --json it writes
a line for each event. Add to the machine's agent.toml:

{EXAMPLE}"""


def add_arguments(parser: ArgumentParser) -> None:
    parser.add_argument("--home", metavar="DIR", help="the machine's folder (default: ~/.quorumseal)")


def run(arguments: Namespace) -> int:
    screen = Screen(sys.stderr if arguments.json else sys.stdout)
    with open_gate(arguments, _print_line if arguments.json else partial(draw_message, screen)) as gate:
        before = signal.signal(signal.SIGTERM, lambda *_: gate.stop())
        try:
            guarded = ", ".join(sorted({each.repository for each in gate.settings.jobs}))
            screen.say(Mark.WAITING, f"Looking at {guarded} as {gate.quorum.name}")
            gate.run()
        finally:
            signal.signal(signal.SIGTERM, before)
    return Exit.DONE


@contextmanager
def open_gate(arguments: Namespace, report: Callable[[GateMessage], None]) -> Iterator[Gate]:
    """Yield the gate of a home; refuse one whose settings or key cannot work."""
    with open_machine(arguments) as host:
        settings = read_gate_settings(host.settings_file)
        yield Gate(quorum=QuorumConnection(host), settings=settings, report=report)


def _print_line(told: GateMessage) -> None:
    sys.stdout.write(json.dumps(message_json(told)) + "\n")
    sys.stdout.flush()
