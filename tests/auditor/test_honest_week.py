# SPDX-License-Identifier: Apache-2.0
"""An audit of an ordinary week lists each real exception once, and nothing else."""

import re
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.record.finding_types import write_findings
from quorumseal.statements.notes import DecisionNotes
from signer_agent.signing.statements import attach
from tests.auditor.harness import auditable_org, explained
from tests.coordinator.dashboard.harness import showing
from tests.harness.agents import open_agent_factory
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, names, need, revoked_keys, signer
from tests.harness.in_memory_org import POLICY, ROOT, SETTINGS, witnessed_log

RELEASE, REVOKE, BREAK_GLASS, HOLD = POLICY.rules
SCANNED = replace(RELEASE, quorum=(need("engineering"), need("security", 1, "scan")), waivable=names("scan"))
STRICT_HOLD = replace(HOLD, quorum=(need("engineering", 2), need("security")))
NO_VETO_WINDOW = replace(SETTINGS, veto_window=timedelta(0)).to_json()


@pytest.fixture
def people(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[CliOrg]:
    with open_agent_factory(
        tmp_path, rules=(SCANNED, REVOKE, BREAK_GLASS, STRICT_HOLD), notes=NO_VETO_WINDOW
    ) as agent_factory:
        yield CliOrg(agent_factory, tmp_path / "work", monkeypatch, capsys)


def request(people: CliOrg, version: str, options: str = "", command: str = "request") -> None:
    people.build(f"{version} {options}".encode())
    people.run("rita", f"{command} widget@{version} {ARTIFACT} {options} --yes")


def approve(people: CliOrg, version: str, options: str = "", by: str = "alice carol") -> None:
    for name in by.split():
        people.run(name, f"approve widget@{version} --check scan {options} --yes")


def play_week(people: CliOrg) -> None:
    """Play a week with real agents, so that the findings are the ones that people would really sign."""
    org = people.org
    request(people, "1.0", "--ticket CHG-1")
    approve(people, "1.0")

    request(people, "1.1")
    people.run("carol", "reject widget@1.1 --reason 'It loses rows.' --yes")
    request(people, "1.1", "--reason Fixed.")
    refusal = people.run("alice", "approve widget@1.1 --check scan --yes", exit_code=None)
    (override,) = re.findall(r"override-\w+", refusal.out + refusal.err)
    approve(people, "1.1", f"--accept-warnings {override}")

    request(people, "1.2")
    approve(people, "1.2", by="carol")
    findings = attach(write_findings(()))
    people.link.attachments[findings.digest] = findings
    notes = DecisionNotes(findings=findings.digest).to_json()
    org.approve(people.ceremony_states("1.2")[-1].request, "bob/phone", notes=notes)

    request(people, "1.3", "--reason 'Logins fail.' --ticket INC-7", "break-glass")
    approve(people, "1.3", f"--request {people.ceremony_states('1.3')[-1].request.digest}")
    people.run("rita", "report widget@1.3 --reason 'A certificate expired.' --yes")
    approve(people, "1.3")

    before_theft = org.state.witness_state.head
    request(people, "1.4")
    approve(people, "1.4", by="dan alice")
    org.block("dan", "alice bob")
    others = tuple(listed for listed in POLICY.signers if listed.name != "dan")
    agents = tuple(agent for agent in org.settings.agents if agent.name != "dan")
    org.change(
        signers=(*others, signer("dan/2", "security")),
        revoked_keys=revoked_keys("dan dan/spare dan/witness", before_theft),
        notes=replace(org.settings, agents=agents).to_json(),
    )
    people.run("rita", "request widget@1.4 --yes")
    approve(people, "1.4", by="alice")
    # Only Carol gets this warning, which is no disagreement between her and Alice.
    assert "did not report" not in people.run("carol", "review widget@1.4").text
    approve(people, "1.4", "--accept-warnings not-approved-by-you", by="carol")

    org.change(signers=(*org.state.policy.signers, signer("pia", "security")))
    rules = tuple(replace(rule, products=rule.products | {"gizmo"}) for rule in org.state.policy.rules)
    org.change(rules=rules)
    org.change(expires=org.now + 400 * DAY)

    request(people, "1.0.1")
    approve(people, "1.0.1", "--accept-warnings lower-version --reason 'It is a backport.'")
    request(people, "1.5", "--waive scan --reason 'The scanner is down.'")
    approve(people, "1.5", "--accept-warnings waiver")
    org.change(rules=(*rules[:3], replace(rules[3], quorum=HOLD.quorum)))
    org.cosign_checkpoint()


@pytest.mark.slow
def test_an_honest_week_has_four_exceptions_in_the_audit_and_on_the_dashboard(people: CliOrg) -> None:
    play_week(people)
    report = people.run("alice", "audit check --json", exit_code=3).json
    assert {name: count for name, count in report["counts"].items() if count} == dict.fromkeys(
        ("keys", "break-glass", "policies", "waivers"), 1
    )
    assert report["gaps"] == []
    assert len(report["changes"]) == 5
    screen = people.run("alice", "audit check", exit_code=3)
    assert screen.out.startswith("✓ All ")
    assert "✗" not in screen.out
    assert "│ Ticket: INC-7" in screen.text
    policies = people.run("alice", "audit query policies").text
    for text in ("Add pia as", "Add a release rule for gizmo"):
        assert text not in screen.text
        assert text in policies
        assert text in str(report["changes"])
    # An accepted warning is not an exception, but it stays in the record.
    assert "It is a backport." not in screen.text
    assert "alice: It is a backport." in people.run("alice", "audit query warnings").text
    table = people.run("alice", "audit query releases --csv").out
    assert "CHG-1" in table
    assert "INC-7" in table

    people.org.attachments = people.link.attachments
    with showing(people.org, url="https://audit.acme.example", behind_sign_in=True) as pages:
        # By default, the page shows only the current month, and this history may have begun in the last one.
        first_day = people.org.store.entries[0].entry.at.date()
        page = pages.get(f"/audit?since={first_day}&until={people.org.now.date()}").text
        assert "CHG-1" in pages.get("/releases/widget/1.0").text
    for text in (
        "To explain: 1 lost or stolen key, 1 emergency, 1 relaxed policy, 1 waiver",
        "Break-glass requests 1",
        "Waivers 1",
        "Relaxed controls 1",
        "Lost or stolen keys 1",
        "Routine policy changes 5",
    ):
        assert text in page


def test_removing_a_product_and_adding_it_again_is_not_routine() -> None:
    org = auditable_org()
    org.change(rules=(replace(RELEASE, products=names("gadget")), *POLICY.rules[1:]))
    assert explained(org) == {}
    org.change(rules=(replace(RELEASE, veto=names("")), *POLICY.rules[1:]))
    assert explained(org) == {
        "policies": [
            (
                "alice and bob relaxed a control in a policy that changed the release rule for gadget "
                "and added the release rule for widget"
            )
        ]
    }


@pytest.mark.parametrize(
    ("changes", "is_exception"),
    [
        ({"signers": (*POLICY.signers[:4], signer("rita", "managers security"), POLICY.signers[5])}, False),
        ({"signers": (*POLICY.signers[:5], signer("ci", "managers"))}, True),
        ({"rules": (replace(RELEASE, requesters=RELEASE.requesters | {"bots"}), *POLICY.rules[1:])}, False),
        ({"rules": (replace(RELEASE, veto=names("")), *POLICY.rules[1:])}, True),
        ({"rules": (replace(RELEASE, requester_counts=True), *POLICY.rules[1:])}, True),
        ({"rules": POLICY.rules[:3]}, True),
        ({"log": witnessed_log("alice bob carol dan")}, False),
        ({"root": replace(ROOT, signers=(*ROOT.signers, signer("dan", "root")))}, False),
        ({"root": replace(ROOT, quorum=(need("root"),))}, True),
    ],
)
def test_a_policy_change_is_an_exception_only_if_it_relaxes_a_control(
    changes: dict[str, Any], *, is_exception: bool
) -> None:
    (org := auditable_org()).change(**changes)
    assert ("policies" in explained(org)) == is_exception
