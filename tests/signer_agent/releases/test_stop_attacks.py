# SPDX-License-Identifier: Apache-2.0
"""Runs every stop command against a table of things that a malicious coordinator can do.

To keep a new attack on stops, add a function to one of the two tables.
"""

from collections.abc import Callable
from datetime import UTC, datetime

import pytest

from quorumseal.errors import CoordinatorError
from quorumseal.frozen import Frozen
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay import index_keys
from quorumseal.statements.notes import DecisionNotes
from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import rejection

pytestmark = pytest.mark.slow
WAIT = "wait --confirmed --timeout 0"


class Stop(Frozen, kw_only=False):
    """A command that completes a stop, given an open request by rita for ``action``."""

    signer: str
    command: str
    action: str

    def prepare(self, people: CliOrg) -> Request:
        if self.action == "release":
            request = people.org.submit_request()
        else:
            people.org.signs_findings = True
            people.link.attachments = people.org.attachments
            people.org.release()
            request = people.org.approve(people.org.submit_request("rita", self.action), "alice")
        people.agent_factory.synced(self.signer)
        people.org.now = datetime.now(UTC).replace(microsecond=0)
        return request

    @property
    def line(self) -> str:
        return f"{self.command} widget@1.0 --reason Malware. --yes"


STOPS = {
    "veto": Stop("carol", "reject", "release"),
    "rejection": Stop("bob", "reject", "release"),
    "cancellation": Stop("rita", "cancel", "release"),
    "hold": Stop("carol", "hold", "hold"),
    "revocation": Stop("carol", "revoke", "revoke"),
}
each_stop = pytest.mark.parametrize("stop", STOPS.values(), ids=STOPS.keys())
Behavior = Callable[[CliOrg, Request], None]


def drops_the_statement(people: CliOrg, _: Request) -> None:
    people.link.take = lambda _: None


def claims_that_it_is_too_late(people: CliOrg, _: Request) -> None:
    def refuse(_: Envelope) -> None:
        raise CoordinatorError("request.already_approved", release="widget@1.0")

    people.link.take = refuse


def misplaces_the_statement(people: CliOrg, request: Request) -> None:
    people.link.take = lambda envelope: people.org.force("note", envelope.to_json(), request)


def changes_the_policy_instead(people: CliOrg, _: Request) -> None:
    people.link.take = lambda _: people.org.change()


def logs_it_on_a_private_branch(people: CliOrg, _: Request) -> None:
    people.link.org = branch_of(people.org)


def invents_a_rejection(people: CliOrg, request: Request) -> None:
    people.org.force("abort", {"ending": "rejected"}, request)


def invents_a_cancellation(people: CliOrg, request: Request) -> None:
    people.org.force("abort", {"ending": "cancelled"}, request)


def invents_an_expiry(people: CliOrg, request: Request) -> None:
    people.org.force("abort", {"ending": "expired"}, request)


def keeps_a_canceled_request_open(people: CliOrg, request: Request) -> None:
    notes = DecisionNotes(cancels=True).to_json()
    cancellation = rejection("rita", request, people.org.now, "managers", notes=notes)
    people.org.force("statement", cancellation.to_json(), request)


SUPPRESSIONS = [
    drops_the_statement,
    claims_that_it_is_too_late,
    misplaces_the_statement,
    changes_the_policy_instead,
    logs_it_on_a_private_branch,
]
FALSE_STATES = [invents_a_rejection, invents_a_cancellation, invents_an_expiry, keeps_a_canceled_request_open]


@each_stop
def test_a_stop_is_confirmed_if_the_coordinator_is_honest(people: CliOrg, stop: Stop) -> None:
    stop.prepare(people)

    people.run(stop.signer, stop.line)
    people.org.cosign_checkpoint("alice bob carol")

    assert people.org.store.find(index_keys.STOPS)
    assert "Confirmed" in people.run(stop.signer, WAIT).text


@each_stop
@pytest.mark.parametrize("behavior", SUPPRESSIONS)
def test_a_suppressed_stop_is_never_confirmed(people: CliOrg, stop: Stop, behavior: Behavior) -> None:
    colleagues_log = people.org
    behavior(people, stop.prepare(people))

    result = people.run(stop.signer, stop.line, exit_code=None)
    colleagues_log.cosign_checkpoint("alice bob carol")

    assert "Confirmed" not in result.text
    assert "Too late" not in result.text
    assert people.run(stop.signer, WAIT, exit_code=None).exit in (3, 5)


@each_stop
@pytest.mark.parametrize("behavior", FALSE_STATES)
def test_a_command_neither_signs_for_a_dead_request_nor_succeeds_without_signing(
    people: CliOrg, stop: Stop, behavior: Behavior
) -> None:
    request = stop.prepare(people)
    behavior(people, request)
    decisions = people.org.ceremony_state_of(request).decisions

    result = people.run(stop.signer, stop.line, exit_code=None)

    assert people.org.ceremony_state_of(request).decisions == decisions
    assert "submit" in people.link.calls or result.exit == 3
    for unsigned_claim in "was rejected.", "was canceled.", "expired.":
        assert unsigned_claim not in result.text


@pytest.mark.parametrize("behavior", FALSE_STATES)
def test_a_false_state_on_a_private_branch_does_not_make_a_veto_confirmed(
    people: CliOrg, behavior: Behavior
) -> None:
    veto = STOPS["veto"]
    request = veto.prepare(people)
    logs_it_on_a_private_branch(people, request)
    behavior(people, request)

    result = people.run(veto.signer, veto.line, exit_code=None)

    people.run(veto.signer, WAIT, exit_code=5)
    assert "You vetoed widget 1.0." in result.text


@pytest.mark.parametrize("command", ["hold", "revoke"])
def test_a_repeated_command_does_not_report_an_earlier_request_as_its_success(
    people: CliOrg, command: str
) -> None:
    people.org.release()
    line = f"{command} widget@1.0 --reason Malware. --yes"
    people.run("carol", line)

    assert "widget 1.0 is still valid" in people.refused("carol", line).text


def test_approve_does_not_report_an_earlier_hold_if_a_revocation_is_hidden(people: CliOrg) -> None:
    people.org.release()
    people.org.release(action="hold")

    people.refused("carol", "approve widget@1.0 --yes")


@pytest.mark.parametrize("command", ["cancel", "reject"])
def test_an_objection_to_a_twin_of_the_approved_request_is_too_late(people: CliOrg, command: str) -> None:
    people.org.release()
    people.force("ci", on_behalf_of="rita")

    assert "Too late" in people.run("rita", f"{command} widget@1.0 --reason Wrong. --yes", exit_code=3).text
    people.org.cosign_checkpoint("alice bob carol")
    people.run("rita", WAIT, exit_code=3)
