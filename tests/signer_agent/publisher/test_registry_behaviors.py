# SPDX-License-Identifier: Apache-2.0
"""Runs one table of registry behaviors against every target, with the publisher and the real commands.

A cell is either a list of steps, or the reason why the behavior does not apply. After each step, the test
checks the receipts, the screens of ``show`` and ``list``, and what a client gets from the registry.
"""

import io
import os
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.terminal.list_screen import draw_list
from quorumseal.terminal.record_screen import draw_record
from quorumseal.terminal.screen import Screen
from quorumseal.terminal.summary_line import Viewer
from signer_agent.home.home import TargetCommands
from tests.harness.agents import open_agent_factory
from tests.harness.documents import MINUTE
from tests.harness.host import needs_git
from tests.rules.delivery_helpers import SIGNERS, notes_with, publish, report
from tests.signer_agent.publisher.destinations import (
    VERSION,
    Destination,
    Directory,
    GitHub,
    Image,
    Npm,
    PyPI,
    Relay,
    Served,
)
from tests.signer_agent.publisher.harness import PASSWORD, PROGRAMS
from tests.signer_agent.publisher.in_memory_publisher import PublisherHarness

pytestmark = pytest.mark.slow


class Report(NamedTuple):
    """The receipt that a state adds to the log, and its words on the screens."""

    receipt: str
    listed: str
    shown: str


DELIVERED = Report("delivered", "reported delivered", "reported its delivery")
SUBMITTED = Report("submitted", "submitted, not served yet", "has not seen it served yet")
STAGED = Report("staged", "staged at the registry", "needs approval at the registry")
MAY_BE_PUBLIC = "(the cause is in the publisher's output); some files may be public"
REFUSED = Report("refused", "delivery refused", "reports that nothing changed")
RETRYING = Report("failed", "retrying delivery", f"did not succeed {MAY_BE_PUBLIC}")
GAVE_UP = Report("failed", "delivery failed", f"the last failure {MAY_BE_PUBLIC}")
WITHDRAWING = Report("", "withdrawal pending", "has not reported a withdrawal yet")
NOT_WITHDRAWN = Report("not-withdrawn", "not withdrawn", "has not withdrawn it")
WITHDRAWN = Report("withdrawn", "reported withdrawn", "reported its withdrawal")


class Step(NamedTuple):
    """Some events, and the result when the publisher runs ``minutes`` after them."""

    events: str
    """The commands ``revoke`` and ``publish``, or methods of the destination, separated by spaces."""
    report: Report
    served: Served
    minutes: int = 1


TARGETS = (Npm, PyPI, Relay, GitHub, Image, Directory)
RELAYED = Step("", SUBMITTED, Served.NOTHING)
HIDDEN = Step("delay", SUBMITTED, Served.NOTHING)
RECOVERED = Step("recover publish", DELIVERED, Served.APPROVED)
PUBLIC = Step("", DELIVERED, Served.APPROVED)
YANKED = Step("yank", WITHDRAWN, Served.DEPRECATED)
NO_STAGES: dict[type[Destination], str] = {
    PyPI: "PyPI has no stages.",
    GitHub: "The command publishes its own draft.",
    Image: "The staging repository is the source of the delivery, and needs no approval.",
    Directory: "The command renames its own draft.",
}

TABLE: dict[str, dict[type[Destination], list[Step] | str]] = {
    "slow-to-appear": {
        Npm: [HIDDEN, Step("", SUBMITTED, Served.NOTHING, minutes=54), PUBLIC],
        PyPI: [HIDDEN, Step("recover", DELIVERED, Served.APPROVED, minutes=55)],
        Relay: [
            HIDDEN,
            Step("run_workflow", SUBMITTED, Served.NOTHING),
            Step("recover", DELIVERED, Served.APPROVED, minutes=55),
        ],
        GitHub: "GitHub serves a release as soon as it is published.",
        Image: [Step("delay", RETRYING, Served.PART), RECOVERED],
        Directory: "A rename takes effect at once.",
    },
    "staged": {
        Npm: [
            Step("use_stages delay", STAGED, Served.NOTHING),
            Step("approve_stage", SUBMITTED, Served.NOTHING),
            Step("", DELIVERED, Served.APPROVED, minutes=55),
        ],
        Relay: [RELAYED, Step("run_workflow", DELIVERED, Served.APPROVED, minutes=180)],
        **NO_STAGES,
    },
    "partly-accepted": {
        Npm: "A version is one tarball, which is sent in one request.",
        PyPI: [Step("accept_part", GAVE_UP, Served.PART), RECOVERED],
        Relay: [
            RELAYED,
            Step("accept_part run_workflow", SUBMITTED, Served.PART),
            Step("recover run_workflow", DELIVERED, Served.APPROVED),
        ],
        GitHub: [Step("accept_part", RETRYING, Served.NOTHING), RECOVERED],
        Image: [Step("accept_part", RETRYING, Served.PART), RECOVERED],
        Directory: "One rename publishes all of the files.",
    },
    "refused": {
        Npm: [Step("refuse", REFUSED, Served.NOTHING), Step("", REFUSED, Served.NOTHING, minutes=10)],
        PyPI: [Step("refuse", REFUSED, Served.NOTHING), Step("", REFUSED, Served.NOTHING, minutes=10)],
        # Only the workflow sees the refusal.
        Relay: [RELAYED, Step("refuse run_workflow", SUBMITTED, Served.NOTHING)],
        # These commands cannot tell whether a refusal is permanent.
        GitHub: [Step("refuse", RETRYING, Served.NOTHING)],
        Image: [Step("refuse", RETRYING, Served.NOTHING)],
        Directory: [Step("refuse", RETRYING, Served.NOTHING)],
    },
    "redirected": {
        Npm: [Step("redirect", RETRYING, Served.NOTHING)],
        PyPI: [Step("redirect", RETRYING, Served.NOTHING)],
        Relay: "Only the workflow uploads, so a redirect looks like a refusal.",
        GitHub: [Step("redirect", REFUSED, Served.NOTHING)],
        Image: [Step("redirect", RETRYING, Served.NOTHING)],
        Directory: "There is no server.",
    },
    "already-taken": {target: [Step("take", REFUSED, Served.OTHER)] for target in TARGETS},
    "revoked-in-the-meantime": {
        Npm: [
            HIDDEN,
            Step("revoke", WITHDRAWING, Served.NOTHING),
            Step("", WITHDRAWN, Served.DEPRECATED, minutes=55),
        ],
        PyPI: [
            HIDDEN,
            Step("revoke", WITHDRAWING, Served.NOTHING),
            Step("recover", NOT_WITHDRAWN, Served.APPROVED),
            YANKED,
        ],
        Relay: [
            RELAYED,
            Step("revoke", NOT_WITHDRAWN, Served.NOTHING),
            Step("run_workflow", NOT_WITHDRAWN, Served.APPROVED),
            YANKED,
        ],
        # These targets finish an upload in one run, so the publisher sees the revocation afterward.
        GitHub: [PUBLIC, Step("revoke", WITHDRAWN, Served.NOTHING)],
        Image: [PUBLIC, Step("revoke", WITHDRAWN, Served.DEPRECATED)],
        Directory: [PUBLIC, Step("revoke", WITHDRAWN, Served.NOTHING)],
    },
    "revoked-and-approved-late": {
        Npm: [
            Step("use_stages delay", STAGED, Served.NOTHING),
            Step("revoke", NOT_WITHDRAWN, Served.NOTHING, minutes=180),
            Step("approve_stage", NOT_WITHDRAWN, Served.NOTHING),
            Step("", WITHDRAWN, Served.DEPRECATED, minutes=55),
        ],
        Relay: [
            HIDDEN,
            Step("revoke", NOT_WITHDRAWN, Served.NOTHING, minutes=180),
            Step("run_workflow delete_tag", NOT_WITHDRAWN, Served.NOTHING),
            Step("recover yank", WITHDRAWN, Served.DEPRECATED),
        ],
        **NO_STAGES,
    },
}


def applicable_cells() -> Iterator[object]:
    """Yield the cells that have steps. A row that omits a target is an error."""
    for behavior, row in TABLE.items():
        for target in TARGETS:
            if isinstance(row[target], str):
                continue
            marks = [needs_git] if target is Relay else []
            if target not in (Image, Directory) and behavior != "already-taken":
                marks.append(pytest.mark.deep("registries"))
            yield pytest.param(target, row[target], id=f"{behavior}-{target.__name__.lower()}", marks=marks)


def approve_release(site: PublisherHarness, destination: Destination) -> Request:
    if isinstance(destination, Npm):
        # A withdrawal needs a delivered version to which it can move the dist-tag latest.
        report(site.org, site.release("0.9.0"), "started delivered")
    artifacts = destination.images
    for name, content in destination.files.items():
        artifacts += site.stored(content, name)
    return site.org.release(VERSION, artifacts=artifacts)


def restart_publisher(site: PublisherHarness, destination: Destination) -> None:
    """Start a publisher whose commands cannot see this computer's registry and proxy settings."""
    environment = destination.environment | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"}
    removed = [f"-u{name}" for name in os.environ]
    added = [f"{name}={value}" for name, value in environment.items()]
    program = ("env", *removed, *added, "quorumseal-target", *destination.kind.split())
    commands = TargetCommands(
        command=(*program, *destination.arguments), withdraw=(*program, "--withdraw", *destination.arguments)
    )
    site.home.write_settings(replace(site.home.read_settings(), publish={"index": commands}))
    site.restart()


def check_screens(site: PublisherHarness, expected: Report) -> None:
    record = site.org.record(VERSION)
    shown = io.StringIO()
    listed = io.StringIO()
    draw_record(Screen(shown), record, Viewer(name="alice"))
    draw_list(Screen(listed), [record], Viewer(name="alice"))
    assert expected.shown in " ".join(shown.getvalue().split())
    assert expected.listed in " ".join(listed.getvalue().split())

    if expected in (REFUSED, RETRYING, GAVE_UP):
        assert "│ Refused: " in site.text or "│ Failed: " in site.text
    assert PASSWORD not in site.text


@pytest.mark.parametrize(("target", "steps"), list(applicable_cells()))
def test_receipts_and_screens_match_what_a_client_gets(
    target: type[Destination], steps: list[Step], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with ExitStack() as stack:
        destination = target(tmp_path, stack)
        notes = notes_with(destination.target)
        agents = stack.enter_context(open_agent_factory(tmp_path, signers=SIGNERS, notes=notes))
        site = PublisherHarness(agents, tmp_path)
        site.simulate_clock(monkeypatch)
        request = approve_release(site, destination)

        receipts = ["started"]
        for step in steps:
            for event in step.events.split():
                if event == "revoke":
                    site.org.release(VERSION, "revoke", artifacts=request.artifacts)
                elif event == "publish":
                    publish(site.org, request)
                    receipts.append("started")
                else:
                    getattr(destination, event)()
            restart_publisher(site, destination)
            site.work_after(step.minutes * MINUTE)

            if step.report.receipt not in ("", receipts[-1]):
                receipts.append(step.report.receipt)
            output = (site.home.directory / "publish/index/output.log").read_text()
            assert site.outcomes(request).split() == receipts, output
            assert destination.fetch() is step.served, output
            check_screens(site, step.report)
