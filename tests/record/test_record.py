# SPDX-License-Identifier: Apache-2.0
import json
from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import plain, replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.record.attachments import MISSING_FINDINGS, MISSING_TEXT, UNREADABLE_TEXT
from quorumseal.record.findings import Finding
from quorumseal.record.record import PendingAction, ReleaseRecord, digests_to_read
from quorumseal.record.requests import SharedFinding
from quorumseal.record.severity import Severity
from quorumseal.rules.attachments import Attachment
from quorumseal.rules.notes import DecisionNotes, Evidence, Extension, Reminder, Report
from tests.harness.documents import DAY, HOUR, MINUTE, START, approval, rejection, revoked_keys, subject
from tests.harness.in_memory_org import POLICY, ROLES, witnessed_log
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.harness.org_with_findings import BUILT, SCRIPT, OrgWithFindings
from tests.harness.table_tests import for_each_row

PEOPLE = "alice bob carol dan rita"


def steps(record: ReleaseRecord) -> str:
    return "; ".join(f"{each.do} {' '.join(each.who)}" for each in record.next)


def steal_from_dan(office: OrgWithFindings) -> None:
    office.release(by="alice dan")
    others = tuple(each for each in POLICY.signers if each.name != "dan")
    office.change(signers=others, revoked_keys=revoked_keys("dan"))


def forget(office: OrgWithFindings) -> None:
    """Start a new log that inherits nothing."""
    office.change()
    office.adopt(replace(office.propose(log=witnessed_log(origin="acme/2"), seen=FIRST_HEAD), inherited=()))


def then(*acts: Callable[[OrgWithFindings], object]) -> Callable[[OrgWithFindings], object]:
    return lambda office: [act(office) for act in acts]


def released(action: str = "release", **changes: Any) -> Callable[[OrgWithFindings], object]:
    return lambda office: office.release("1.0", action, **changes)


def asked(action: str = "release") -> Callable[[OrgWithFindings], object]:
    return lambda office: office.ask("rita", action)


def later(days: int) -> Callable[[OrgWithFindings], object]:
    return lambda office: office.wait(days * DAY)


REPORT, RATIFY = "report alice carol rita", f"ratify {PEOPLE}"
STORIES = [
    ("asked", asked(), "waiting", "decide alice bob carol dan"),
    ("half approved", lambda o: o.approve(o.ask(), "alice"), "waiting", "decide carol dan"),
    (
        "blocked people are not awaited",
        then(asked(), lambda o: o.block("dan", "alice bob")),
        "waiting",
        "decide alice bob carol",
    ),
    ("no witness yet", released(witness=""), "approved", "witness alice bob carol"),
    (
        "a blocked witness",
        then(released(witness=""), lambda o: o.block("bob", "alice carol")),
        "approved",
        "witness alice carol",
    ),
    ("witnessed", released(), "published", ""),
    (
        "another waits for a witness",
        then(released(), lambda o: o.release("2.0", witness="")),
        "published",
        "",
    ),
    ("never witnessed", then(released(witness=""), later(8)), "expired", f"ask-again {PEOPLE}"),
    (
        "and asked again",
        then(released(witness=""), later(8), asked()),
        "waiting",
        "decide alice bob carol dan",
    ),
    ("vetoed", lambda o: o.reject(o.ask(), "carol"), "rejected", ""),
    ("cancelled", lambda o: o.reject(o.ask(), "rita"), "cancelled", ""),
    ("too late", then(asked(), later(4)), "expired", ""),
    (
        "cut short by a policy",
        then(asked(), lambda o: o.change(signers=POLICY.signers[:-1])),
        "cancelled",
        "resume rita",
    ),
    ("veto window", lambda o: o.approve(o.ask("rita", "break-glass")), "waiting", "veto bob dan"),
    ("break-glass", released("break-glass"), "published", f"{REPORT}; {RATIFY}"),
    (
        "being ratified",
        then(released("break-glass"), asked()),
        "published",
        f"{REPORT}; decide alice bob carol dan",
    ),
    ("lapsed", then(released("break-glass"), later(3)), "lapsed", f"{REPORT}; {RATIFY}"),
    ("ratified", then(released("break-glass"), released(), later(3)), "published", REPORT),
    ("held", then(released(), released("hold")), "held", ""),
    ("no longer held", then(released(), released("hold"), later(3)), "published", ""),
    ("revoked before any witness saw that", then(released(), released("revoke", witness="")), "revoked", ""),
    ("revoked before any witness saw it", then(released(witness=""), released("revoke")), "revoked", ""),
    ("a stolen key", steal_from_dan, "revoked", "ask-again alice bob carol rita"),
    ("no request hides that", then(steal_from_dan, asked()), "revoked", "decide alice bob carol"),
    ("approved again", then(steal_from_dan, released()), "published", ""),
    ("dropped by a new log", then(released(), forget), "revoked", f"ask-again {PEOPLE}"),
    ("a lost release is revoked", then(forget, released("revoke", artifacts=())), "revoked", ""),
    ("a lost release is held", then(forget, released("hold", artifacts=())), "held", ""),
    ("and was held", then(forget, released("hold", artifacts=()), later(3)), "expired", ""),
]


@pytest.mark.slow
@for_each_row("title, story, state, next_steps", STORIES, ids=lambda row: row[0])
def test_a_record_says_how_a_release_stands_and_who_can_do_what(
    title: str, story: Callable[[OrgWithFindings], object], state: str, next_steps: str
) -> None:
    story(office := OrgWithFindings())
    record = office.record()
    assert (record.verdict.state, steps(record)) == (state, next_steps), title
    assert json.dumps(plain(record))


def test_a_deadline_passes_without_a_coordinator_but_a_veto_window_commits_nothing() -> None:
    office = OrgWithFindings()
    office.ask()
    office.approve(office.ask("rita", "break-glass", "2.0"))
    office.now += HOUR
    assert office.record("2.0").verdict.state == "waiting"
    office.now += 3 * DAY
    assert (office.record().verdict.state, office.record().awaits("alice")) == ("expired", False)


def test_only_who_signed_a_no_is_named_for_an_ending() -> None:
    office = OrgWithFindings()
    office.reject(office.reject(office.ask(), "alice"), "carol")
    office.reject(office.reject(office.ask(), "alice"), "bob")
    office.reject(office.ask(), "rita")
    office.force("abort", {"ending": "rejected"}, office.ask())
    assert [each.ended_by for each in office.record().requests] == [
        ("carol",),
        ("alice", "bob"),
        ("rita",),
        (),
    ]


def test_a_request_tells_who_asked_for_what_and_who_sits_where() -> None:
    office = OrgWithFindings()
    evidence = Evidence(name="tests.xml", attachment=office.attach("<tests/>"))
    request = office.ask("ci", on_behalf_of="rita", notes=office.because("Faster", evidence=(evidence,)))
    office.approve(request, "alice", notes=office.found(SCRIPT, why="Our helper"))
    record = office.record()
    main = record.request(request.digest)
    assert (main.requester, main.by_machine, main.reason, main.missing) == ("rita", "ci", "Faster", 1)
    [alice], awaited = main.seats[0].signed, main.seats[1].awaits
    assert (alice.who, alice.despite, alice.wrote, awaited) == (
        "alice",
        ("script",),
        "Our helper",
        ("carol", "dan"),
    )
    assert [each.name for each in (*record.files, *record.evidence)] == ["widget.tar.gz", "tests.xml"]
    assert (record.verdict.alarms, record.verdict.until) == (1, START + 3 * DAY)
    assert record.awaits("dan")
    assert evidence.attachment not in digests_to_read([office.case(request)])


def test_the_timeline_has_all_ceremonies_in_the_order_of_the_log() -> None:
    office = OrgWithFindings()
    urgent = office.release(action="break-glass")
    ratification = office.ask()
    office.declare(Extension, "rita", request=ratification.digest, deadline=START + 5 * DAY)
    office.declare(Reminder, "rita", request=ratification.digest)
    office.reject(ratification, "bob")
    office.now += MINUTE
    office.declare(Report, "alice", request=urgent.digest, text=office.attach("A certificate"))
    office.now += MINUTE
    office.reject(ratification, "rita")
    office.release(action="revoke")
    record = office.record()
    assert [" ".join(filter(None, (each.who, each.what, each.wrote))) for each in record.timeline] == [
        "rita asked for the break-glass",
        "alice approved the break-glass",
        "carol approved the break-glass",
        "the break-glass has its quorum",
        "the break-glass is witnessed",
        "rita asked for the ratification",
        "bob rejected the ratification",
        "rita extended the deadline",
        "rita sent a reminder",
        "alice reported on the break-glass A certificate",
        "rita cancelled the ratification",
        "the ratification is cancelled",
        "rita asked for the revocation",
        "alice approved the revocation",
        "carol approved the revocation",
        "the revocation has its quorum",
    ]
    assert steps(record) == ""


def test_findings_add_up_and_what_a_member_calls_proved_is_their_claim() -> None:
    office = OrgWithFindings()
    request = office.approve(office.ask(), "alice", notes=office.found(BUILT))
    office.approve(request, "carol", notes=office.found(BUILT, SCRIPT))
    assert [(each.finding.code, each.finding.mark, each.signed_by) for each in office.record().findings] == [
        ("script", Severity.ALARM, ("carol",)),
        ("built", Severity.CLAIM, ("alice", "carol")),
    ]


def test_asking_again_washes_no_warning_away_but_other_files_have_their_own() -> None:
    office = OrgWithFindings()
    office.submit(rejection("carol", first := office.ask(), office.now, ""))
    office.reject(office.approve(first, "alice", notes=office.found(SCRIPT)), "rita")
    again = office.ask()
    assert office.record().verdict.alarms == 1
    office.reject(again, "rita")
    office.ask(artifacts=(subject(content=b"mended"),))
    assert office.record().findings == ()


def test_a_calmer_second_approval_takes_no_warning_back() -> None:
    office = OrgWithFindings()
    request = office.approve(office.ask(), "alice", notes=office.found(SCRIPT))
    office.force(
        "statement", approval("alice", request, office.now, ROLES, notes=office.found()).to_json(), request
    )
    assert office.record().requests[0].seats[0].signed[0].despite == ("script",)


def test_one_member_cannot_add_findings_without_end() -> None:
    office = OrgWithFindings()
    for attempt in range(3):
        flood = (Finding(code=f"c{attempt}-{each}", mark=Severity.ALARM, says="x") for each in range(40))
        office.reject(office.approve(office.ask(), "alice", notes=office.found(*flood)), "rita")
    assert len(office.record().findings) == 40


@for_each_row("fate", ["unnamed", "withheld", "changed", "unreadable"])
def test_findings_that_are_missing_are_an_alarm(fate: str) -> None:
    office = OrgWithFindings()
    digest = office.attach("{}") if fate == "unreadable" else office.found(SCRIPT)["findings"]
    office.approve(
        office.ask(), "alice", notes=None if fate == "unnamed" else DecisionNotes(findings=digest).to_json()
    )
    if fate == "withheld":
        del office.attachments[digest]
    if fate == "changed":
        office.attachments[digest] = office.attachments[office.found()["findings"]]
    record = office.record()
    assert [each.finding for each in record.findings] == [MISSING_FINDINGS]
    assert record.requests[0].seats[0].signed[0].despite == ("findings-missing",)


def test_a_text_is_bounded_and_said_to_be_missing_if_it_is_not_the_signed_one() -> None:
    office = OrgWithFindings()
    office.ask(notes=(notes := office.because("é" * 100_000)))
    assert office.record().requests[0].reason == "é" * 3999 + "…"
    office.attachments[notes["reason"]] = Attachment.of(b"All is well", salt=bytes(16))
    assert office.record().requests[0].reason == MISSING_TEXT


@for_each_row("action", ["hold", "revoke"])
def test_a_release_is_stopped_once_it_is_held_or_revoked(action: str) -> None:
    office = OrgWithFindings()
    office.release()
    assert not office.record().is_stopped
    office.release(action=action)
    assert office.record().is_stopped


def test_a_phone_is_named_for_a_finding_only_where_nobody_else_is() -> None:
    office = OrgWithFindings()
    office.approve(office.approve(office.ask(), "bob/phone"), "carol")
    (request,) = office.record().requests
    for signed_by, finders in (("bob", "carol"), ("carol",)), (("bob",), ("bob",)):
        assert request.as_found(SharedFinding(finding=SCRIPT, signed_by=signed_by)).signed_by == finders


def test_a_record_says_that_notes_are_unreadable_and_still_names_who_can_veto() -> None:
    office = OrgWithFindings()
    office.change_by_newer_version()
    request = office.force_request("rita", "break-glass", notes={"future_field": 1})
    for name in ("alice", "carol"):
        signed = approval(name, request, office.now, ROLES, notes={"future_field": 1})
        office.force("statement", signed.to_json(), request)
    record = office.record()
    assert {event.wrote for event in record.timeline} == {UNREADABLE_TEXT}
    assert [shared.finding.code for shared in record.findings] == ["findings-missing"]
    assert [(step.do, step.who) for step in record.next] == [(PendingAction.VETO, ("bob", "dan"))]


def test_a_record_names_who_resumes_and_who_renews_after_a_policy_change() -> None:
    office = OrgWithFindings(notes=FakeOidcIssuer().terms(machine="ci").to_json())
    request = office.approve(office.ask(), "alice", notes={})
    original = office.case(request).ceremony.decisions[0].decision.digest
    office.ask("ci", on_behalf_of="bob")
    office.change()
    assert [(step.do, step.who) for step in office.record().next] == [
        (PendingAction.RESUME, ("rita",)),
        (PendingAction.RERUN_JOB, ("bob",)),
    ]
    resumed = office.resume(request)
    assert (office.record().next[-1].do, office.record().next[-1].who) == (PendingAction.RENEW, ("alice",))
    office.approve(resumed, "alice", "engineering", notes={"renews": original})
    record = office.record()
    assert record.request(resumed.digest).seats[0].signed[0].is_renewed
    assert record.timeline[-1].what == "renewed their approval without a new review"
