# SPDX-License-Identifier: Apache-2.0
"""A removed witness keeps cosigning until it has the policy that removes it, so the guide has it check that.

In these tests, a team of laptops makes the machine ``ci`` its only witness. The coordinator shows that policy
to carol, who then vetoes a release. It tries to get the release approved by alice and dan without the veto.
"""

import pytest

from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.signer_agent.releases.stop_commands import APPROVE, VETO, WAIT, has_valid_bundle

pytestmark = [pytest.mark.slow, pytest.mark.policy(log=witnessed_log("alice bob carol dan"))]
APPROVERS = "dan", "alice"
STILL_LISTED = "Witnesses Before a release is valid, the agent of alice, bob, carol, dan, or ci must"
NOT_LISTED = "Witnesses Before a release is valid, the agent of ci must"


def move_to_one_machine(people: CliOrg) -> InMemoryOrg:
    """Take the guide's first two steps, and return a history that lacks the second."""
    people.org.change(log=witnessed_log("alice bob carol dan ci"))
    for name in "alice", "bob", "carol", "dan", "ci":
        people.agent_factory.synced(name)
    people.run("alice", WAIT)

    withheld = branch_of(people.org)
    people.org.change(log=witnessed_log("ci"))
    return withheld


def confirm_veto(people: CliOrg) -> None:
    people.org.submit_request()
    people.run("carol", VETO, exit_code=5)
    people.agent_factory.synced("ci")
    assert people.run("carol", WAIT).text.startswith("✓ Confirmed: ci has every rejection")


def test_witnesses_that_lack_their_removal_can_complete_a_vetoed_release_and_are_still_listed(
    people: CliOrg,
) -> None:
    withheld = move_to_one_machine(people)
    confirm_veto(people)
    assert 'Have alice, bob, carol, and dan run "quorumseal policy show"' in people.run("carol", WAIT).text

    people.link.org = withheld
    request = withheld.submit_request()
    for name in APPROVERS:
        assert STILL_LISTED in people.run(name, "policy show").text
        people.run(name, APPROVE)
    assert has_valid_bundle(withheld, request)


def test_witnesses_that_have_checked_their_removal_refuse_a_history_without_it(people: CliOrg) -> None:
    withheld = move_to_one_machine(people)
    for name in APPROVERS:
        assert NOT_LISTED in people.run(name, "policy show").text
    confirm_veto(people)

    people.link.org = withheld
    request = withheld.submit_request()
    for name in APPROVERS:
        assert people.run(name, APPROVE, exit_code=None).code == "log.fork"
    assert not withheld.ceremony_state_of(request).decisions


def test_witnesses_that_have_checked_their_removal_cosign_no_history_without_the_veto(people: CliOrg) -> None:
    move_to_one_machine(people)
    for name in APPROVERS:
        assert NOT_LISTED in people.run(name, "policy show").text
    without_veto = branch_of(people.org)
    confirm_veto(people)

    people.link.org = without_veto
    request = without_veto.submit_request()
    for name in APPROVERS:
        people.run(name, APPROVE)
    people.run("ci", "list", exit_code=None)
    assert without_veto.ceremony_state_of(request).is_committed
    assert not has_valid_bundle(without_veto, request)
