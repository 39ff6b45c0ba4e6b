# SPDX-License-Identifier: Apache-2.0
"""``approve --re-approvals`` signs exactly the rows that it has shown."""

from argparse import Namespace
from io import StringIO
from pathlib import Path
from typing import Any

import pytest

from quorumseal.artifacts.finder import ArtifactHolder, Sources
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import CoordinatorRefusedError, CoordinatorUnreachableError
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.statements.statements import CheckOutcome, Choice, Decision
from quorumseal.terminal import Look, Screen
from quorumseal.value import replace
from signer_agent.decision.bulk_approval import Row, draw_rows, review_reapprovals, sign_row
from signer_agent.home.errors import NoReceiptError
from tests.stage import releases as stage
from tests.stage.burning import BURNING, DAY, delegation, reapproval, revocation
from tests.stage.examined_product import npm_package
from tests.stage.refusing import refuses
from tests.stage.releases import SHORT, Releases, bytes_of
from tests.stage.simulated_coordinator import Message

NAMES = [f"widget@{version}" for version in SHORT]
NOWHERE = Sources()


@pytest.fixture
def releases(tmp_path: Path) -> Releases:
    made = Releases(tmp_path)
    made.ask()
    return made


@pytest.fixture(scope="module")
def waiting(tmp_path_factory: pytest.TempPathFactory) -> Releases:
    """The same, for tests that only look."""
    made = Releases(tmp_path_factory.mktemp("waiting"))
    made.ask()
    return made


def shown(releases: Releases, person: str = "bob", sources: Sources = NOWHERE) -> tuple[Row, ...]:
    return review_reapprovals(releases.desk(person).agent, sources)


def signed(releases: Releases, rows: tuple[Row, ...], person: str = "bob") -> list[Row]:
    desk = releases.desk(person)
    return [sign_row(desk.agent, desk.person, row) for row in rows]


def folders(at: Path, *versions: str, other: str = "") -> Sources:
    for version in versions:
        folder = at / f"widget@{version}"
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "widget.tar.gz").write_bytes(b"other bytes" if version == other else bytes_of(version))
    return Sources(paths=(at,))


def text(rows: tuple[Row, ...]) -> str:
    out = StringIO()
    draw_rows(Screen(out, StringIO(), look=Look(width=80), err_look=Look()), rows, Namespace(home=None))
    assert all(len(line) <= 80 for line in out.getvalue().splitlines())
    return " ".join(out.getvalue().split())


@pytest.mark.slow
def test_all_that_wait_are_in_one_table_with_what_is_short(
    waiting: Releases,
) -> None:
    rows = shown(waiting)
    assert [row.name for row in rows] == NAMES
    for words in ("wait for your decision: 3", "2 engineering", "the same as approved"):
        assert words in text(rows)
    for person in ("rita", "mallory"):  # who asked, and who has no role
        assert "No re-approval waits for you" in text(shown(waiting, person))


@pytest.mark.slow
def test_each_row_gets_a_signature_of_its_own(releases: Releases) -> None:
    rows = shown(releases)
    assert all(row.stored is not None for row in signed(releases, rows))
    assert len(releases.desk("bob").key.signed) == len(SHORT)
    assert shown(releases) == (), "nothing waits for bob any more"
    for person in ("erin", "carol", "dan"):
        signed(releases, shown(releases, person), person)
    states = {releases.coordinator.state(row.review.request.statement.ceremony) for row in rows}
    assert states == {State.APPROVED}


@pytest.mark.slow
def test_an_approval_says_whether_the_bytes_were_hashed(waiting: Releases, tmp_path: Path) -> None:
    rows = shown(waiting, sources=folders(tmp_path / "dist", "1.0"))
    decisions = [row.draft.statement for row in rows if row.draft]
    outcomes = [each.checks[0].outcome for each in decisions if isinstance(each, Decision)]
    assert outcomes == [CheckOutcome.PASS, CheckOutcome.UNKNOWN, CheckOutcome.UNKNOWN]
    assert "your own copy: the same" in text(rows)


@pytest.mark.slow
def test_every_file_of_every_release_is_named_with_its_digest(waiting: Releases) -> None:
    shown_text = text(shown(waiting))
    for version in SHORT:
        assert digest_of(bytes_of(version)) in shown_text


@pytest.mark.slow
def test_the_requesters_copy_is_not_called_the_signers_own(waiting: Releases, tmp_path: Path) -> None:
    (row, *_) = shown(waiting, sources=folders(tmp_path / "dist", *SHORT))
    findings = row.review.findings
    found = {name: replace(each, holder=ArtifactHolder.REQUESTER) for name, each in findings.found.items()}
    theirs = replace(row, review=replace(row.review, findings=replace(findings, found=found)))
    assert "your own copy: the same" in text((row,))
    assert "your own copy: the same" not in text((theirs,))


@pytest.mark.slow
def test_a_row_that_came_between_is_not_signed(releases: Releases) -> None:
    rows = shown(releases)
    chain = releases.coordinator.chains[releases.ceremonies["1.4"]]
    subjects = chain.ceremony.request.statement.subjects
    request = replace(reapproval(chain, number=300, at=releases.coordinator.now), subjects=subjects)
    releases.coordinator.open(request)
    assert [row.name for row in signed(releases, rows)] == NAMES
    assert [row.name for row in shown(releases)] == ["widget@1.4"]


@pytest.mark.slow
def test_a_row_with_other_bytes_is_not_signed_and_stops_no_other(releases: Releases, tmp_path: Path) -> None:
    rows = shown(releases, sources=folders(tmp_path / "dist", *SHORT, other="1.1"))
    assert "widget@1.1 is not approved here:" in text(rows)
    assert [row.stored is not None for row in signed(releases, rows)] == [True, False, True]
    assert len(releases.desk("bob").key.signed) == 2


@pytest.mark.slow
def test_a_rejection_that_no_veto_made_final_keeps_a_release_out_of_the_one_yes_to_many(
    tmp_path: Path,
) -> None:
    releases = Releases(tmp_path, replace(BURNING, veto=frozenset({"release"})))
    _, rejected, _ = [stored.ceremony for stored in releases.ask()]
    releases.coordinator.decide_as("erin", rejected, choice=Choice.REJECTION)
    rows = shown(releases)
    assert "widget@1.1 is not approved here: erin rejects, and says why" in text(rows)
    assert f"quorumseal review {rejected}" in text(rows)
    assert [row.stored is not None for row in signed(releases, rows)] == [True, False, True]
    assert "bob" not in releases.coordinator.chains[rejected].ceremony.decisions


def test_a_deputy_reads_in_whose_seat_each_approval_is(releases: Releases) -> None:
    absent = delegation("alice", "engineering", "frank", until=releases.coordinator.now + 2 * DAY)
    releases.coordinator.stand(BURNING.seal(absent))
    rows = shown(releases, "frank")
    assert text(rows).count("frank for alice: approval of") == len(SHORT)


def test_an_unsent_rejection_is_not_sent_as_one_of_the_approvals(tmp_path: Path) -> None:
    def is_down(message: Message) -> Any:
        if message.method == "decide":
            raise CoordinatorUnreachableError("coordinator.unreachable", "expected an answer, got none")
        return message.content

    releases = Releases(tmp_path, hostile={"bob": is_down})
    first, *_ = releases.ask()
    with pytest.raises(NoReceiptError):
        releases.desk("bob").decide(first.ceremony, Choice.REJECTION)
    (row, *others) = shown(releases)
    assert "widget@1.0 is not approved here: you signed the rejection of it" in text((row, *others))
    assert [other.refusal for other in others] == [None, None]
    assert sign_row(releases.desk("bob").agent, releases.desk("bob").person, row) == row


@pytest.mark.slow
def test_a_request_that_replaced_another_needs_a_look_of_its_own(releases: Releases) -> None:
    (row, *_) = shown(releases)
    chain = releases.coordinator.chains[releases.ceremonies["1.0"]]
    request = reapproval(chain, number=300, at=releases.coordinator.now)
    request = replace(request, subjects=row.request.subjects, ticket="INC-7")
    releases.coordinator.open(replace(request, supersedes=row.review.request.digest))
    assert "widget@1.0 is not approved here: rita replaced an earlier request" in text(shown(releases))


@pytest.mark.slow
def test_an_unsent_approval_is_not_sent_if_the_files_have_changed(
    tmp_path: Path,
) -> None:
    down = True

    def is_down(message: Message) -> Any:
        if message.method == "decide" and down:
            raise CoordinatorUnreachableError("coordinator.unreachable", "expected an answer, got none")
        return message.content

    releases = Releases(tmp_path, hostile={"bob": is_down})
    releases.ask()
    with pytest.raises(NoReceiptError):
        signed(releases, shown(releases))
    assert "approval of re-approval of widget 1.0, as bob: signed before, and sent again" in text(
        shown(releases)
    )
    down = False
    rows = shown(releases, sources=folders(tmp_path / "dist", "1.0", other="1.0"))
    assert [row.stored is not None for row in signed(releases, rows)] == [False, True, True]


def test_a_file_is_no_folder_of_releases(waiting: Releases, tmp_path: Path) -> None:
    file = tmp_path / "widget.tar.gz"
    file.write_bytes(b"bytes")
    with refuses("usage.arguments", match="has no folder for this release"):
        shown(waiting, sources=Sources(paths=(file,)))


def test_a_row_about_something_else_than_it_names_is_refused(tmp_path: Path) -> None:
    releases = Releases(tmp_path)
    chain = releases.coordinator.chains[releases.ceremonies["1.1"]]
    honest = reapproval(chain, number=300, at=releases.coordinator.now)
    assert honest.subjects != chain.ceremony.request.statement.subjects
    releases.coordinator.open_unasked(honest)
    (row,) = shown(releases)
    assert row.refusal is not None
    assert row.refusal.code == "re_approval.other"


@pytest.mark.slow
def test_one_refused_approval_does_not_stop_the_others(tmp_path: Path) -> None:
    asked = 0

    def refuses_the_second(message: Message) -> Any:
        nonlocal asked
        if message.method == "decide" and not message.reply:
            asked += 1
            if asked == 2:
                raise CoordinatorRefusedError("ceremony.ended")
        return message.content

    releases = Releases(tmp_path, hostile={"bob": refuses_the_second})
    releases.ask()
    assert [row.stored is not None for row in signed(releases, shown(releases))] == [True, False, True]


@pytest.mark.slow
def test_an_outage_leaves_the_rest_unsigned_and_what_was_signed_is_sent_again(tmp_path: Path) -> None:
    down = True

    def is_down(message: Message) -> Any:
        if message.method == "decide" and message.reply and down:
            raise CoordinatorUnreachableError("coordinator.unreachable", "expected an answer, got none")
        return message.content

    releases = Releases(tmp_path, hostile={"bob": is_down})
    releases.ask()
    with pytest.raises(NoReceiptError):
        signed(releases, shown(releases))
    assert len(releases.desk("bob").key.signed) == 1
    down = False
    assert all(row.stored is not None for row in signed(releases, shown(releases)))
    assert len(releases.desk("bob").key.signed) == len(SHORT), "nothing is signed twice"


@pytest.mark.slow
def test_a_release_that_was_taken_back_is_not_approved_anew_for_a_hostile_coordinator(
    releases: Releases,
) -> None:
    """An honest one opens no re-approval of it."""
    coordinator, desk = releases.coordinator, releases.desk("bob")
    release = coordinator.chains[releases.ceremonies["1.0"]].ceremony.request
    asked = revocation(release.digest, number=400, at=coordinator.now)
    taking_back = coordinator.open(replace(asked, version="1.0"))
    for name in ("alice", "erin", "carol", "dan"):
        coordinator.decide_as(name, taking_back)
    assert desk.look(taking_back).ceremony.state is State.APPROVED
    (refused, *others) = signed(releases, shown(releases))
    assert refused.stored is None
    assert str(refused.refusal) == "widget 1.0 was taken back"
    assert all(row.stored for row in others)


@pytest.mark.slow
def test_all_in_a_reapproval_is_new_and_no_yes_to_many_covers_an_alarm(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    releases = Releases(tmp_path)
    packages = {"2.0": npm_package("2.0", "node steal.js"), "2.1": npm_package("2.1"), "2.2": b"plain"}
    monkeypatch.setattr(stage, "bytes_of", packages.get)
    for number, (version, package) in enumerate(packages.items(), start=200):
        releases.release(version, stage.RESTING, number)
        (tmp_path / f"widget@{version}").mkdir()
        (tmp_path / f"widget@{version}" / "widget.tar.gz").write_bytes(package)
    releases.ask()
    agent, sources = releases.desk("bob").agent, Sources(paths=(tmp_path,))
    asked, unasked = (review_reapprovals(agent, sources, is_confirmed=yes)[-3:] for yes in (False, True))
    assert [row.refusal and row.refusal.code for row in asked] == ["decision.alone", None, None]
    assert "│ follow-redirects" in text(asked)
    assert [row.refusal and row.refusal.code for row in unasked] == [
        "decision.alone",
        "decision.warnings",
        None,
    ]
