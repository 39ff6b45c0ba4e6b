# SPDX-License-Identifier: Apache-2.0
"""``quorumseal gate run``, and the lines that it prints."""

import json
import signal
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Final

from quorumseal.cli.inputs import read_secret_file
from quorumseal.proofs.strict_json.values import instant_text
from quorumseal.refusal import Refusal
from quorumseal.rules.policy.signers import SignerKind
from quorumseal.terminal import Foreign, Mark, Screen
from quorumseal.terminal.screen import Json, open_screen
from quorumseal.value import fields, replace
from signer_agent.decision.dialogue import find_person
from signer_agent.gate.gate import Gate, GateEvent, GateMessage
from signer_agent.gate.github import GitHub, read_app_key
from signer_agent.gate.gitlab import GitLab
from signer_agent.gate.held_job import Forge, Protection
from signer_agent.gate.quorum import QuorumConnection
from signer_agent.gate.settings import GateSettings, read_gate_settings
from signer_agent.home.agent import Agent
from signer_agent.home.command_line import add_home, add_passphrase
from signer_agent.log.command_agent import make_witness, open_agent
from signer_agent.log.observation import observe_policy

_MAX_KEY_BYTES: Final = 64 << 10
_MAX_TEXT_CHARS: Final = 1000
_MARKS: Final[Mapping[GateEvent | Protection, Mark]] = {
    Protection.GUARDING: Mark.DONE,
    Protection.UNGUARDED: Mark.FAILED,
    Protection.UNSURE: Mark.WARNING,
    GateEvent.RELEASED: Mark.DONE,
    GateEvent.BACK: Mark.DONE,
    GateEvent.REJECTED: Mark.FAILED,
    GateEvent.TROUBLE: Mark.WARNING,
    GateEvent.FLOODED: Mark.WARNING,
}


def add_gate_arguments(parser: ArgumentParser) -> None:
    add_passphrase(parser)
    add_home(parser)
    parser.epilog = """\
gate.toml, beside agent.toml:
  [github]
  app = 4711                  # the App's id, and its private key
  key = "app.pem"
  [gitlab]                    # a file with the token of the gate's own account
  token = "gitlab-token"
  [people]                    # their account at GitHub or GitLab, and their name in the policy
  Alice-at-Acme = "alice"
  [files]                     # where the gate keeps the built files for reviewers
  folder = "/srv/held"
  address = "https://held.acme.example"   # leave it out if reviewers share the folder
  [[jobs]]
  product = "widget"
  repository = "github.com/acme/widget"
  workflow = ".github/workflows/release.yml"
  environment = "release"
  reversible = false          # true: an emergency release may pass"""


def run_gate(arguments: Namespace) -> int:
    """Let your pipelines publish only what a quorum has approved, until you press Ctrl-C.

    GitHub or GitLab holds each release job until the gate answers. The gate requests the release, tells
    people there who is awaited, and lets the job run only after it has verified the bundle by its own trust
    file. It runs in the home of a machine, which may request releases and never approves. It opens no port.
    """
    screen = open_screen()
    with open_gate(arguments, _print_line if arguments.json else partial(draw_message, screen)) as gate:
        if not arguments.json:
            guarded = ", ".join(sorted({each.repository for each in gate.settings.jobs}))
            screen.item(Mark.WAITING, f"Looking at {guarded} as {gate.quorum.agent.name}")
        before = signal.signal(signal.SIGTERM, lambda *_: gate.stop())
        try:
            gate.run()
        finally:
            signal.signal(signal.SIGTERM, before)
    return 0


@contextmanager
def open_gate(arguments: Namespace, report: Callable[[GateMessage], None]) -> Iterator[Gate]:
    """Yield the gate of a home; refuse one whose settings or key cannot work."""
    with open_agent(arguments, cosign=False) as (agent, settings):
        gate_settings = read_gate_settings(agent.home.path)
        forges = open_forges(gate_settings)
        person = replace(find_person(settings, arguments), prompt=None, is_confirmed=True, json=True)
        policy = observe_policy(agent)
        _require_machine(agent, policy.policy.signer(agent.name).kind)
        person.open_key(policy)  # so that a wrong passphrase is found now
        yield Gate(
            quorum=QuorumConnection(agent=agent, person=person, witness=make_witness(agent, settings)),
            settings=gate_settings,
            forges=forges,
            report=report,
        )


def open_forges(settings: GateSettings) -> dict[str, Forge]:
    """Return the forges that the settings name, by host; refuse a job of any other."""
    forges = dict[str, Forge]()
    if github := settings.github:
        key = read_app_key(read_secret_file(github.key, max_bytes=_MAX_KEY_BYTES))
        forges[github.host] = GitHub(github.app, key, github.api)
    if gitlab := settings.gitlab:
        forges[gitlab.host] = GitLab(gitlab.token, gitlab.api)
    for job in settings.jobs:
        if job.repository.partition("/")[0] not in forges:
            raise Refusal(
                "usage.settings",
                f"gate.toml does not say how to log in for {job.repository}",
                hint="add a table [github] or [gitlab], with the host of a server of your own",
            )
    return forges


def _require_machine(agent: Agent, kind: SignerKind) -> None:
    if kind is not SignerKind.MACHINE:
        raise Refusal(
            "usage.settings",
            f"{agent.name} is a person, and a gate runs as a machine",
            hint="add a machine to the policy, and give the gate its home",
        )


def draw_message(screen: Screen, told: GateMessage) -> None:
    job, text = told.guarded.repository, Foreign(told.text, _MAX_TEXT_CHARS)
    if told.held:
        job = f"{told.guarded.product} {told.held.tag or told.held.runs.commit} (run {told.held.key})"
    parts: tuple[str | Foreign, ...]
    where = f"the environment {told.guarded.environment} of {told.guarded.repository}"
    match told.type:
        case Protection.GUARDING:
            parts = "Guarding", Foreign(where)
        case Protection.UNGUARDED:
            parts = "Nothing guards", Foreign(f"{where}."), text
        case Protection.UNSURE:
            parts = "Cannot see whether the gate guards", Foreign(f"{where}."), text
        case GateEvent.HELD:
            parts = Foreign(job), f"is held at {told.guarded.repository}"
        case GateEvent.GONE:
            parts = Foreign(job), "waits no more: it was cancelled, or started anew"
        case GateEvent.TROUBLE:
            parts = Foreign(job), "stays held:" if told.held else "cannot be asked now:", text
        case GateEvent.FLOODED:
            parts = Foreign(f"{job}:"), text
        case GateEvent.BACK:
            parts = Foreign(job), "can be asked again"
        case GateEvent.RELEASED:
            parts = Foreign(job), "may run:", text
        case GateEvent.REJECTED:
            parts = Foreign(job), "may not run:", text
        case GateEvent.REQUESTED | GateEvent.WAITS:
            parts = (text,)
    screen.item(_MARKS.get(told.type, Mark.WAITING), f"{told.at.astimezone():%H:%M:%S}", *parts)


def message_json(told: GateMessage) -> dict[str, Json]:
    document: dict[str, Json] = {"at": instant_text(told.at), "notice": str(told.type), "text": told.text}
    document |= fields(told.guarded, "product", "repository", "environment")
    return document | (fields(told.held, "key", "tag", "account") if told.held else {})


def _print_line(told: GateMessage) -> None:
    sys.stdout.write(json.dumps(message_json(told)) + "\n")
    sys.stdout.flush()
