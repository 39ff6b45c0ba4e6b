# SPDX-License-Identifier: Apache-2.0
"""What an agent finds in a release, and who could keep it from finding that."""

from io import StringIO
from pathlib import Path
from typing import Any

import pytest

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.contents.changes_screen import NOT_CLEARED
from quorumseal.artifacts.contents.inventory import Format
from quorumseal.artifacts.finder import ArtifactHolder, HashedArtifact, Sources
from quorumseal.evidence.checks import CheckResult
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import CoordinatorRefusedError
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.statements.statements import CheckOutcome, Request, Subject
from quorumseal.terminal import Look, Screen
from quorumseal.value import replace
from quorumseal.wire.client.answers import CeremonyPage
from signer_agent.decision.inbox_command import describe_missing_roles
from signer_agent.review import last_release
from signer_agent.review.comparison import copy_artifacts, match_artifacts, read_artifacts
from signer_agent.review.review import Comparison, Involvement, Review
from signer_agent.review.verdict import find_verdict
from signer_agent.screens.ceremony_screen import draw_roles
from tests.stage.archives import entry, image, tar, zipped
from tests.stage.examined_product import CHECKING, Product, npm_package, report_tests
from tests.stage.organisation import ARTIFACT, Organisation
from tests.stage.published import flat
from tests.stage.refusing import refuses
from tests.stage.simulated_coordinator import Message
from tests.stage.table import for_each_row

PASS, FAIL, UNKNOWN = CheckOutcome.PASS, CheckOutcome.FAIL, CheckOutcome.UNKNOWN
DANGER, QUESTION, RECORD = Weight


@pytest.fixture
def product(tmp_path: Path) -> Product:
    return Product(tmp_path)


@pytest.fixture
def waiting(product: Product) -> Review:
    return product.desk("alice").look(product.open("1.0", ARTIFACT))


def changes_of(review: Review) -> dict[str, tuple[str, ...]]:
    assert review.comparison is not None
    return {change.text: change.names for change in review.comparison.changes}


@for_each_row(
    "weights, outcomes, text",
    [
        ([RECORD], {"tests": PASS}, NOT_CLEARED),
        ([QUESTION, RECORD], {"tests": PASS}, "Ask before you sign: 1 thing to explain"),
        ([DANGER, QUESTION], {"tests": PASS}, "Do not sign yet: 1 thing must be explained"),
        ([RECORD], {"tests": FAIL}, "Do not sign yet: 1 thing must be explained"),
        ([DANGER], {"tests": UNKNOWN}, "Do not sign yet: 2 things must be explained"),
        (
            [],
            {"tests": PASS, "provenance": FAIL},
            "Ask before you sign: 1 thing to explain",
        ),  # another role's
    ],
)
def test_the_verdict_says_how_many_things_need_an_explanation(
    waiting: Review, weights: list[Weight], outcomes: dict[str, CheckOutcome], text: str
) -> None:
    comparison = Comparison(changes=tuple(Change(weight=weight, text="") for weight in weights))
    checks = tuple(CheckResult(name=name, outcome=outcome, text="") for name, outcome in outcomes.items())
    verdict = find_verdict(replace(waiting, comparison=comparison, checks=checks))
    assert verdict is not None
    assert verdict.text == text


def test_a_review_that_did_not_look_into_the_release_has_no_verdict(waiting: Review) -> None:
    assert find_verdict(waiting) is None


@for_each_row(
    "answer, text",
    [
        (b"other bytes", "the coordinator has other bytes"),
        (CoordinatorRefusedError("evidence.unknown"), "missing"),
    ],
)
def test_evidence_that_the_coordinator_withholds_or_changes_never_counts_as_a_pass(
    product: Product, answer: object, text: str
) -> None:
    def withhold(message: Message) -> Any:
        if message.method != "evidence" or not message.reply:
            return message.content
        if isinstance(answer, Exception):
            raise answer
        return answer

    version = f"1.{len(product.coordinator.chains)}"
    ceremony = product.open(version, npm_package(version), tests=report_tests())
    product.desk("alice").agent.connection.hostile = withhold  # type: ignore[attr-defined] # it is simulated
    (tests,) = product.review("alice", ceremony).checks
    assert tests.outcome is UNKNOWN
    assert text in tests.text


@pytest.mark.parametrize("is_withheld", [True, False], ids=["withheld", "damaged"])
def test_evidence_that_cannot_be_read_is_a_warning_although_no_check_needs_it(
    tmp_path: Path, is_withheld: bool
) -> None:
    product = Product(tmp_path, Organisation(products=("axios",)))
    ceremony = product.open(
        "1.0", tar(entry("notes", b"1")), tests=report_tests("login")[: None if is_withheld else -5]
    )
    if is_withheld:
        product.coordinator.evidence = dict.fromkeys(product.coordinator.evidence, b"")
    assert "Evidence could not be read" in changes_of(product.review("alice", ceremony))
    with refuses("decision.warnings"):
        product.approve("alice", ceremony, "--yes")
    assert product.desk("alice").key.signed == []


@pytest.mark.slow
@pytest.mark.parametrize("gone", ["never released", "withheld", "no copy", "taken back"])
def test_an_install_script_alarms_however_the_release_before_is_gone(
    product: Product, monkeypatch: pytest.MonkeyPatch, gone: str
) -> None:
    if gone != "never released":
        product.release("1.0", npm_package("1.0"), tests=report_tests())
    ceremony = product.open("1.1", npm_package("1.1", "node steal.js"), tests=report_tests())
    if gone == "withheld":
        monkeypatch.setattr(last_release, "list_ceremonies", lambda *_, **__: ())
    elif gone == "no copy":
        (product.artifacts / "axios-1.0.tgz").unlink()
    elif gone == "taken back":
        monkeypatch.setattr(last_release, "_still_counts", lambda *_: False)
    comparison = product.review("carol", ceremony).comparison
    assert comparison is not None
    assert (comparison.changes[0].weight, comparison.changes[0].names) == (
        DANGER,
        ("postinstall: node steal.js",),
    )
    with refuses("decision.warnings"):
        product.approve("carol", ceremony, "--yes")


def test_tests_that_ran_before_the_last_release_are_a_question(product: Product) -> None:
    old = report_tests()
    product.release("1.0", npm_package("1.0"), tests=old)
    older = report_tests().replace(b"<testsuite ", b"<testsuite timestamp='2026-11-18T00:00:00' ")
    for version, report, is_told in (
        ("1.1", old, True),
        ("1.2", older, True),
        ("1.3", report_tests(), False),
    ):
        ceremony = product.open(version, npm_package(version), tests=report)
        found = changes_of(product.review("alice", ceremony))
        assert ("These tests ran before 1.0 was asked for" in found) is is_told


def test_clearly_fewer_tests_than_for_the_last_release_are_a_question(product: Product) -> None:
    first = report_tests()
    product.release("1.0", npm_package("1.0"), tests=first)
    text = "Clearly fewer tests ran than for 1.0: 29 instead of 40"
    for version, count, is_told in (("1.1", 29, True), ("1.2", 30, False)):
        ceremony = product.open(version, npm_package(version), tests=report_tests(count=count))
        review = product.review("alice", ceremony)
        assert (text in changes_of(review)) is is_told
        assert review.checks[0].outcome is PASS

    def forget(message: Message) -> Any:
        if message.method == "evidence" and message.content == digest_of(first):
            raise CoordinatorRefusedError("evidence.unknown")
        return message.content

    product.desk("alice").agent.connection.hostile = forget  # type: ignore[attr-defined] # it is simulated
    ceremony = product.open("1.3", npm_package("1.3"), tests=report_tests(count=1))
    assert "The test report of 1.0 could not be read" in changes_of(product.review("alice", ceremony))


@pytest.mark.slow
def test_a_release_is_compared_although_the_coordinator_hides_the_one_before(product: Product) -> None:
    product.release("1.0", npm_package("1.0"), tests=report_tests())
    ceremony = product.open("1.1", npm_package("1.1", stealer="1"), tests=report_tests())

    def hide(message: Message) -> Any:
        listed = message.method == "list_ceremonies" and message.reply
        return CeremonyPage(ceremonies=(), next_token="") if listed else message.content

    product.desk("alice").agent.connection.hostile = hide  # type: ignore[attr-defined] # it is simulated
    assert ("stealer 1",) in changes_of(product.review("alice", ceremony)).values()


@pytest.mark.slow
def test_a_coordinator_that_refuses_to_show_the_release_before_is_named(product: Product) -> None:
    product.release("1.0", npm_package("1.0"), tests=report_tests())
    ceremony = product.open("1.1", npm_package("1.1"), tests=report_tests())

    def refuse(message: Message) -> Any:
        if message.method == "ceremony" and not message.reply and ceremony not in str(message.content):
            raise CoordinatorRefusedError("ceremony.unknown")
        return message.content

    product.desk("dan").agent.connection.hostile = refuse  # type: ignore[attr-defined] # it is simulated
    assert "does not show each earlier release" in " ".join(changes_of(product.review("dan", ceremony)))


@pytest.mark.slow
def test_a_signer_without_a_copy_of_the_release_before_can_name_one(product: Product) -> None:
    product.release("1.0", npm_package("1.0"), tests=report_tests())
    before = (product.artifacts / "axios-1.0.tgz").rename(product.folder / "old.tgz")
    ceremony = product.open("1.1", npm_package("1.1", stealer="1"), tests=report_tests())
    alone = changes_of(product.review("dan", ceremony))
    assert "This machine has no copy of 1.0: all counts as new, or use --before" in alone
    assert ("stealer 1",) in changes_of(product.review("dan", ceremony, before=(before,))).values()
    before.write_bytes(npm_package("1.0", stealer="1"))
    with refuses("usage.arguments", match="which was approved last"):
        product.review("dan", ceremony, before=(before,))


def test_the_bytes_of_a_known_artifact_are_read_again_under_another_name(product: Product) -> None:
    """Docker loads a saved image, and pip finds the package at its end."""
    saved = image(tar(entry("w.jar", zipped({"w.py": "run()"}))), saved_by_docker=True)
    downloaded, home, sources = product.folder / "download", product.desk("alice").agent.home, Sources()
    downloaded.write_bytes(saved)
    formats = []
    for name in ("w.tar", "w.whl"):
        subject = Subject(name=name, digest=digest_of(saved))
        found = HashedArtifact(
            subject=subject, digest=subject.digest, holder=ArtifactHolder.SIGNER, source="", path=downloaded
        )
        copies = copy_artifacts({name: found}, sources)
        formats.append(read_artifacts(home, [subject], copies)[name].format)
    assert formats == [Format.IMAGE, Format.ZIP]


@for_each_row(
    "old, new, pairs",
    [
        (["a-1.0.tgz"], ["a-1.1.tgz"], {"a-1.1.tgz": "a-1.0.tgz"}),
        (
            ["a-1.0.tgz", "b-1.0.whl"],
            ["b-1.1.whl", "a-1.1.tgz"],
            {"a-1.1.tgz": "a-1.0.tgz", "b-1.1.whl": "b-1.0.whl"},
        ),
        (["a.tgz"], ["b.tgz"], {"b.tgz": "a.tgz"}),  # renamed, so that nothing would be compared
        (["a.tgz"], ["a.tgz", "b.tgz"], {"a.tgz": "a.tgz"}),
        (["a.deb"], ["b.tgz"], {}),
    ],
)
def test_an_artifact_is_compared_with_the_one_of_its_name(
    old: list[str], new: list[str], pairs: dict[str, str]
) -> None:
    def request(version: str, names: list[str]) -> Request:
        subjects = tuple(Subject(name=name, digest=digest_of(b"")) for name in names)
        return CHECKING.request(version=version, subjects=subjects)

    assert match_artifacts(request("1.0", old), request("1.1", new)) == pairs


@pytest.mark.slow
def test_a_signer_who_approved_is_asked_to_approve_again_once_another_role_waives_a_check(
    product: Product,
) -> None:
    ceremony = product.open("1.0", npm_package("1.0"), tests=report_tests("login"))
    product.approve("carol", ceremony)
    product.approve("rita", ceremony, "--checked", "documentation")
    assert product.review("carol", ceremony).involvement is Involvement.DECIDED
    for signer in ("alice", "erin"):
        product.approve(signer, ceremony, "--waive", "tests", "--reason", "the login server was down")
    assert product.coordinator.state(ceremony) is State.OPEN
    review = product.review("carol", ceremony)
    assert review.involvement is Involvement.AWAITED
    assert describe_missing_roles(review.tally) == "a look at what alice and erin waived"
    out = StringIO()
    draw_roles(Screen(out, out, look=Look(), err_look=Look()), review.ceremony, review.at)
    assert "alice and erin waived a check: bob, carol, dan or rita must see that and approve" in flat(
        out.getvalue()
    )
    product.approve("carol", ceremony)
    assert product.coordinator.state(ceremony) is State.APPROVED
