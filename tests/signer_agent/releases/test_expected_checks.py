# SPDX-License-Identifier: Apache-2.0
"""A requester hears before a request is sent what its approvers will stop at."""

import io
from collections.abc import Sequence
from pathlib import Path

from quorumseal.cli.inputs import Prompt
from quorumseal.evidence.checks import CheckResult
from quorumseal.rules.ceremony.ceremony import Ceremony
from quorumseal.rules.policy.policy import Kind
from quorumseal.terminal import Screen
from quorumseal.value import replace
from signer_agent.decision.dialogue import Person
from signer_agent.releases.attached_files import AttachedFile, read_attached_files
from signer_agent.releases.expected_checks import (
    confirm_expected_checks,
    draw_checks_without_coordinator,
    draw_expected_checks,
    find_expected_checks,
)
from signer_agent.releases.request import RequestOptions, simulate_opening, write_request
from tests.stage.desks import Desk
from tests.stage.examined_product import CHECKING, report_tests
from tests.stage.organisation import SUBJECTS
from tests.stage.refusing import refuses
from tests.stage.simulated_coordinator import SimulatedCoordinator


class Asked:
    """A request of rita's for a product whose engineers check tests, with these reports attached."""

    def __init__(self, folder: Path, **reports: bytes) -> None:
        files = [folder / f"{name}.xml" for name in reports]
        for file, data in zip(files, reports.values(), strict=True):
            file.write_bytes(data)
        self.attached: Sequence[AttachedFile] = read_attached_files(
            [folder / f"{name}.xml" for name in reports]
        )
        self.desk = Desk(folder / "rita", SimulatedCoordinator(CHECKING), "rita")
        evidence = [file.evidence for file in self.attached]
        options = RequestOptions(product="axios", version="1.0", subjects=SUBJECTS, evidence=evidence)
        self.opened: Ceremony = simulate_opening(
            self.desk.agent, write_request(self.desk.agent, CHECKING.policy, options)
        )
        self.checks: Sequence[CheckResult] = find_expected_checks(
            self.desk.agent, self.opened, self.attached, {}
        )

    def shown(self) -> str:
        out = io.StringIO()
        draw_expected_checks(Screen.on(out, out, {"COLUMNS": "100"}), self.opened, self.attached, self.checks)
        return out.getvalue()

    def confirm(self, prompt: Prompt | None, *, is_confirmed: bool = False) -> None:
        person = Person(prompt=prompt, is_confirmed=is_confirmed, open_key=lambda _: self.desk.key)
        confirm_expected_checks(self.opened, self.checks, person)


def test_a_requester_sees_what_the_reports_say_worst_first(tmp_path: Path) -> None:
    asked = Asked(tmp_path, a=report_tests(), b=report_tests("login"), c=b"\x1b[2K")
    assert asked.shown().splitlines() == [
        "",
        "What your evidence says",
        "  ✗ b.xml: 40 tests ran, 1 failed, 0 skipped",
        "  · a.xml: 40 tests ran, 0 failed, 0 skipped",
        "  · c.xml: in no form that this program reads",
        "",
        "What the approvers will find",
        "  ✗ tests, for engineering: 40 tests ran, 1 failed, 0 skipped",
        "    failed: login",
        "",
    ]


def test_a_request_with_good_reports_asks_nothing(tmp_path: Path) -> None:
    Asked(tmp_path, tests=report_tests()).confirm(None)


def test_a_pipeline_is_told_at_once_that_approvers_will_miss_a_report(tmp_path: Path) -> None:
    asked = Asked(tmp_path)
    with refuses("usage.evidence_missing", match="will stop at tests") as refused:
        asked.confirm(None)
    assert "pytest --junitxml" in refused.value.hint
    asked.confirm(None, is_confirmed=True)


def test_a_person_is_asked_whether_to_send_a_request_with_a_failed_test(tmp_path: Path) -> None:
    asked, questions = Asked(tmp_path, tests=report_tests("login")), list[str]()

    def answer(question: str) -> str:
        questions.append(question)
        return "yes" if len(questions) > 1 else "no"

    with refuses("usage.not_confirmed"):
        asked.confirm(answer)
    asked.confirm(answer)
    assert "An approver would have to waive tests" in questions[0]


def test_no_ratification_hopes_for_a_waiver(tmp_path: Path) -> None:
    asked = Asked(tmp_path)
    request = asked.opened.request
    ratified = replace(request, statement=replace(request.statement, kind=Kind.RATIFICATION))
    asked.opened = replace(asked.opened, request=ratified)
    with refuses("usage.evidence_missing") as refused:
        asked.confirm(None)
    assert "No approver can waive tests" in refused.value.hint


def test_a_request_in_a_file_says_that_its_approvers_get_no_evidence(tmp_path: Path) -> None:
    out = io.StringIO()
    asked = Asked(tmp_path, tests=report_tests())
    draw_checks_without_coordinator(Screen.on(out, out, {"COLUMNS": "200"}), asked.opened)
    assert out.getvalue().strip() == (
        "! Approvers get no evidence while the coordinator is down. An approver would have to waive tests."
    )
