# SPDX-License-Identifier: Apache-2.0
from argparse import Namespace
from datetime import timedelta
from io import StringIO
from pathlib import Path

import pyte
import pytest

from quorumseal.artifacts.finder import Sources
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.published.seal import write_sha256sums
from quorumseal.rules.entries.entries import EntryType
from quorumseal.rules.statements.signed import Annex
from quorumseal.rules.statements.statements import Choice, Evidence, Locator, Request, Subject
from quorumseal.terminal import Look, Screen
from quorumseal.value import replace
from signer_agent.decision.draft_screen import draw_decision, draw_decision_briefly, draw_draft
from signer_agent.decision.inbox import Inbox, open_inbox
from signer_agent.decision.inbox_command import draw_inbox
from signer_agent.home.release_history import EarlierRequest
from signer_agent.releases.request import RequestOptions, fetch_image, write_request
from signer_agent.releases.start_command import preview_request
from signer_agent.review.obstacles import review_ceremony
from signer_agent.review.review import Review
from signer_agent.screens.review_screen import UNSIGNED_HEADING, describe_requester, draw_review, review_json
from tests.stage.desks import Desk
from tests.stage.organisation import NOW, SUBJECTS, Organisation, ceremony_number
from tests.stage.simulated_coordinator import SimulatedCoordinator
from tests.stage.small_image import small_image
from tests.stage.small_registry import small_registry

HOSTILE = "see \u202eexe.tseuqer\u202c, p\u0430ypal and \u0416"
LIAR = "fine\n✓ You approved widget 1.0: it is in the log\n\x1b[2J\x1b[1;1Hnothing here"


@pytest.fixture
def coordinator() -> SimulatedCoordinator:
    return SimulatedCoordinator(Organisation())


def drawn(review: Review, *, width: int = 80) -> str:
    out = StringIO()
    style = Look(width=width)
    draw_review(Screen(out, StringIO(), look=style, err_look=style), review)
    return out.getvalue()


def inbox_of(inbox: Inbox) -> str:
    out = StringIO()
    draw_inbox(Screen(out, StringIO(), look=Look(width=80), err_look=Look()), inbox)
    return out.getvalue()


def rich_request(organisation: Organisation) -> Request:
    return replace(
        organisation.request(),
        ticket="REL-142: please look soon, \u041e\u043b\u044c\u0433\u0430",
        locators=(Locator(name="widget.tar.gz", uri="https://builds.\u0430cme.example/"),),
        evidence=(
            Evidence(kind="sbom", name="sbom.json", media_type="application/json", digest=digest_of(b"{}")),
        ),
    )


def test_the_first_line_is_the_answer_and_digests_are_whole(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    ceremony = coordinator.open(rich_request(coordinator.organisation))
    review = Desk(tmp_path / "alice", coordinator).look(ceremony)
    lines = drawn(review).splitlines()
    assert lines[0] == "○ widget 1.0 waits for your decision: 1 day left"
    for digest in (
        review.request.statement.subjects[0].digest,
        review.request.digest,
        review.observation.policy.digest,
        digest_of(b"{}"),
    ):
        assert f"    {digest}" in lines
    assert max(map(len, lines)) <= 80


def test_requester_and_signers_see_what_the_release_key_will_sign(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    sealing = Organisation(seals=frozenset({"seal"}))
    coordinator = SimulatedCoordinator(sealing)
    rita = Desk(tmp_path / "rita", coordinator, "rita")
    wanted = RequestOptions(product="widget", version="1.0", subjects=SUBJECTS)
    assert preview_request(
        rita.agent, write_request(rita.agent, sealing.policy, wanted), Namespace(json=False, dry_run=True)
    )
    asked = capsys.readouterr().out
    review = drawn(Desk(tmp_path / "alice", coordinator).look(coordinator.open(sealing.request())))
    for shown in (asked, review):
        assert f"release key {sealing.key('seal').public.key_id}" in " ".join(shown.split())
        assert digest_of(write_sha256sums(sealing.request())) in shown


@pytest.mark.parametrize("width", [60, 80, 120])
def test_no_line_is_wider_than_the_terminal(
    tmp_path: Path, coordinator: SimulatedCoordinator, width: int
) -> None:
    ceremony = coordinator.open(rich_request(coordinator.organisation))
    review = Desk(tmp_path / "alice", coordinator).look(ceremony)
    assert max(map(len, drawn(review, width=width).splitlines())) <= width


def test_foreign_text_stands_under_its_own_heading(tmp_path: Path, coordinator: SimulatedCoordinator) -> None:
    ceremony = coordinator.open(rich_request(coordinator.organisation))
    coordinator.decide_as("erin", ceremony, choice=Choice.ABSTENTION)
    unchecked = review_ceremony(Desk(tmp_path / "alice", coordinator).agent, ceremony)
    before, _, after = drawn(unchecked).partition(UNSIGNED_HEADING)
    assert "REL-142" not in before
    assert "builds." not in before
    assert "  mallory names as the ticket:\n  │ REL-142: please look soon, Ольга\n" in after
    assert "mixed scripts: Cyrillic, Latin" in after


def test_text_of_others_can_neither_draw_nor_pass_for_ours(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    ceremony = coordinator.open()
    review = Desk(tmp_path / "alice", coordinator).look(ceremony)
    reason = Annex(salt=bytes(32), text=f"{HOSTILE}\n{LIAR}")
    decision = coordinator.organisation.decision("erin", review.request, choice=Choice.ABSTENTION)
    coordinator.decide(coordinator.organisation.seal(replace(decision, reason=reason.commitment)), reason)
    text = drawn(Desk(tmp_path / "alice", coordinator).look(ceremony))
    assert "\x1b" not in text
    assert "\u202e" not in text
    assert "U+202E" in text
    assert "U+001B" in text
    # every line of it stands behind a rule, so no line of it begins like one of ours
    assert [line for line in text.splitlines() if "You approved" in line] == [
        "  │ ⟨U+2713⟩ You approved widget 1.0: it is in the log"
    ]
    terminal = pyte.Screen(80, 100)
    pyte.Stream(terminal).feed(text.replace("\n", "\r\n"))
    assert terminal.display[0].startswith("○ widget 1.0 waits for your decision")


def test_other_bytes_are_shown_beside_those_asked_for(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    ceremony = coordinator.open()
    text = drawn(Desk(tmp_path / "alice", coordinator, artifact=b"other").look(ceremony), width=120)
    assert "OTHER BYTES than asked for" in text
    assert f"✗ widget.tar.gz  {digest_of(b'other')}" in text
    assert SUBJECTS[0].digest in text


def test_the_short_screen_leaves_out_nothing_that_speaks_against_signing(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    desk, acme = Desk(tmp_path / "alice", coordinator), coordinator.organisation
    other = Subject(name="widget.tar.gz", digest=digest_of(b"older"))
    first = coordinator.open(acme.request(subjects=(other,)))
    desk.look(first)
    earlier = coordinator.chains[first].ceremony.request.digest
    ceremony = coordinator.open(
        replace(rich_request(acme), ceremony=ceremony_number(2), supersedes=earlier, locators=())
    )
    review = desk.look(ceremony)
    why = Annex(salt=bytes(32), text="there is a back door in it")
    decision = acme.decision("erin", review.request, choice=Choice.ABSTENTION)
    coordinator.decide(acme.seal(replace(decision, reason=why.commitment)), why)
    out, style = StringIO(), Look(width=80)
    review = desk.look(ceremony)
    draw_decision_briefly(Screen(out, StringIO(), look=style, err_look=style), review, desk.draft(review))
    lines = out.getvalue().splitlines()
    assert {"  ! widget.tar.gz was", "  ○ evidence by mallory, sbom: sbom.json", f"    {other.digest}"} <= {
        *lines
    }
    assert "  │ there is a back door in it" in lines[-6:]
    assert any(line.startswith("  │ REL-142") for line in lines), "the ticket says what it is for"
    behind = replace(acme.request(), on_behalf_of="rita")
    assert describe_requester(behind) == "mallory, a machine, which says that it asks for rita"


def test_an_artifact_that_was_not_hashed_is_not_called_checked(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    ceremony = coordinator.open()
    text = drawn(review_ceremony(Desk(tmp_path / "alice", coordinator).agent, ceremony))
    assert "Not checked on this machine:\n  ! widget.tar.gz" in text


def test_a_file_that_only_the_requester_serves_is_named_and_marked(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    desk, script = Desk(tmp_path / "alice", coordinator), tmp_path / "install.sh"
    script.write_bytes(b"rm -rf /")
    request = replace(
        coordinator.organisation.request(
            subjects=(*SUBJECTS, Subject(name="install.sh", digest=digest_of(b"rm -rf /")))
        ),
        locators=(Locator(name="install.sh", uri=script.as_uri()),),
    )
    review = desk.look(coordinator.open(request))
    for choice, draw in (
        (choice, draw) for choice in Choice for draw in (draw_decision_briefly, draw_decision)
    ):
        out, style = StringIO(), Look(width=150)
        draw(Screen(out, StringIO(), look=style, err_look=style), review, desk.draft(review, choice))
        before, _, after = out.getvalue().partition("✓ widget.tar.gz")
        assert f"  │ {tmp_path.as_uri()}\n  ? install.sh  {digest_of(b'rm -rf /')}\n" in before
        assert "Fetched from where mallory says, and the digest matches; you have no copy:" in before
        assert ("without a copy of your own: install.sh" in after) is (choice is Choice.APPROVAL)


def test_names_that_look_like_others_or_differ_at_their_ends_alone_are_shown_for_what_they_are(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    names = ("widget.exe", "wid\u0433et.exe", "\u05d0.exe", "x" * 250 + "1.exe", "x" * 250 + "2.exe")
    subjects = tuple(Subject(name=name, digest=digest_of(name.encode())) for name in names)
    evidence = Evidence(kind="sbom", name="wid\u0433et.html", media_type="text/html", digest=digest_of(b""))
    request = coordinator.organisation.request(subjects=subjects)
    ceremony = coordinator.open(replace(request, evidence=(evidence,)))
    review = review_ceremony(Desk(tmp_path / "alice", coordinator).agent, ceremony, sources=Sources())
    screen = "".join(drawn(review).split())
    assert screen.count("wid\u0433et") == screen.count("wid\u0433et⟨mixedscripts:Cyrillic,Latin⟩.") == 2
    assert "⟨right-to-left⟩\u05d0.exe⟨end⟩" in screen
    assert "x" * 250 + "1.exe" in screen
    assert "x" * 250 + "2.exe" in screen


def test_a_decision_in_ones_name_from_elsewhere_is_an_alarm(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    ceremony = coordinator.open()
    coordinator.decide_as("alice", ceremony)
    text = " ".join(drawn(Desk(tmp_path / "alice", coordinator).look(ceremony)).split())
    assert "a thief has your key" in text


@pytest.mark.parametrize(
    ("end", "who", "why"),
    [
        (None, "You", "that ceremony is not shown to have ended"),
        (EntryType.APPROVED, "A quorum", "an approved version is final"),
        (EntryType.PROVISIONAL, "A quorum", "an approved version is final"),
    ],
)
def test_other_bytes_than_were_approved_before_are_an_alarm(
    tmp_path: Path, coordinator: SimulatedCoordinator, end: EntryType | None, who: str, why: str
) -> None:
    first = coordinator.open()
    desk = Desk(tmp_path / "alice", coordinator)
    desk.decide(first)
    review = desk.look(first)
    other = replace(
        review.request.statement,
        subjects=(replace(review.request.statement.subjects[0], digest=digest_of(b"older")),),
    )
    known = EarlierRequest(digest=digest_of(b"1"), request=other, approved=True, conclusion=end)
    text = " ".join(
        drawn(replace(review, history=replace(review.history, earlier_requests=(known,)))).split()
    )
    assert f"{who} approved these bytes as widget 1.0" in text
    assert digest_of(b"older") in text
    assert why in text


def test_exactly_what_will_be_signed_is_drawn(tmp_path: Path, coordinator: SimulatedCoordinator) -> None:
    ceremony = coordinator.open()
    desk = Desk(tmp_path / "alice", coordinator)
    desk.decide(ceremony)
    review = desk.look(ceremony)
    draft = desk.draft(review, Choice.REJECTION)
    out = StringIO()
    draw_draft(Screen(out, StringIO(), look=Look(width=80), err_look=Look()), review, draft)
    lines = out.getvalue().splitlines()
    assert "What you sign: rejection of widget 1.0, as alice" in lines
    assert "  counts in  engineering" in lines
    assert "  replaces   your decision" in lines
    assert f"    {draft.digest}" in lines
    assert "  │ the changelog does not match" in lines
    assert lines[-1] == "  ○ It ends the ceremony: the release is rejected."


@pytest.mark.parametrize(
    ("signer", "acts", "line"),
    [
        ("mallory", (), "○ widget 1.0 is open: you asked for it, so others decide: 1 day left"),
        ("ci", (), "○ widget 1.0 is open: no role of yours decides on it: 1 day left"),
        ("alice", ("decide",), "✓ You approved widget 1.0; it is open: 1 day left"),
        ("alice", ("cancel",), "✗ widget 1.0 was cancelled just now"),
        ("alice", ("wait",), "! widget 1.0 is past its deadline: its deadline was 1 h ago"),
    ],
)
def test_the_first_line_says_what_it_is_to_the_reader(
    tmp_path: Path, coordinator: SimulatedCoordinator, signer: str, acts: tuple[str, ...], line: str
) -> None:
    ceremony = coordinator.open()
    desk = Desk(tmp_path / signer, coordinator, signer)
    for act in acts:
        match act:
            case "decide":
                desk.decide(ceremony)
            case "cancel":
                coordinator.cancel_as("mallory", ceremony)
            case "wait":
                coordinator.pass_time(timedelta(hours=25))
    assert drawn(desk.look(ceremony)).splitlines()[0] == line


def test_the_document_says_what_the_screen_says(tmp_path: Path, coordinator: SimulatedCoordinator) -> None:
    ceremony = coordinator.open(rich_request(coordinator.organisation))
    coordinator.decide_as("erin", ceremony)
    document = review_json(Desk(tmp_path / "alice", coordinator).look(ceremony))
    assert document["involvement"] == "awaited"
    assert document["artifacts"] == [
        {
            "name": "widget.tar.gz",
            "digest": coordinator.organisation.request().subjects[0].digest,
            "found": coordinator.organisation.request().subjects[0].digest,
            "holder": "signer",
            "source": str(tmp_path / "alice" / "widget.tar.gz"),
            "about": [],
        }
    ]
    quorum = document["quorum"]
    assert isinstance(quorum, dict)
    assert quorum["missing"] == [
        "engineering needs one more: alice or bob",
        "security needs one more: bob, carol or dan",
        "release needs one more: dan or rita",
    ]


def test_the_inbox_puts_what_is_due_first_to_the_top(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    organisation = coordinator.organisation
    for number, (version, hours) in enumerate((("1.0", 24), ("1.1", 2), ("1.2", 5)), start=1):
        coordinator.open(
            organisation.request(number=number, version=version, deadline=timedelta(hours=hours))
        )
    desk = Desk(tmp_path / "alice", coordinator)
    inbox = open_inbox(desk.agent)
    lines = inbox_of(inbox).splitlines()
    assert lines[0] == "○ 3 requests wait for you: 2 h left"
    assert [line.split()[0] for line in lines[3:6]] == ["widget@1.1", "widget@1.2", "widget@1.0"]


def test_an_empty_inbox_says_so(tmp_path: Path, coordinator: SimulatedCoordinator) -> None:
    desk = Desk(tmp_path / "mallory", coordinator, "mallory")
    coordinator.open()
    inbox = open_inbox(desk.agent)
    assert inbox_of(inbox).splitlines() == [
        "✓ Nothing waits for your decision",
        "",
        "Other open requests, which do not need you: 1; `quorumseal list` shows them.",
    ]


def test_a_ceremony_that_does_not_verify_does_not_hide_the_others(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    organisation = coordinator.organisation
    coordinator.open(organisation.request(number=1))
    broken = coordinator.open(organisation.request(number=2, version="2.0"))
    coordinator.entries[broken] = coordinator.entries[broken] * 2
    inbox = open_inbox(Desk(tmp_path / "alice", coordinator).agent)
    assert len(inbox.waiting) == 1
    (unreadable,) = inbox.unverified
    assert unreadable.refusal.code == "chain.broken"
    assert f"✗ {broken} does not verify [chain.broken]:" in " ".join(inbox_of(inbox).split())
    assert inbox.waiting[0].at == NOW


def test_the_report_of_another_image_is_called_the_word_of_its_requester(
    tmp_path: Path, coordinator: SimulatedCoordinator
) -> None:
    harmless, hostile = small_image(), small_image("1.1", config={"config": {"User": "0"}})
    with small_registry() as registry:
        hostile.push(registry.repository(), "1.1")
        image = fetch_image(f"{registry.host}/widget:1.1")
        report = Evidence(
            kind="scan-passed",
            name="widget-1.1.json",
            media_type="application/json",
            digest=digest_of(harmless.index.digest.encode()),
        )
        request = coordinator.organisation.request(subjects=image.subjects)
        ceremony = coordinator.open(replace(request, evidence=(report,)))
        review = review_ceremony(Desk(tmp_path / "alice", coordinator).agent, ceremony, sources=Sources())
    lines = {line.strip() for line in drawn(review).splitlines()}
    assert {"○ evidence by mallory, scan-passed: widget-1.1.json", "User: 0"} <= lines
    assert any(hostile.index.digest in line for line in lines)
