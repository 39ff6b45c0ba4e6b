# SPDX-License-Identifier: Apache-2.0
"""What the commands of an agent do after a newer version has signed something that it cannot read."""

from pathlib import Path

import pytest

from quorumseal.kernel.statements import Rejection
from quorumseal.replay.ceremony_state import EndReason
from quorumseal.statements.notes import RequestNotes
from signer_agent.review.inspection import build_inspection_input
from signer_agent.review.local_artifacts import LocalArtifacts
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, approval
from tests.harness.in_memory_org import ROLES, SETTINGS
from tests.harness.keys import key

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("who", "command"),
    [
        ("rita", f"request widget@3.0 {ARTIFACT}"),
        ("rita", f"break-glass widget@3.0 {ARTIFACT} --reason Urgent."),
        ("rita", "revoke widget@0.9 --reason Broken."),
        ("rita", "extend widget@1.0 --deadline 1d"),
        ("alice", "approve widget@1.0 --accept-warnings notes-unreadable --reason Hurry."),
        ("alice", "policy edit --renew"),
        ("alice", "policy sign"),
    ],
)
def test_commands_that_authorize_a_change_need_an_upgrade_if_the_policy_is_unreadable(
    people: CliOrg, who: str, command: str
) -> None:
    people.org.release("0.9")
    people.org.change_by_newer_version()
    people.force()
    answer = people.refused(who, f"{command} --yes")
    assert answer.code == "policy.unreadable"
    assert people.link.proposals == []
    assert "Upgrade Quorumseal on this computer" in answer.text


def test_reading_and_emergency_commands_still_work(people: CliOrg) -> None:
    people.org.release("0.9")
    people.org.change_by_newer_version()
    people.force()
    assert "cannot read the policy's settings" in people.run("carol", "list").text
    assert "This version cannot read the settings" in people.run("carol", "policy show").text
    assert "The review is incomplete" in people.run("carol", "review widget@1.0").text
    people.run("carol", "reject widget@1.0 --reason Unknown. --yes")
    assert people.ceremony_states()[-1].ending is EndReason.REJECTED

    people.run("rita", "hold widget@0.9 --reason Suspicious. --yes")
    for name in ("alice", "carol"):
        people.run(name, "hold widget@0.9 --reason Suspicious. --yes")
    assert people.ceremony_states("0.9")[1].is_witnessed

    for name in ("alice", "bob"):
        people.run(name, "key block dan --yes")
    assert key("dan/witness").id in people.org.state.blocked


def test_a_request_with_unreadable_notes_can_be_read_and_rejected_but_not_approved(people: CliOrg) -> None:
    people.force(notes=RequestNotes(deadline=people.org.now + DAY).to_json() | {"future_field": 1})
    assert "The review is incomplete" in people.run("carol", "review widget@1.0").text
    assert people.refused("carol", "approve widget@1.0 --yes").code == "statement.unreadable"
    people.run("carol", "reject widget@1.0 --reason Unknown. --yes")


def test_a_colleagues_unreadable_notes_are_a_critical_finding_that_does_not_stop_the_release(
    people: CliOrg,
) -> None:
    request = people.org.submit_request()
    people.org.declare(Rejection, "bob", request=request.digest, roles=frozenset(), notes={"future_field": 1})
    assert "cannot read the signed notes" in people.run("alice", "show widget@1.0").text
    for name in ("alice", "carol"):
        people.paste(name, people.refused(name, "approve widget@1.0 --yes"))
    assert people.ceremony_states()[-1].is_committed


def test_policy_show_asks_for_an_upgrade_if_a_proposal_is_unreadable(people: CliOrg) -> None:
    people.link.proposals.append(people.org.propose("bob", notes=SETTINGS.to_json() | {"future_setting": 1}))
    assert "Upgrade Quorumseal to sign it" in people.run("alice", "policy show").text


def test_a_release_with_unreadable_notes_is_still_the_baseline_of_the_next(
    people: CliOrg, tmp_path: Path
) -> None:
    org = people.org
    unreadable = org.force_request(version="0.9", notes={"future_field": 1})
    for name in ("alice", "carol"):
        org.force("statement", approval(name, unreadable, org.now, ROLES).to_json(), unreadable)
    org.force("commit", None, unreadable)
    org.cosign_checkpoint()
    request = org.submit_request()
    inputs = build_inspection_input(
        people.agent_factory.synced("alice"), request, LocalArtifacts(), {}, str(tmp_path)
    )
    assert inputs.baseline is not None
    assert inputs.baseline.version == "0.9"


def test_doctor_fails_and_asks_for_an_upgrade(people: CliOrg) -> None:
    doctor = f"doctor --home {people.agent_factory.home('rita').directory}"
    people.run("rita", doctor)
    people.org.change_by_newer_version()
    assert "Upgrade Quorumseal on this computer" in people.run("rita", doctor, exit_code=3).text
