# SPDX-License-Identifier: Apache-2.0
"""What an approval states: what the agent finds in the evidence, or a waiver with its reason."""

import json
from pathlib import Path

import pytest

from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import Refusal
from quorumseal.rules.statements.statements import Check, CheckOutcome, Choice
from signer_agent.decision.draft import draft_decision
from signer_agent.screens.review_screen import review_json
from tests.stage.examined_product import Product, npm_package, report_tests
from tests.stage.refusing import refuses

FAILED = report_tests("retries")
WAIVE = ("--waive", "tests", "--reason", "the retries test needs the internet")


@pytest.fixture
def product(tmp_path: Path) -> Product:
    return Product(tmp_path)


def checks_of(product: Product, signer: str, ceremony: str) -> tuple[Check, ...]:
    """Return what a signer's present approval states."""
    return product.coordinator.chains[ceremony].ceremony.decisions[signer].statement.checks[1:]


def test_an_approval_names_the_evidence_on_which_its_checks_rest(product: Product) -> None:
    report = report_tests()
    ceremony = product.open("1.0", npm_package("1.0"), tests=report, other=b"{}")
    product.approve("alice", ceremony)
    passed = Check(name="tests", outcome=CheckOutcome.PASS, evidence=(digest_of(report),))
    assert checks_of(product, "alice", ceremony) == (passed,)


def test_a_failed_check_stops_the_approval_and_names_the_command_that_waives_it(product: Product) -> None:
    ceremony = product.open("1.0", npm_package("1.0"), tests=FAILED)
    with pytest.raises(Refusal, match="1 failed") as refused:
        product.approve("alice", ceremony)
    assert refused.value.code == "decision.check_not_passed"
    assert refused.value.command == [
        "quorumseal",
        "approve",
        "axios@1.0",
        "--waive",
        "tests",
        "--reason",
        "…",
    ]
    assert not product.desk("alice").key.signed


def test_a_signer_can_neither_state_nor_waive_what_is_not_theirs(product: Product) -> None:
    review = product.review("alice", product.open("1.0", npm_package("1.0"), tests=FAILED))
    for checked, waived, match in (
        (["tests"], [], "your agent finds tests"),
        (["artifacts"], [], "only the agent itself"),
        ([], ["documentation"], "no check that you can waive"),
    ):
        with refuses("usage.arguments", match=match):
            draft_decision(review, Choice.APPROVAL, checked=checked, waived=waived)
    with refuses("decision.waiver", match="gives no reason"):
        draft_decision(review, Choice.APPROVAL, waived=["tests"])


@pytest.mark.slow
def test_a_waiver_is_in_the_question_and_on_the_first_lines_of_each_later_approver(
    product: Product, capsys: pytest.CaptureFixture[str]
) -> None:
    ceremony = product.open("1.0", npm_package("1.0"), tests=FAILED)
    asked: list[str] = []

    def say_yes(question: str) -> str:
        asked.append(question)
        return "yes"

    product.approve("alice", ceremony, *WAIVE, ask=say_yes)
    assert asked == ["alice: approval of axios 1.0, and you waive tests. Type yes to sign: "]
    assert checks_of(product, "alice", ceremony)[0].outcome is CheckOutcome.WAIVED
    capsys.readouterr()
    product.approve("carol", ceremony)
    lines = capsys.readouterr().out.splitlines()
    assert lines[1].startswith("! Ask before you sign")
    assert lines[2] == "  ! alice waived tests: the retries test needs the internet"


@pytest.mark.slow
def test_yes_signs_under_no_waiver_of_ones_own_or_of_others(product: Product) -> None:
    ceremony = product.open("1.0", npm_package("1.0"), tests=FAILED)
    with refuses("decision.warnings"):
        product.approve("alice", ceremony, "--yes", *WAIVE)
    product.approve("alice", ceremony, *WAIVE)
    with refuses("decision.warnings"):
        product.approve("carol", ceremony, "--yes")


def test_a_waiver_can_be_taken_back(product: Product) -> None:
    ceremony = product.open("1.0", npm_package("1.0"))
    product.approve("rita", ceremony, "--waive", "documentation", "--reason", "it follows tomorrow")
    product.approve("rita", ceremony, "--checked", "documentation")
    (check,) = checks_of(product, "rita", ceremony)
    assert check.outcome is CheckOutcome.PASS


def test_programs_read_the_same_as_the_screen_says(product: Product) -> None:
    ceremony = product.open("1.0", npm_package("1.0"), tests=FAILED)
    review = json.loads(json.dumps(review_json(product.review("alice", ceremony))))
    assert review["verdict"]["text"] == "Do not sign yet: 1 thing must be explained"
    assert [(check["name"], check["outcome"]) for check in review["checks"]] == [("tests", "fail")]
    assert review["own_checks"] == ["tests"]
