# SPDX-License-Identifier: Apache-2.0
"""A review says so if another release came between two approvals of a version, and keeps its baseline."""

from pathlib import Path

import pytest

from quorumseal.kernel.documents import Subject
from quorumseal.kernel.statements import Request
from tests.harness.cli_org import CliOrg
from tests.harness.documents import subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.signer_agent.inspection.releases import package
from tests.signer_agent.releases.harness import revoke_dan
from tests.signer_agent.service.harness import approves

pytestmark = [pytest.mark.inspected, pytest.mark.slow]


def build(people: CliOrg, version: str, **scripts: str) -> tuple[Subject]:
    data = package(version, **scripts)
    people.build(data, f"widget-{version}.tgz")
    return (subject(f"widget-{version}.tgz", data),)


def release(people: CliOrg, version: str, action: str = "release", by: str = "alice carol") -> None:
    people.org.release(version, action, by, artifacts=build(people, version))


def request(people: CliOrg, version: str) -> Request:
    return people.org.submit_request(version=version, artifacts=build(people, version))


def review(people: CliOrg, version: str) -> dict[str, str]:
    """Return the message of each finding in bob's review, by its severity and code."""
    findings = people.run("bob", f"review widget@{version} --json").json["findings"]
    return {f"{finding['severity']}:{finding['code']}": finding["message"] for finding in findings}


def test_a_late_ratification_is_compared_with_the_release_in_between_and_says_so(people: CliOrg) -> None:
    """The ratification of 1.0.9 must not restore the install script that 1.0.2 has removed."""
    people.org.release("1.0.1", artifacts=build(people, "1.0.1", postinstall="node bad.js"))
    emergency = build(people, "1.0.9", postinstall="node bad.js")
    people.org.release("1.0.9", "break-glass", artifacts=emergency)
    release(people, "1.0.2")
    people.org.submit_request(version="1.0.9", artifacts=emergency)

    findings = review(people, "1.0.9")

    assert findings["fact:baseline"].startswith("The previous release is 1.0.2,")
    assert "critical:install-script" in findings
    assert findings["fact:unclear-order"] == (
        "The previous release, 1.0.2, was approved after this version's emergency, "
        "so the diff may run backward"
    )
    assert "warning:unclear-order" not in findings


def test_a_ratified_emergency_stays_the_baseline_and_the_warning_names_the_release_in_between(
    people: CliOrg,
) -> None:
    """If 1.0.3 were compared with 1.0.1, it could undo the emergency's fix unnoticed."""
    people.org.signs_findings = True
    release(people, "1.0.0")
    regular = request(people, "1.0.1")
    release(people, "1.0.2", "break-glass")
    people.org.approve(regular)
    release(people, "1.0.2")
    request(people, "1.0.3")

    findings = review(people, "1.0.3")

    assert findings["fact:baseline"].startswith("The previous release is 1.0.2,")
    assert findings["warning:unclear-order"] == (
        "The previous release, 1.0.2, may be older than 1.0.1. "
        'To see whether these files undo a fix, compare them with 1.0.1 using "quorumseal compare"'
    )
    assert people.refused("alice", "approve widget@1.0.3 --yes").code == "review.warnings"
    people.run("alice", "approve widget@1.0.3 --yes --accept-warnings unclear-order")


def test_a_new_approval_of_an_older_version_after_a_theft_makes_the_order_unclear(people: CliOrg) -> None:
    head = people.org.state.witness_state.head
    release(people, "1.0.1", by="alice dan")
    release(people, "1.0.2")
    revoke_dan(people.org, head)
    again = request(people, "1.0.1")
    assert (
        "1.0.2, was approved after this version's first approval"
        in review(people, "1.0.1")["fact:unclear-order"]
    )

    people.org.approve(again)
    following = request(people, "1.0.3")
    findings = review(people, "1.0.3")
    assert findings["fact:baseline"].startswith("The previous release is 1.0.1,")
    assert "may be older than 1.0.2." in findings["warning:unclear-order"]

    people.org.approve(following)
    request(people, "1.0.4")
    assert "warning:unclear-order" not in review(people, "1.0.4")


def test_a_ratification_with_no_release_in_between_causes_no_finding(people: CliOrg) -> None:
    release(people, "1.0.0")
    release(people, "1.0.1", "break-glass")
    ratification = request(people, "1.0.1")
    assert "fact:unclear-order" not in review(people, "1.0.1")

    people.org.approve(ratification)
    request(people, "1.0.2")
    findings = review(people, "1.0.2")
    assert "fact:unclear-order" not in findings
    assert "warning:unclear-order" not in findings


def test_the_warning_does_not_name_the_requested_version(people: CliOrg) -> None:
    release(people, "1.0.1", "break-glass")
    release(people, "1.0.2", "break-glass")
    release(people, "1.0.1")
    request(people, "1.0.2")

    assert "warning:unclear-order" not in review(people, "1.0.2")


@pytest.mark.parametrize(("is_ratified", "is_approved"), [(False, True), (True, False)])
def test_a_rebuilder_does_not_accept_the_warning_by_itself(
    tmp_path: Path, is_ratified: bool, is_approved: bool
) -> None:
    def release_regularly(org: InMemoryOrg, version: str) -> None:
        org.approve(org.approve(org.submit_request("bob", version=version), "alice"), "ci", "builders")

    def ask(org: InMemoryOrg) -> Request:
        org.release("0.8", "break-glass")
        release_regularly(org, "0.7")
        if is_ratified:
            release_regularly(org, "0.8")
        return org.submit_request("bob")

    assert approves(tmp_path, ask) == is_approved
