# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit detects entries which witnesses accept but an honest coordinator never writes."""

import re
from collections.abc import Callable
from contextlib import suppress
from random import Random

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.statements import Rejection, Request
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.replay.key_blocks import keys_of
from quorumseal.statements.notes import Extension, KeyBlock, RequestNotes
from tests.auditor.forced_entries import count_blocked_key, force_approvals, force_commit
from tests.auditor.harness import ask, auditable_org, check
from tests.harness.agents import branch_of
from tests.harness.documents import DAY, HOUR, MINUTE, approval, rejection, sign, subject
from tests.harness.in_memory_org import ROLES, InMemoryOrg, witnessed_log
from tests.harness.keys import secret
from tests.harness.publishers import with_targets


def force_request(org: InMemoryOrg, asked: Request) -> Request:
    org.force("statement", sign(asked, asked.signer).to_json(), asked)
    return asked


def skip_veto_window(org: InMemoryOrg) -> None:
    force_commit(org, org.approve(org.submit_request("rita", "break-glass")))


def count_late_approval(org: InMemoryOrg) -> None:
    asked = org.approve(org.submit_request(notes=RequestNotes(deadline=org.now + HOUR).to_json()), "alice")
    org.now += 2 * HOUR
    force_commit(org, force_approvals(org, asked, "carol"))


def exceed_quota(org: InMemoryOrg) -> None:
    for version in "123":
        org.release(version, "break-glass")
    force_request(org, org.draft("rita", "break-glass", "4"))


def take_other_bytes(org: InMemoryOrg) -> None:
    org.release()
    force_request(org, org.draft(artifacts=(subject(content=b"other"),)))


def withhold_commit(org: InMemoryOrg) -> None:
    asked = force_approvals(org, org.submit_request())
    org.now += HOUR
    force_commit(org, asked)


def abort_despite_quorum(org: InMemoryOrg) -> None:
    org.force("abort", {"ending": "expired"}, force_approvals(org, org.submit_request()))


def ignore_veto(org: InMemoryOrg) -> None:
    asked = org.submit_request()
    org.force("statement", rejection("carol", asked, org.now, ROLES).to_json(), asked)


def ignore_deadline(org: InMemoryOrg) -> None:
    org.submit_request()
    org.now += 4 * DAY
    org.force("status", {"head": org.state.witness_state.head})


def ignore_called_off_emergency(org: InMemoryOrg) -> None:
    regular = org.submit_request()
    notes = RequestNotes(deadline=org.now + DAY, escalates=regular.digest)
    org.submit_request("bob", "break-glass", notes=notes.to_json())
    org.force("statement", rejection("rita", regular, org.now, ROLES).to_json(), regular)
    org.force("abort", {"ending": "cancelled"}, regular)


def ignore_rival(org: InMemoryOrg) -> None:
    org.submit_request("bob", artifacts=(subject(content=b"other"),))
    force_commit(org, force_approvals(org, org.submit_request()))


def park_veto(org: InMemoryOrg) -> None:
    asked = org.submit_request()
    org.force("note", rejection("carol", asked, org.now, ROLES).to_json(), asked)


def note_extension(signer: str, by: str) -> Callable[[InMemoryOrg], object]:
    def write(org: InMemoryOrg) -> None:
        asked = org.submit_request()
        said = Extension(signer=signer, signed_at=org.now, request=asked.digest, deadline=org.now + 5 * DAY)
        org.force("note", sign(said, by).to_json(), asked)

    return write


def skip_daily_status(org: InMemoryOrg) -> None:
    org.now += 2 * DAY
    org.submit_request()
    org.submit_request(version="2.0")


ATTACKS = [
    (
        skip_veto_window,
        "veto-window",
        "approved the break-glass release of widget@1.0, although it could be vetoed until",
    ),
    (
        count_late_approval,
        "admitted approved",
        "carol's approval of widget@1.0, although the deadline had passed",
    ),
    (count_blocked_key, "admitted approved", "using an approval from a blocked key"),
    (
        lambda org: force_approvals(org, org.submit_request(), "bob/phone"),
        "admitted",
        "a passkey approved before anyone but the requester had approved on a computer",
    ),
    (exceed_quota, "admitted", "the quota of break-glass releases was used up"),
    (take_other_bytes, "admitted", "approved with different files"),
    (withhold_commit, "withheld", "withheld the approval of widget@1.0"),
    (abort_despite_quorum, "aborted", "as expired, although the request had reached quorum"),
    (
        lambda o: o.force("abort", {"ending": "rejected"}, o.submit_request()),
        "aborted",
        "as rejected, although the request was still open",
    ),
    (ignore_veto, "left-open", "left widget@1.0 open, although the request was rejected"),
    (ignore_deadline, "left-open", "although the request was expired"),
    (ignore_called_off_emergency, "left-open", "although the request was canceled"),
    (ignore_rival, "left-open", "although the request was superseded"),
    (park_veto, "parked", "carol's rejection for widget@1.0 as a note"),
    (note_extension("rita", by="log"), "forged", "in rita's name"),
    (note_extension("rita", by="bob"), "forged", "in rita's name"),
    (note_extension("ci", by="ci"), "note", "only the requester or an approver can extend"),
    (lambda o: o.force("note", {"cosigned": "\x1b[2J"}), "note", "a note that is invalid"),
    (
        lambda o: o.force("commit", None, force_approvals(o, o.submit_request())),
        "status",
        "withheld a status entry",
    ),
    (skip_daily_status, "status", "withheld a status entry"),
]


@pytest.mark.slow
def test_hourly_status_entries_and_a_gap_of_a_few_hours_are_not_violations() -> None:
    org = auditable_org(log=witnessed_log("alice ci"))
    for _ in range(48):
        org.wait(HOUR)
        org.cosign_checkpoint("ci")
    org.now += 5 * HOUR
    org.submit_request()
    assert sum(logged.entry.type == "status" for logged in org.store.entries) == 49
    assert check(org).exit == 0


@pytest.mark.slow
@pytest.mark.parametrize(("attack", "codes", "words"), ATTACKS, ids=[row[2] for row in ATTACKS])
def test_each_kind_of_coordinator_rule_violation_is_reported_with_its_code(
    attack: Callable[[InMemoryOrg], object], codes: str, words: str
) -> None:
    attack(org := auditable_org())
    answer = check(org)
    assert answer.exit == 3
    assert re.match(r"✗ acme's log shows \d rule violation", answer.out)
    assert words in answer.text
    assert [row["code"] for row in ask(org, "violations")] == codes.split()


def test_a_request_left_open_after_its_requester_was_blocked_is_a_violation() -> None:
    org = auditable_org()
    request = org.submit_request("rita")
    keys = keys_of("rita", org.state.policy, org.state.root)
    block = KeyBlock(signer="rita", signed_at=org.now, policy=request.policy, owner="rita", keys=keys)
    org.force("note", sign(block, "rita").to_json())
    (violation,) = ask(org, "violations")
    assert violation["code"] == "left-open"
    assert "left widget@1.0 open, although the request was invalid" in violation["message"]


def test_a_flood_of_one_kind_of_violation_does_not_hide_another_kind() -> None:
    org = auditable_org()
    for number in range(150):
        org.force("note", {"junk": number})
    park_veto(org)
    *flood, last = ask(org, "violations")
    assert len(flood) == 100
    assert last["code"] == "parked"
    assert "more of this kind" in flood[-1]["message"]


def act_at_random(org: InMemoryOrg, random: Random) -> None:
    who = random.choice(["alice", "bob", "carol", "dan", "rita"])
    version = random.choice("1234")
    asked = (
        random.choice([*org.state.open_ceremonies.values()]).request if org.state.open_ceremonies else None
    )
    match random.randrange(20):
        case 0 | 1 | 2 | 3:
            notes = RequestNotes(deadline=org.now + DAY)
            action = random.choice(["release", "release", "break-glass", "hold", "revoke"])
            if asked and action == "break-glass":
                notes = replace(notes, escalates=asked.digest)
                version = asked.version
            org.submit_request(who, action, version, notes=notes.to_json())
        case 4 if asked:
            org.reject(asked, who)
        case 5 if asked:
            org.declare(Extension, asked.signer, request=asked.digest, deadline=org.now + 2 * DAY)
        case 6 | 7:
            org.wait(random.choice([MINUTE, 11 * MINUTE, 5 * HOUR, 2 * DAY]))
        case 8 | 9:
            org.cosign_checkpoint()
        case 10:
            org.block("dan", who) if random.random() < 0.3 else org.change()
        case _ if asked:
            org.approve(asked, who)
        case _:
            pass


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
def test_random_activity_on_an_honest_coordinator_produces_no_violations(
    seed: int,
) -> None:
    org = auditable_org()
    random = Random(seed)
    for _ in range(200):
        with suppress(QuorumsealError):
            act_at_random(org, random)
        org.wait(0 * MINUTE)
    assert org.state.size > 50
    assert ask(org, "violations") == []


def release_under_unreadable_settings(org: InMemoryOrg) -> None:
    org.change_by_newer_version()
    force_commit(org, force_approvals(org, org.force_request()))


def release_with_unreadable_notes(org: InMemoryOrg) -> None:
    force_commit(org, force_approvals(org, org.force_request(notes={"future_field": 1})))


def log_a_statement_of_a_newer_type(org: InMemoryOrg) -> None:
    payload = write_payload(org.draft()).replace(b"/request/v1", b"/future/v1")
    org.force("note", sign_payload(payload, secret("rita")).to_json())


@pytest.mark.parametrize(
    ("story", "content"),
    [
        (release_under_unreadable_settings, "the settings of a policy"),
        (release_with_unreadable_notes, "notes that rita signed"),
        (log_a_statement_of_a_newer_type, "a statement that rita signed"),
    ],
)
def test_unreadable_content_makes_the_audit_incomplete_but_is_not_a_violation(
    story: Callable[[InMemoryOrg], None], content: str
) -> None:
    org = auditable_org()
    story(org)
    answer = check(org)
    assert answer.exit != 0
    assert ask(org, "violations") == []
    assert f"This version cannot read {content}, so the audit is incomplete" in answer.text


UNKNOWN = {"future_field": 1}


def skip_veto_window_of_unreadable_request(org: InMemoryOrg) -> None:
    force_commit(org, force_approvals(org, org.force_request("rita", "break-glass", notes=UNKNOWN)))


def exceed_quota_with_unreadable_request(org: InMemoryOrg) -> None:
    for version in "123":
        org.release(version, "break-glass")
    org.force_request("rita", "break-glass", "4", notes=UNKNOWN)


def count_blocked_key_for_unreadable_request(org: InMemoryOrg) -> None:
    org.block("dan", "alice bob")
    force_commit(org, force_approvals(org, org.force_request(notes=UNKNOWN), "alice dan"))


def admit_unreadable_approval_after_rejection(org: InMemoryOrg) -> None:
    request = org.reject(org.submit_request(), "bob")
    org.force("statement", approval("bob", request, org.now, ROLES, notes=UNKNOWN).to_json(), request)


def ignore_veto_of_unreadable_request(org: InMemoryOrg) -> None:
    request = org.force_request(notes=UNKNOWN)
    org.force("statement", rejection("carol", request, org.now, ROLES).to_json(), request)


def expire_as_a_newer_coordinator_may(org: InMemoryOrg) -> None:
    org.force("abort", {"ending": "expired"}, org.force_request(notes=UNKNOWN))


@pytest.mark.parametrize(
    ("story", "codes"),
    [
        (skip_veto_window_of_unreadable_request, ["veto-window"]),
        (exceed_quota_with_unreadable_request, ["admitted"]),
        (count_blocked_key_for_unreadable_request, ["admitted", "approved"]),
        (admit_unreadable_approval_after_rejection, ["admitted"]),
        (ignore_veto_of_unreadable_request, ["left-open"]),
        (expire_as_a_newer_coordinator_may, []),
    ],
)
def test_unreadable_notes_do_not_hide_violations_of_rules_that_do_not_depend_on_them(
    story: Callable[[InMemoryOrg], None], codes: list[str]
) -> None:
    story(org := auditable_org())
    assert [violation["code"] for violation in ask(org, "violations")] == codes


def test_unreadable_notes_of_a_cancellation_or_block_leave_the_audit_complete() -> None:
    org = auditable_org()
    org.declare(Rejection, "rita", request=org.submit_request().digest, roles=frozenset(), notes=UNKNOWN)
    org.cosign_checkpoint()
    answer = check(org)
    assert answer.exit == 0
    assert "cannot read the notes of a rejection or block that rita signed" in answer.text
    org.block("dan", "alice bob", notes=UNKNOWN)
    assert "incomplete" not in check(org).text


def test_the_cosignature_of_a_publisher_is_accepted_and_one_from_another_log_is_a_violation() -> None:
    org = auditable_org(**with_targets())
    side = branch_of(org)
    side.reject(side.submit_request(), "carol")
    org.change()
    org.cosign_checkpoint("pub")
    org.cosign_checkpoint()
    assert check(org).exit == 0
    org.change()
    org.force("note", {"cosigned": side.cosignature("pub").decode()})
    assert "belongs to a different history" in check(org).text


def test_a_request_that_stays_open_after_a_veto_of_its_version_is_a_violation() -> None:
    org = auditable_org()
    vetoed = org.submit_request()
    _ = org.submit_request("bob")
    org.force("statement", rejection("carol", vetoed, org.now, ROLES).to_json(), vetoed)
    org.force("abort", {"ending": "rejected"}, vetoed)
    (violation,) = ask(org, "violations")
    assert "rejected" in violation["message"]


def test_a_request_with_unreadable_notes_that_lists_a_veto_is_not_a_violation() -> None:
    org = auditable_org()
    org.reject(org.submit_request(), "carol")
    force_commit(org, force_approvals(org, org.force_request(notes=UNKNOWN)))
    assert ask(org, "violations") == []
