# SPDX-License-Identifier: Apache-2.0
import json
from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import plain, replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.record.attachment_reader import MISSING_FINDINGS, MISSING_TEXT, UNREADABLE_TEXT, AttachmentSet
from quorumseal.record.finding_types import Finding, warning, write_findings
from quorumseal.record.key_kinds import KeyKind, group_by_key_kind
from quorumseal.record.next_steps import PendingAction
from quorumseal.record.release_record import ReleaseRecord, digests_to_read, find_ratification_veto
from quorumseal.record.request_summary import RoleRecord, SharedFinding
from quorumseal.record.severity import Severity
from quorumseal.statements.attachments import Attachment
from quorumseal.statements.notes import DecisionNotes, Evidence, Extension, Report
from tests.harness.documents import (
    DAY,
    HOUR,
    MINUTE,
    START,
    approval,
    need,
    rejection,
    revoked_keys,
    rule,
    signer,
    subject,
)
from tests.harness.findings import BUILT, SCRIPT, org_with_findings
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg, witnessed_log
from tests.harness.keys import key, owner


def steps(record: ReleaseRecord) -> str:
    return "; ".join(f"{step.action} {' '.join(step.signers)}" for step in record.next_steps)


def steal_from_dan(org: InMemoryOrg) -> None:
    org.release(by="alice dan")
    others = tuple(signer for signer in POLICY.signers if signer.name != "dan")
    org.change(signers=others, revoked_keys=revoked_keys("dan"))


def forget(org: InMemoryOrg) -> None:
    """Start a new log that inherits nothing."""
    org.change()
    org.adopt(replace(org.propose(log=witnessed_log(origin="acme/2"), seen=FIRST_HEAD), inherited=()))


def then(*acts: Callable[[InMemoryOrg], object]) -> Callable[[InMemoryOrg], object]:
    return lambda org: [act(org) for act in acts]


def released(action: str = "release", **changes: Any) -> Callable[[InMemoryOrg], object]:
    return lambda org: org.release("1.0", action, **changes)


def asked(action: str = "release") -> Callable[[InMemoryOrg], object]:
    return lambda org: org.submit_request("rita", action)


def later(days: int) -> Callable[[InMemoryOrg], object]:
    return lambda org: org.wait(days * DAY)


REPORT = "report alice carol rita"
RATIFY = "ratify rita"
STORIES = [
    ("asked", asked(), "waiting", "decide alice bob carol dan"),
    ("half approved", lambda o: o.approve(o.submit_request(), "alice"), "waiting", "decide carol dan"),
    (
        "blocked people are not awaited",
        then(asked(), lambda o: o.block("dan", "alice bob")),
        "waiting",
        "decide alice bob carol",
    ),
    ("no witness yet", released(witness=""), "needs-witness", "witness alice bob carol"),
    (
        "a blocked witness",
        then(released(witness=""), lambda o: o.block("bob", "alice carol")),
        "needs-witness",
        "witness alice carol",
    ),
    ("witnessed", released(), "approved", ""),
    (
        "another waits for a witness",
        then(released(), lambda o: o.release("2.0", witness="")),
        "approved",
        "",
    ),
    ("never witnessed", then(released(witness=""), later(8)), "expired", "request-again rita"),
    (
        "and asked again",
        then(released(witness=""), later(8), asked()),
        "waiting",
        "decide alice bob carol dan",
    ),
    ("vetoed", lambda o: o.reject(o.submit_request(), "carol"), "rejected", ""),
    ("cancelled", lambda o: o.reject(o.submit_request(), "rita"), "cancelled", ""),
    ("too late", then(asked(), later(4)), "expired", "repeat rita"),
    (
        "cut short by a policy",
        then(asked(), lambda o: o.change(signers=POLICY.signers[:-1])),
        "cancelled",
        "repeat rita",
    ),
    ("veto window", lambda o: o.approve(o.submit_request("rita", "break-glass")), "waiting", "veto bob dan"),
    ("break-glass", released("break-glass"), "approved", f"{REPORT}; {RATIFY}"),
    (
        "being ratified",
        then(released("break-glass"), asked()),
        "approved",
        f"{REPORT}; decide alice bob carol dan",
    ),
    ("lapsed", then(released("break-glass"), later(3)), "lapsed", f"{REPORT}; {RATIFY}"),
    ("ratified", then(released("break-glass"), released(), later(3)), "approved", REPORT),
    ("held", then(released(), released("hold")), "held", ""),
    ("no longer held", then(released(), released("hold"), later(3)), "approved", ""),
    ("revoked before any witness saw that", then(released(), released("revoke", witness="")), "revoked", ""),
    ("revoked before any witness saw it", then(released(witness=""), released("revoke")), "revoked", ""),
    ("a stolen key", steal_from_dan, "revoked", "request-again rita"),
    ("no request hides that", then(steal_from_dan, asked()), "revoked", "decide alice bob carol"),
    ("approved again", then(steal_from_dan, released()), "approved", ""),
    ("dropped by a new log", then(released(), forget), "revoked", "request-again rita"),
    ("a lost release is revoked", then(forget, released("revoke", artifacts=())), "revoked", ""),
    ("a lost release is held", then(forget, released("hold", artifacts=())), "held", ""),
    ("and was held", then(forget, released("hold", artifacts=()), later(3)), "expired", ""),
]


@pytest.mark.slow
@pytest.mark.parametrize(("title", "story", "state", "next_steps"), STORIES, ids=[row[0] for row in STORIES])
def test_a_record_has_the_expected_state_and_next_steps_in_each_scenario(
    title: str, story: Callable[[InMemoryOrg], object], state: str, next_steps: str
) -> None:
    story(org := org_with_findings())
    record = org.record()
    assert record.verdict.state == state, title
    assert steps(record) == next_steps, title
    assert json.dumps(plain(record))


def test_a_record_infers_a_timeout_from_the_clock_but_never_a_break_glass_approval() -> None:
    org = org_with_findings()
    org.submit_request()
    org.approve(org.submit_request("rita", "break-glass", "2.0"))
    org.now += HOUR
    assert org.record("2.0").verdict.state == "waiting"
    org.now += 3 * DAY
    assert org.record().verdict.state == "expired"
    assert not org.record().awaits("alice")


def test_ended_by_names_only_the_signers_whose_rejections_ended_the_request() -> None:
    org = org_with_findings()
    org.reject(org.reject(org.submit_request(), "alice"), "carol")
    org.reject(org.reject(org.submit_request(), "alice"), "bob")
    org.reject(org.submit_request(), "rita")
    org.force("abort", {"ending": "rejected"}, org.submit_request())
    assert [request.ended_by for request in org.record().requests] == [
        ("carol",),
        ("alice", "bob"),
        ("rita",),
        (),
    ]


def test_a_request_record_lists_its_requester_files_evidence_and_approvals_by_role() -> None:
    org = org_with_findings()
    evidence = Evidence(name="tests.xml", attachment=org.attach("<tests/>"))
    request = org.submit_request(
        "ci", on_behalf_of="rita", notes=org.request_notes("Faster", evidence=(evidence,))
    )
    org.approve(request, "alice", notes=org.decision_notes(SCRIPT, why="Our helper"))
    record = org.record()
    main = record.request(request.digest)
    assert main.requester == "rita"
    assert main.machine_signer == "ci"
    assert main.reason == "Faster"
    assert main.missing == 1
    [alice] = main.roles[0].approvals
    awaited = main.roles[1].pending_approvers
    assert alice.signer == "alice"
    assert alice.accepted_warnings == ("script",)
    assert alice.comment == "Our helper"
    assert awaited == ("carol", "dan")
    assert [digest.name for digest in (*record.files, *record.evidence)] == ["widget.tar.gz", "tests.xml"]
    assert record.verdict.critical_count == 1
    assert record.verdict.until == START + 3 * DAY
    assert record.awaits("dan")
    assert evidence.attachment not in digests_to_read([org.ceremony_state_of(request)], org.store)


def test_the_timeline_has_all_ceremonies_in_the_order_of_the_log() -> None:
    org = org_with_findings()
    urgent = org.release(action="break-glass")
    ratification = org.submit_request()
    org.declare(Extension, "rita", request=ratification.digest, deadline=START + 5 * DAY)
    org.reject(ratification, "bob")
    org.now += MINUTE
    org.declare(Report, "alice", request=urgent.digest, text=org.attach("A certificate"))
    org.now += MINUTE
    org.reject(ratification, "rita")
    org.release(action="revoke")
    record = org.record()
    assert [
        " ".join(filter(None, (event.signer, event.description, event.comment))) for event in record.timeline
    ] == [
        "rita requested the break-glass release",
        "alice approved the break-glass release",
        "carol approved the break-glass release",
        "The break-glass release was approved",
        "A witness cosigned the log",
        "rita requested the ratification",
        "bob rejected the ratification",
        "rita extended the deadline",
        "alice submitted an incident report A certificate",
        "rita canceled the ratification",
        "The ratification was canceled",
        "rita requested the revocation",
        "alice approved the revocation",
        "carol approved the revocation",
        "The revocation was approved",
    ]
    assert steps(record) == ""


def test_findings_of_approvers_are_merged_and_proved_ones_are_downgraded_to_claims() -> None:
    org = org_with_findings()
    request = org.approve(org.submit_request(), "alice", notes=org.decision_notes(BUILT))
    org.approve(request, "carol", notes=org.decision_notes(BUILT, SCRIPT))
    assert [
        (shared.finding.code, shared.finding.severity, shared.signed_by) for shared in org.record().findings
    ] == [
        ("script", Severity.CRITICAL, ("carol",)),
        ("built", Severity.CLAIM, ("alice", "carol")),
    ]


def test_findings_carry_over_to_a_new_request_only_if_it_has_the_same_files() -> None:
    org = org_with_findings()
    org.submit(rejection("carol", first := org.submit_request(), org.now, ""))
    org.reject(org.approve(first, "alice", notes=org.decision_notes(SCRIPT)), "rita")
    again = org.submit_request()
    assert org.record().verdict.critical_count == 1
    org.reject(again, "rita")
    org.submit_request(artifacts=(subject(content=b"mended"),))
    assert org.record().findings == ()


def test_a_second_approval_without_findings_keeps_the_accepted_warnings_of_the_first() -> None:
    org = org_with_findings()
    request = org.approve(org.submit_request(), "alice", notes=org.decision_notes(SCRIPT))
    org.force(
        "statement", approval("alice", request, org.now, ROLES, notes=org.decision_notes()).to_json(), request
    )
    assert org.record().requests[0].roles[0].approvals[0].accepted_warnings == ("script",)


def test_a_record_keeps_at_most_40_findings_from_one_member() -> None:
    org = org_with_findings()
    for attempt in range(3):
        flood = (
            Finding(code=f"c{attempt}-{number}", severity=Severity.CRITICAL, message="x")
            for number in range(40)
        )
        org.reject(org.approve(org.submit_request(), "alice", notes=org.decision_notes(*flood)), "rita")
    assert len(org.record().findings) == 40


@pytest.mark.parametrize("fate", ["unnamed", "withheld", "changed", "unreadable"])
def test_a_missing_or_invalid_findings_attachment_becomes_a_critical_finding(fate: str) -> None:
    org = org_with_findings()
    digest = org.attach("{}") if fate == "unreadable" else org.decision_notes(SCRIPT)["findings"]
    org.approve(
        org.submit_request(),
        "alice",
        notes=None if fate == "unnamed" else DecisionNotes(findings=digest).to_json(),
    )
    if fate == "withheld":
        del org.attachments[digest]
    if fate == "changed":
        org.attachments[digest] = org.attachments[org.decision_notes()["findings"]]
    record = org.record()
    assert [shared.finding for shared in record.findings] == [MISSING_FINDINGS]
    assert record.requests[0].roles[0].approvals[0].accepted_warnings == ("findings-missing",)


def test_a_reason_is_truncated_if_too_long_and_shown_as_missing_if_its_digest_differs() -> None:
    org = org_with_findings()
    org.submit_request(notes=(notes := org.request_notes("é" * 100_000)))
    assert org.record().requests[0].reason == "é" * 3999 + "…"
    org.attachments[notes["reason"]] = Attachment.of(b"All is well", salt=bytes(16))
    assert org.record().requests[0].reason == MISSING_TEXT


@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_a_release_is_stopped_once_it_is_held_or_revoked(action: str) -> None:
    org = org_with_findings()
    org.release()
    assert not org.record().is_stopped
    org.release(action=action)
    assert org.record().is_stopped


def test_a_finding_is_attributed_to_a_passkey_approver_only_if_nobody_else_signed_it() -> None:
    org = org_with_findings()
    org.approve(org.submit_request(), "carol bob/phone")
    (request,) = org.record().requests
    for signed_by, finders in (("bob", "carol"), ("carol",)), (("bob",), ("bob",)):
        assert (
            request.without_passkey_signers(SharedFinding(finding=SCRIPT, signed_by=signed_by)).signed_by
            == finders
        )


def test_a_record_says_that_notes_are_unreadable_and_still_names_who_can_veto() -> None:
    org = org_with_findings()
    org.change_by_newer_version()
    request = org.force_request("rita", "break-glass", notes={"future_field": 1})
    for name in ("alice", "carol"):
        signed = approval(name, request, org.now, ROLES, notes={"future_field": 1})
        org.force("statement", signed.to_json(), request)
    record = org.record()
    assert {event.comment for event in record.timeline} == {UNREADABLE_TEXT}
    assert [shared.finding.code for shared in record.findings] == ["findings-missing"]
    assert [(step.action, step.signers) for step in record.next_steps] == [
        (PendingAction.VETO, ("bob", "dan"))
    ]


def test_a_record_shows_the_most_advanced_of_two_equal_revocations() -> None:
    org = InMemoryOrg()
    release = org.release()
    org.submit_request("alice", "revoke")
    second = org.approve(org.submit_request("bob", "revoke"), "bob")

    assert [request.digest for request in org.record().shown_requests] == [release.digest, second.digest]


def test_the_timeline_says_why_a_request_was_invalidated() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.block("rita", "alice bob")

    assert "the coordinator reported a blocked key" in org.record().timeline[-1].description


@pytest.mark.parametrize(
    ("labels", "kind"),
    [("bob/phone", "passkey, unlocked"), ("bob/phone bob", "software key")],
)
def test_a_record_names_the_key_type_of_the_approval_that_counts_toward_the_quorum(
    labels: str, kind: str
) -> None:
    org = InMemoryOrg(rules=(rule("release", (need("engineering", 2), need("security")), "managers"),))
    asked = org.submit_request()
    for label in ("alice", *labels.split(), "carol"):
        org.wait(MINUTE)  # Otherwise, a signer's second approval would be a duplicate of the first.
        org.approve(asked, label)
    assert dict(org.record().request(asked.digest).key_kinds)["bob"].text == kind


def test_signers_are_grouped_by_their_kind_of_key() -> None:
    labels = ("bob/stick", "alice/p256-stick", "carol/hybrid/stick", "dan/hybrid")
    assert group_by_key_kind((owner(label), KeyKind.of(key(label))) for label in labels) == [
        ("post-quantum security key, touched", "carol"),
        ("post-quantum software key", "dan"),
        ("security key, touched", "alice, bob"),
    ]


def test_a_ratification_is_due_when_the_break_glass_release_expires_but_stays_open_afterward() -> None:
    org = org_with_findings()
    org.release("1.0", "break-glass")
    org.wait(DAY)
    org.submit_request()
    before = org.record()
    assert (
        before.requests[-1].deadline == before.verdict.ratify_by == before.requests[0].requested_at + 3 * DAY
    )
    org.wait(2 * DAY)
    after = org.record()
    assert after.verdict.ratify_by is None
    assert after.requests[-1].is_open
    assert after.requests[-1].deadline > after.as_of


def test_the_everyone_role_is_labeled_so_that_it_cannot_be_read_as_all_people() -> None:
    roles = (
        RoleRecord(role=name, threshold=2, approvals=(), pending_approvers=()) for name in ("everyone", "qa")
    )
    assert [role.label for role in roles] == ["any person", "qa"]


def test_findings_that_are_too_large_to_cache_are_read() -> None:
    org = InMemoryOrg()
    findings = tuple(warning(f"code-{number}", "Suspicious", ["x" * 200] * 10) for number in range(10))
    digest = org.attach(write_findings(findings))

    assert AttachmentSet(org.attachments).read_findings(digest) == findings


def test_a_release_no_longer_awaits_someone_who_has_approved() -> None:
    org = InMemoryOrg()
    org.approve(org.submit_request(), "alice")

    assert org.record().awaits("carol")
    assert not org.record().awaits("alice")


def test_an_approved_emergency_is_no_longer_in_its_veto_window() -> None:
    org = InMemoryOrg()
    emergency = org.release("1.0", "break-glass")

    assert not org.record().request(emergency.digest).is_in_veto_window


def test_the_timeline_does_not_call_an_approvers_cancellation_a_rejection() -> None:
    org = InMemoryOrg()
    org.cancel(org.submit_request(), "carol")

    assert [event.description for event in org.record().timeline if event.signer == "carol"] == ["canceled"]


def test_the_record_names_who_rejected_a_ratification() -> None:
    org = InMemoryOrg()
    org.release("1.0", "break-glass")
    org.reject(org.submit_request(), "dan")

    assert find_ratification_veto(org.record().requests) == ("dan",)


def test_a_record_does_not_name_the_key_type_of_a_blocked_approval() -> None:
    others = [listed for listed in POLICY.signers if listed.name != "dan"]
    org = InMemoryOrg(signers=(*others, signer("dan dan/stick", "security")))
    request = org.approve(org.submit_request(), "dan/stick")
    org.block("dan", "alice bob", keys=frozenset({key("dan/stick").id}))
    org.wait(MINUTE)
    org.approve(request, "dan")

    assert dict(org.record().request(request.digest).key_kinds)["dan"].text == "software key"


def test_a_request_has_only_the_files_that_it_lists() -> None:
    org = InMemoryOrg()
    org.submit_request(artifacts=(subject(),))
    (request,) = org.record().requests

    assert request.has_file(subject().digest.sha256)
    assert not request.has_file(bytes(32))


def test_a_later_veto_does_not_count_as_having_ended_a_request() -> None:
    org = InMemoryOrg()
    interrupted = org.submit_request()
    org.change()
    vetoed = org.reject(org.submit_request(), "carol")

    assert org.record().request(interrupted.digest).vetoed_by == ("carol",)
    assert not org.record().request(interrupted.digest).is_ended_by_veto
    assert org.record().request(vetoed.digest).is_ended_by_veto


def test_a_request_needs_the_approvals_of_all_its_roles_together() -> None:
    org = org_with_findings()
    org.approve(org.submit_request(), "alice")

    [request] = org.record().requests

    assert request.needed == 2
    assert request.missing == 1
