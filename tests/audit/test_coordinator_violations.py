# SPDX-License-Identifier: Apache-2.0
"""A hostile pen writes what witnesses take, and no honest coordinator would."""

from collections.abc import Callable
from contextlib import suppress
from random import Random

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.rules.key_blocks import keys_of
from quorumseal.rules.notes import Extension, KeyBlock, RequestNotes
from tests.audit.harness import AuditHarness, ask, check
from tests.harness.documents import DAY, HOUR, MINUTE, approval, rejection, sign, subject
from tests.harness.in_memory_org import ROLES, witnessed_log
from tests.harness.keys import secret
from tests.harness.table_tests import for_each_row


def force_approvals(office: AuditHarness, asked: Request, by: str = "alice carol") -> Request:
    for label in by.split():
        office.force(
            "statement", approval(label, asked, office.now, ROLES, notes=office.found()).to_json(), asked
        )
    return asked


def force_commit(office: AuditHarness, asked: Request) -> None:
    office.force("commit", None, asked)
    office.force("status", {"head": office.state.ledger.head})


def force_request(office: AuditHarness, asked: Request) -> Request:
    office.force("statement", sign(asked, asked.signer).to_json(), asked)
    return asked


def skip_veto_window(office: AuditHarness) -> None:
    force_commit(office, office.approve(office.ask("rita", "break-glass")))


def count_late_approval(office: AuditHarness) -> None:
    asked = office.approve(office.ask(notes=RequestNotes(deadline=office.now + HOUR).to_json()), "alice")
    office.now += 2 * HOUR
    force_commit(office, force_approvals(office, asked, "carol"))


def count_blocked_key(office: AuditHarness) -> None:
    office.block("dan", "alice bob")
    force_commit(office, force_approvals(office, office.ask(), "alice dan"))


def exceed_quota(office: AuditHarness) -> None:
    for version in "123":
        office.release(version, "break-glass")
    force_request(office, office.draft("rita", "break-glass", "4"))


def take_other_bytes(office: AuditHarness) -> None:
    office.release()
    force_request(office, office.draft(artifacts=(subject(content=b"other"),)))


def withhold_commit(office: AuditHarness) -> None:
    asked = force_approvals(office, office.ask())
    office.now += HOUR
    force_commit(office, asked)


def abort_despite_quorum(office: AuditHarness) -> None:
    office.force("abort", {"ending": "expired"}, force_approvals(office, office.ask()))


def ignore_veto(office: AuditHarness) -> None:
    asked = office.ask()
    office.force("statement", rejection("carol", asked, office.now, ROLES).to_json(), asked)


def ignore_deadline(office: AuditHarness) -> None:
    office.ask()
    office.now += 4 * DAY
    office.force("status", {"head": office.state.ledger.head})


def ignore_successor(office: AuditHarness) -> None:
    first = office.ask()
    force_request(
        office, office.draft(notes=RequestNotes(deadline=office.now + DAY, supersedes=first.digest).to_json())
    )


def ignore_rival(office: AuditHarness) -> None:
    office.ask("bob", artifacts=(subject(content=b"other"),))
    force_commit(office, force_approvals(office, office.ask()))


def park_veto(office: AuditHarness) -> None:
    asked = office.ask()
    office.force("note", rejection("carol", asked, office.now, ROLES).to_json(), asked)


def note_extension(signer: str, by: str) -> Callable[[AuditHarness], object]:
    def write(office: AuditHarness) -> None:
        asked = office.ask()
        said = Extension(
            signer=signer, signed_at=office.now, request=asked.digest, deadline=office.now + 5 * DAY
        )
        office.force("note", sign(said, by).to_json(), asked)

    return write


def skip_daily_status(office: AuditHarness) -> None:
    office.now += 2 * DAY
    office.ask()
    office.ask(version="2.0")


ATTACKS = [
    (
        skip_veto_window,
        "veto-window",
        "committed the break-glass of widget@1.0, though a veto was open until",
    ),
    (
        count_late_approval,
        "admitted committed",
        "carol's approval of widget@1.0, though the deadline had passed",
    ),
    (count_blocked_key, "admitted committed", "with an approval by a blocked key"),
    (exceed_quota, "admitted", "the quota of break-glass was used up"),
    (take_other_bytes, "admitted", "approved with other bytes"),
    (withhold_commit, "withheld", "withheld the commit of widget@1.0"),
    (abort_despite_quorum, "aborted", "as expired, though that had its quorum"),
    (
        lambda o: o.force("abort", {"ending": "rejected"}, o.ask()),
        "aborted",
        "as rejected, though that was still open",
    ),
    (ignore_veto, "left-open", "left widget@1.0 open, though that was rejected"),
    (ignore_deadline, "left-open", "though that was expired"),
    (ignore_successor, "left-open", "though that was superseded"),
    (ignore_rival, "left-open", "though that was superseded"),
    (park_veto, "parked", "carol's rejection about widget@1.0 into a note"),
    (note_extension("rita", by="log"), "forged", "in rita's name"),
    (note_extension("rita", by="bob"), "forged", "in rita's name"),
    (note_extension("bob", by="bob"), "note", "only the requester may extend"),
    (lambda o: o.force("note", {"cosigned": "\x1b[2J"}), "note", "does not count"),
    (lambda o: o.force("commit", None, force_approvals(o, o.ask())), "status", "withheld a status entry"),
    (skip_daily_status, "status", "withheld a status entry"),
]


@pytest.mark.slow
def test_hourly_status_entries_are_no_breach_and_only_the_daily_one_is_demanded() -> None:
    office = AuditHarness(log=witnessed_log("alice ci"))
    for _ in range(48):
        office.wait(HOUR)
        office.look("ci")
    office.now += 5 * HOUR
    office.ask()
    assert sum(logged.entry.type == "status" for logged in office.store.entries) == 49
    assert check(office).exit == 0


@pytest.mark.slow
@for_each_row("attack, codes, words", ATTACKS, ids=lambda row: row[2])
def test_each_breach_of_the_coordinator_is_named(
    attack: Callable[[AuditHarness], object], codes: str, words: str
) -> None:
    attack(office := AuditHarness())
    answer = check(office)
    assert (answer.exit, answer.out.startswith("✗ acme's coordinator broke its rules")) == (3, True)
    assert words in answer.text
    assert [each["code"] for each in ask(office, "breaches")] == codes.split()


def test_a_request_that_stays_open_after_its_requester_was_blocked_is_a_breach() -> None:
    office = AuditHarness()
    request = office.ask("rita")
    keys = keys_of("rita", office.state.policy, office.state.root)
    block = KeyBlock(signer="rita", signed_at=office.now, policy=request.policy, owner="rita", keys=keys)
    office.force("note", sign(block, "rita").to_json())
    (breach,) = ask(office, "breaches")
    assert breach["code"] == "left-open"
    assert "left widget@1.0 open, though that was void" in breach["says"]


def test_a_flood_of_one_breach_hides_no_other() -> None:
    office = AuditHarness()
    for number in range(150):
        office.force("note", {"junk": number})
    park_veto(office)
    *flood, last = ask(office, "breaches")
    assert (len(flood), last["code"]) == (100, "parked")
    assert "more of this kind" in flood[-1]["says"]


def act_at_random(office: AuditHarness, random: Random) -> None:
    who, version = random.choice(["alice", "bob", "carol", "dan", "rita"]), random.choice("1234")
    asked = random.choice([*office.state.open.values()]).request if office.state.open else None
    match random.randrange(20):
        case 0 | 1 | 2 | 3:
            notes = RequestNotes(
                deadline=office.now + DAY,
                supersedes=asked.digest if asked and random.random() < 0.3 else None,
            )
            action = random.choice(["release", "release", "break-glass", "hold", "revoke"])
            office.ask(who, action, version, notes=notes.to_json())
        case 4 if asked:
            office.reject(asked, who)
        case 5 if asked:
            office.declare(Extension, asked.signer, request=asked.digest, deadline=office.now + 2 * DAY)
        case 6 | 7:
            office.wait(random.choice([MINUTE, 11 * MINUTE, 5 * HOUR, 2 * DAY]))
        case 8 | 9:
            office.look()
        case 10:
            office.block("dan", who) if random.random() < 0.3 else office.change()
        case _ if asked:
            office.approve(asked, who)
        case _:
            pass


@pytest.mark.slow
@for_each_row("seed", range(8))
def test_an_honest_coordinator_is_never_accused_whatever_people_do_and_however_long_it_is_away(
    seed: int,
) -> None:
    office, random = AuditHarness(), Random(seed)
    for _ in range(200):
        with suppress(QuorumsealError):
            act_at_random(office, random)
        office.wait(0 * MINUTE)
    assert office.state.size > 50
    assert ask(office, "breaches") == []


def release_under_unreadable_settings(office: AuditHarness) -> None:
    office.change_by_newer_version()
    force_commit(office, force_approvals(office, office.force_request()))


def release_with_unreadable_notes(office: AuditHarness) -> None:
    force_commit(office, force_approvals(office, office.force_request(notes={"future_field": 1})))


def log_a_statement_of_a_newer_type(office: AuditHarness) -> None:
    payload = write_payload(office.draft()).replace(b"/request/v1", b"/future/v1")
    office.force("note", sign_payload(payload, secret("rita")).to_json())


@pytest.mark.parametrize(
    ("story", "content"),
    [
        (release_under_unreadable_settings, "the settings of a policy"),
        (release_with_unreadable_notes, "notes that rita signed"),
        (log_a_statement_of_a_newer_type, "a statement that rita signed"),
    ],
)
def test_unreadable_content_makes_the_audit_incomplete_and_is_no_breach(
    story: Callable[[AuditHarness], None], content: str
) -> None:
    office = AuditHarness()
    story(office)
    answer = check(office)
    assert (answer.exit != 0, ask(office, "breaches")) == (True, [])
    assert f"This version cannot read {content}, so the audit is incomplete" in answer.text


UNKNOWN = {"future_field": 1}


def skip_veto_window_of_unreadable_request(office: AuditHarness) -> None:
    force_commit(office, force_approvals(office, office.force_request("rita", "break-glass", notes=UNKNOWN)))


def exceed_quota_with_unreadable_request(office: AuditHarness) -> None:
    for version in "123":
        office.release(version, "break-glass")
    office.force_request("rita", "break-glass", "4", notes=UNKNOWN)


def count_blocked_key_for_unreadable_request(office: AuditHarness) -> None:
    office.block("dan", "alice bob")
    force_commit(office, force_approvals(office, office.force_request(notes=UNKNOWN), "alice dan"))


def admit_unreadable_approval_after_rejection(office: AuditHarness) -> None:
    request = office.reject(office.ask(), "bob")
    office.force("statement", approval("bob", request, office.now, ROLES, notes=UNKNOWN).to_json(), request)


def ignore_veto_of_unreadable_request(office: AuditHarness) -> None:
    request = office.force_request(notes=UNKNOWN)
    office.force("statement", rejection("carol", request, office.now, ROLES).to_json(), request)


def replace_and_expire_as_a_newer_coordinator_may(office: AuditHarness) -> None:
    first = office.force_request(notes=UNKNOWN)
    second = office.force_request(notes=UNKNOWN | {"supersedes": first.digest})
    office.force("abort", {"ending": "superseded"}, first)
    office.force("abort", {"ending": "expired"}, second)


@pytest.mark.parametrize(
    ("story", "codes"),
    [
        (skip_veto_window_of_unreadable_request, ["veto-window"]),
        (exceed_quota_with_unreadable_request, ["admitted"]),
        (count_blocked_key_for_unreadable_request, ["admitted", "committed"]),
        (admit_unreadable_approval_after_rejection, ["admitted"]),
        (ignore_veto_of_unreadable_request, ["left-open"]),
        (replace_and_expire_as_a_newer_coordinator_may, []),
    ],
)
def test_unreadable_notes_hide_no_breach_of_a_rule_that_does_not_read_them(
    story: Callable[[AuditHarness], None], codes: list[str]
) -> None:
    story(office := AuditHarness())
    assert [breach["code"] for breach in ask(office, "breaches")] == codes


def test_unreadable_notes_of_a_cancellation_or_block_leave_the_audit_complete() -> None:
    office = AuditHarness()
    office.declare(Rejection, "rita", request=office.ask().digest, roles=frozenset(), notes=UNKNOWN)
    office.look()
    answer = check(office)
    assert answer.exit == 0
    assert "cannot read the notes of a rejection or block that rita signed" in answer.text
    office.block("dan", "alice bob", notes=UNKNOWN)
    assert "incomplete" not in check(office).text


def test_the_audit_names_a_renewal_and_reports_a_false_one_as_a_breach() -> None:
    office = AuditHarness()
    request = office.approve(office.ask(), "alice", notes={})
    original = office.case(request).ceremony.decisions[0].decision.digest
    office.change()
    resumed = office.approve(office.resume(request), "alice", "engineering", notes={"renews": original})
    rows = ask(office, "approvals")
    assert ([row["renews"] for row in rows], ask(office, "breaches")) == ([None, original], [])
    assert rows[1]["says"].endswith("by renewing an earlier approval without a new review")
    false = approval("carol", resumed, office.now, "security", notes={"renews": original})
    office.force("statement", false.to_json(), resumed)
    force_commit(office, resumed)
    (breach,) = ask(office, "breaches")
    assert "It took carol's approval" in breach["says"]
