# SPDX-License-Identifier: Apache-2.0
"""The search for unfinished versions finds each kind of work, and leaves finished versions out."""

from quorumseal.record.next_steps import PendingAction
from quorumseal.record.unfinished import find_unfinished_versions
from quorumseal.statements.notes import Report
from tests.harness.documents import DAY, revoked_keys
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.rules.delivery_helpers import publishing_org, report
from tests.rules.staff_changes import remove_member


def unfinished(org: InMemoryOrg) -> set[str]:
    return {version for _, version in find_unfinished_versions(org.state, org.store, at=org.now)}


def test_interrupted_open_and_unwitnessed_versions_are_found() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request(version="2.0")
    org.change()
    org.submit_request(version="3.0")
    org.release("4.0", witness="")
    assert unfinished(org) == {"2.0", "3.0", "4.0"}

    org.wait(3 * DAY)
    assert unfinished(org) == {"4.0"}


def test_a_release_is_found_after_the_witnesses_that_it_needed_were_replaced() -> None:
    org = InMemoryOrg()
    org.release(witness="")
    org.change(log=witnessed_log("dan"))

    assert unfinished(org) == {"1.0"}
    assert [step.action for step in org.record().next_steps] == [PendingAction.REQUEST_AGAIN]


def test_an_old_emergency_is_found_until_it_has_a_report() -> None:
    org = InMemoryOrg()
    emergency = org.release(action="break-glass")
    org.wait(100 * DAY)
    assert unfinished(org) == {"1.0"}

    org.declare(Report, "alice", request=emergency.digest, text=org.attach("An outage."))
    assert unfinished(org) == set()


def test_a_release_is_found_until_every_target_has_it() -> None:
    org = publishing_org()
    release = org.release()
    report(org, release, "started delivered")
    assert unfinished(org) == {"1.0"}

    report(org, release, "started delivered", by="deployer", target="site")
    assert unfinished(org) == set()


def test_a_release_is_found_only_if_its_veto_followed_the_approval() -> None:
    org = InMemoryOrg()
    org.veto(version="2.0")
    org.release("2.0")
    org.release()
    org.force("note", org.signed_veto().to_json())

    assert unfinished(org) == {"1.0"}


def test_a_revoked_key_affects_the_releases_between_its_theft_and_its_removal() -> None:
    org = InMemoryOrg()
    org.release(by="alice dan")
    good_until = org.state.witness_state.head
    org.release("2.0", by="alice dan")
    remove_member(org, "dan", revoked_keys=revoked_keys("dan", good_until))
    org.release("3.0")

    assert unfinished(org) == {"2.0"}
