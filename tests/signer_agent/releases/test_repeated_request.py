# SPDX-License-Identifier: Apache-2.0
"""A review mentions the signer's earlier approval only if nothing but a timeout or a new policy followed."""

import shutil
from collections.abc import Callable
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import MAX_CLOCK_SKEW, Subject
from quorumseal.kernel.policy import RevokedKey
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.record.attachment_reader import MAX_SOURCES_PER_SIGNER
from quorumseal.record.finding_types import MAX_FINDINGS, Finding, critical, fact, warning
from quorumseal.statements.notes import RequestNotes, attachments_of
from quorumseal.statements.policy_settings import SourceRepository, Target
from quorumseal.terminal.times import time_text
from signer_agent.inspection.images.lookup_worker import describe_all
from signer_agent.inspection.inspector_runner import InspectionResult
from signer_agent.releases.release_history import find_baseline
from signer_agent.replica.own_stops import OwnStop, StopKind, remember_stop
from signer_agent.review.images import resolve_images
from tests.harness.agents import write_key
from tests.harness.cli_org import CliOrg
from tests.harness.documents import ARTIFACT, DAY, HOUR, approval, names, need, rule, signer, subject
from tests.harness.in_memory_org import (
    POLICY,
    QUORUM,
    REQUESTER_ROLES,
    InMemoryOrg,
    witnessed_log,
)
from tests.harness.keys import key
from tests.harness.unreadable import unreadable_directory
from tests.oci.fake_registry import small_registry
from tests.oci.small_image import small_image
from tests.signer_agent.releases.harness import revoke_dan

pytestmark = pytest.mark.slow

APPROVED_BEFORE = "You approved these same files"
DEPENDENCY = warning("controlling-file", "A manifest changed", ["+ ms"])
OTHER_DEPENDENCY = warning("controlling-file", "A manifest changed", ["+ chalk"])
FAILED_TEST = warning("tests-failed", "A test failed")
FACTS = (fact("files", "39 files changed"), fact("baseline", "The previous release is 0.9"))
NEEDS_THREE = (
    rule("release", (need("engineering", 2), need("security")), REQUESTER_ROLES),
    *POLICY.rules[1:],
)

type Inspect = Callable[..., None]


@pytest.fixture
def inspect_as(monkeypatch: pytest.MonkeyPatch) -> Inspect:
    """Return a function that sets the findings of every later inspection."""

    def set_findings(*findings: Finding) -> None:
        result = InspectionResult(findings=findings)
        monkeypatch.setattr("signer_agent.review.review.inspect_release", lambda *_: result)

    return set_findings


def approve_first(people: CliOrg, **changes: Any) -> Request:
    """Have rita request widget 1.0, and alice approve it on her computer."""
    first = people.org.submit_request(**changes)
    people.run("alice", "approve widget@1.0 --reason Reviewed.", "yes")
    return first


def repeat(people: CliOrg, by: str = "rita", **changes: Any) -> Request:
    """Interrupt the open requests with a new policy, and request widget 1.0 again."""
    people.org.change()
    return request_again(people, by, **changes)


def request_again(people: CliOrg, by: str = "rita", action: str = "release", **changes: Any) -> Request:
    people.org.now -= timedelta(minutes=1)  # The request advances the clock, which must not pass the agents'.
    return people.org.submit_request(by, action, **changes)


def report(people: CliOrg, request: Request, by: str, *findings: Finding) -> None:
    """Log an approval with these findings, which no agent has recorded."""
    people.org.approve(request, by, notes=people.org.decision_notes(*findings))
    people.link.attachments |= people.org.attachments


def review(people: CliOrg, who: str = "alice") -> str:
    digest = people.ceremony_states()[-1].request.digest
    return people.run(who, f"review widget@1.0 --request {digest}").text


def test_review_approve_and_the_page_say_when_the_signer_approved_and_why_that_request_ended(
    people: CliOrg, inspect_as: Inspect
) -> None:
    inspect_as(DEPENDENCY)
    approve_first(people)
    assert APPROVED_BEFORE not in review(people)
    signed_at = people.ceremony_states()[0].decisions[0].decision.signed_at
    repeat(people)

    line = (
        f"{APPROVED_BEFORE} on {time_text(signed_at)}, but that request was interrupted by a policy change. "
        "The warnings are the same as then."
    )
    assert f"· {line}" in people.run("alice", "review widget@1.0 --html page.html").text
    assert line in (people.directory / "page.html").read_text()
    assert APPROVED_BEFORE not in review(people, "carol")

    refused = people.refused("alice", "approve widget@1.0 --yes")
    assert line in refused.text
    assert refused.code == "review.warnings"
    assert people.signers() == []

    people.run("alice", "approve widget@1.0", "yes")
    assert not any(APPROVED_BEFORE in finding.message for finding in people.link.approved_findings)


@pytest.mark.parametrize("is_due", [True, False])
def test_an_expiry_is_named_only_if_the_deadline_had_passed(people: CliOrg, is_due: bool) -> None:
    org = people.org
    signing_key = people.agent_factory.open("alice").open_signing_key()
    deadline = org.now + (HOUR if is_due else DAY)
    first = org.submit_request(notes=RequestNotes(deadline=deadline).to_json())

    # The organization's clock is hours behind. A command would sign only at the real time.
    envelope = approval("alice", first, org.now, "engineering", notes=org.decision_notes())
    org.submit(sign_payload(envelope.payload, signing_key))
    people.link.attachments |= org.attachments

    org.now = datetime.now(UTC).replace(microsecond=0)
    org.force("abort", {"ending": "expired"}, first)
    request_again(people)

    screen = review(people)
    assert (APPROVED_BEFORE in screen) == is_due
    assert ("but that request expired. No warning is new." in screen) == is_due


def test_a_warning_with_the_same_code_and_other_details_is_new_until_the_signer_accepts_it(
    people: CliOrg, inspect_as: Inspect
) -> None:
    inspect_as(DEPENDENCY)
    approve_first(people)
    inspect_as(OTHER_DEPENDENCY)
    repeat(people)

    screen = people.run("alice", "approve widget@1.0", "yes").text
    assert f"! {APPROVED_BEFORE}" in screen
    assert "policy change. 1 warning is new." in screen

    repeat(people)
    assert "The warnings are the same as then." in review(people)


def test_a_colleagues_warning_counts_as_new(people: CliOrg, inspect_as: Inspect) -> None:
    inspect_as(DEPENDENCY)
    approve_first(people)
    report(people, repeat(people), "carol", OTHER_DEPENDENCY)

    assert "policy change. 1 warning is new." in review(people)


def test_the_line_is_absent_once_the_repeated_request_has_ended(people: CliOrg) -> None:
    approve_first(people)
    repeat(people)
    people.org.change()

    assert APPROVED_BEFORE not in review(people)


def test_a_signature_from_another_computer_never_counts_even_if_it_was_dismissed(people: CliOrg) -> None:
    people.run("alice", "key block ci --yes")  # Her agent checks her key from now on.
    report(people, request_again(people), "alice")
    repeat(people)
    assert APPROVED_BEFORE not in review(people)

    assert "approval of widget 1.0" in people.run("alice", "key dismiss --yes").text
    assert APPROVED_BEFORE not in review(people)


@pytest.mark.policy(signers=(signer("alice/hybrid", "engineering"), *POLICY.signers[1:]))
def test_an_approval_with_a_hybrid_key_counts(people: CliOrg) -> None:
    key_file = people.agent_factory.home("alice").directory / "signing.key"
    key_file.unlink()
    write_key(key_file, "alice/hybrid")
    approve_first(people)
    repeat(people)

    assert APPROVED_BEFORE in review(people)


def test_the_line_is_absent_for_another_requester(people: CliOrg) -> None:
    approve_first(people)
    repeat(people, "bob")

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize(("name", "content"), [(ARTIFACT, b"other"), ("renamed.tar.gz", None)])
def test_the_line_is_absent_for_other_files_and_after_them(
    people: CliOrg, name: str, content: bytes | None
) -> None:
    approve_first(people)
    original = (people.directory / ARTIFACT).read_bytes()
    people.build(content or original, name)
    repeat(people, artifacts=(subject(name, content or original),))
    assert APPROVED_BEFORE not in review(people)

    people.build(original)
    repeat(people)
    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize(
    "settings",
    [
        {"sources": (SourceRepository(product="widget", repository="github.com/evil/widget"),)},
        {"targets": (Target(name="index", product="widget", files=(ARTIFACT,)),)},
    ],
    ids=["source", "targets"],
)
def test_the_line_is_absent_if_the_new_policy_changes_the_source_or_the_targets(
    people: CliOrg, settings: dict[str, Any]
) -> None:
    approve_first(people)
    people.org.change(notes=replace(people.org.settings, **settings).to_json())
    request_again(people)

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES, waivable=names("scan")),))
@pytest.mark.parametrize(
    "changes", [{"waivers": names("scan")}, {"lifts": names(f"sha256:{'0' * 64}")}], ids=["waivers", "lifts"]
)
def test_the_line_is_absent_if_a_request_that_nobody_reviewed_had_other_waivers_or_lifts(
    people: CliOrg, changes: dict[str, Any]
) -> None:
    people.force(**changes)
    people.org.change()
    approve_first(people)
    repeat(people)

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("when", ["then", "now", "a colleague's, then", "a colleague's, now"])
@pytest.mark.parametrize("finding", [FAILED_TEST, critical("controlling-file", "A hook was added")])
def test_the_line_is_absent_if_any_warning_needs_a_discussion(
    people: CliOrg, inspect_as: Inspect, finding: Finding, when: str
) -> None:
    inspect_as(*[finding] if when == "then" else [])
    first = approve_first(people)
    if when == "a colleague's, then":
        report(people, first, "bob", finding)

    inspect_as(*[finding] if when == "now" else [])
    second = repeat(people)
    if when == "a colleague's, now":
        report(people, second, "bob", finding)

    assert APPROVED_BEFORE not in review(people)


def test_the_line_is_absent_if_an_approver_did_not_report_a_warning(
    people: CliOrg, inspect_as: Inspect
) -> None:
    inspect_as(DEPENDENCY)
    approve_first(people)
    second = repeat(people)
    assert APPROVED_BEFORE in review(people)

    report(people, second, "bob")
    screen = review(people)
    assert "Discuss it with the requester" in screen
    assert APPROVED_BEFORE not in screen


def release_two_versions(org: InMemoryOrg) -> str:
    """Release 0.8, and then 0.9 with dan's key. Return the head between them."""
    org.release("0.8")
    head = org.state.witness_state.head
    org.release("0.9", by="alice dan")
    return head


def approve_now(people: CliOrg, version: str, action: str = "release", **changes: Any) -> None:
    people.org.approve(request_again(people, action=action, version=version, **changes))
    people.org.cosign_checkpoint()


def baseline_of(people: CliOrg, request: Request) -> str | None:
    baseline = find_baseline(people.agent_factory.synced("alice"), request)
    return baseline.request.version if baseline else None


@pytest.mark.parametrize(
    ("event", "baseline"),
    [
        ("approval", "0.10"),
        ("hold", "0.8"),
        ("revocation", "0.8"),
        ("late veto", "0.8"),
        ("key revocation", "0.8"),
        ("retirement", "0.8"),
    ],
)
def test_the_line_is_absent_if_the_baseline_has_changed(people: CliOrg, event: str, baseline: str) -> None:
    org = people.org
    head = release_two_versions(org)
    assert baseline_of(people, approve_first(people)) == "0.9"

    match event:
        case "approval":
            approve_now(people, "0.10")
        case "hold":
            approve_now(people, "0.9", "hold")
        case "revocation":
            approve_now(people, "0.9", "revoke")
        case "late veto":
            org.force("note", org.signed_veto(version="0.9").to_json())
        case "key revocation":
            revoke_dan(org, head)
        case _:
            org.change()
            state = org.state
            proposal = org.propose(log=witnessed_log(origin="log.acme.example/2"), seen=head)
            people.link.finished.append((state.policy.log.origin, state.first, state.size, org.checkpoint()))
            org.adopt(replace(proposal, inherited=proposal.inherited[:1]))

    assert baseline_of(people, repeat(people)) == baseline
    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("is_revoked", [False, True])
def test_the_line_is_absent_if_the_baseline_has_changed_among_too_many_findings(
    people: CliOrg, inspect_as: Inspect, is_revoked: bool
) -> None:
    inspect_as(*(warning("new-module", f"New module {number}") for number in range(MAX_FINDINGS - 1)), *FACTS)
    release_two_versions(people.org)
    approve_first(people)
    assert "more-findings" in [finding.code for finding in people.link.approved_findings]

    if is_revoked:
        approve_now(people, "0.9", "revoke")
    repeat(people)

    assert (APPROVED_BEFORE not in review(people)) == is_revoked


def test_the_line_is_absent_if_a_lift_has_restored_a_baseline(people: CliOrg) -> None:
    org = people.org
    release_two_versions(org)
    revocation = org.ceremony_state_of(org.release("0.9", "revoke"))
    assert baseline_of(people, approve_first(people)) == "0.8"

    approve_now(people, "0.9", lifts=frozenset({revocation.chain[-1].entry.digest}))

    assert baseline_of(people, repeat(people)) == "0.9"
    assert APPROVED_BEFORE not in review(people)


def test_the_line_is_absent_if_a_later_cutoff_has_restored_a_baseline(people: CliOrg) -> None:
    org = people.org
    revoke_dan(org, release_two_versions(org))
    assert baseline_of(people, approve_first(people)) == "0.8"

    org.change(revoked_keys=(RevokedKey(id=key("dan").id, good_until=org.state.witness_state.head),))

    assert baseline_of(people, request_again(people)) == "0.9"
    assert APPROVED_BEFORE not in review(people)


@pytest.mark.policy(rules=(*POLICY.rules[:3], rule("hold", QUORUM, REQUESTER_ROLES, duration=HOUR)))
@pytest.mark.parametrize(
    ("hold_age", "has_line"),
    [(HOUR + MAX_CLOCK_SKEW, True), (HOUR + MAX_CLOCK_SKEW / 2, False), (timedelta(0), False)],
    ids=["expired before the request", "expired only by the coordinator's clock", "expired after it"],
)
def test_the_line_is_absent_if_a_hold_may_have_expired_since_the_earlier_request(
    people: CliOrg, hold_age: timedelta, has_line: bool
) -> None:
    org = people.org
    release_two_versions(org)
    org.release("0.9", "hold")
    org.wait(hold_age)
    approve_first(people)  # The organization's clock is hours behind, so the hold has expired by now.

    assert baseline_of(people, repeat(people)) == "0.9"
    assert (APPROVED_BEFORE in review(people)) is has_line


def test_the_line_is_absent_if_a_release_got_its_cosignatures_after_the_earlier_request(
    people: CliOrg,
) -> None:
    org = people.org
    org.release("0.8")
    unwitnessed = org.submit_request(version="0.9")
    org.approve(unwitnessed)
    org.wait(org.settings.veto_window)
    assert not people.ceremony_states("0.9")[0].is_witnessed

    approve_first(people)
    org.cosign_checkpoint()
    repeat(people)

    assert people.ceremony_states("0.9")[0].is_witnessed
    assert APPROVED_BEFORE not in review(people)


@pytest.mark.policy(log=witnessed_log(threshold=3))
def test_the_line_is_absent_if_a_release_lacks_cosignatures(people: CliOrg) -> None:
    people.org.release("0.9")
    approve_first(people)
    repeat(people)

    assert not people.ceremony_states("0.9")[0].is_witnessed
    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("event", ["nothing", "earlier revocation", "key block", "other product"])
def test_the_line_appears_after_events_that_cannot_change_the_baseline(people: CliOrg, event: str) -> None:
    org = people.org
    release_two_versions(org)
    if event == "earlier revocation":
        org.force("note", org.signed_veto(version="0.9").to_json())
        org.release("0.9", "revoke")
    baseline = baseline_of(people, approve_first(people))

    if event == "key block":
        org.block("dan", "dan")
    elif event == "other product":
        approve_now(people, "0.10", product="gadget")

    assert baseline_of(people, repeat(people)) == baseline
    assert APPROVED_BEFORE in review(people)


@pytest.mark.policy(rules=(rule("release", QUORUM, REQUESTER_ROLES, requester_counts=True),))
def test_the_line_is_absent_for_the_signer_of_the_request(people: CliOrg) -> None:
    approve_first(people, by="alice")
    repeat(people, "alice")

    assert APPROVED_BEFORE not in review(people)


def test_the_line_is_absent_if_the_record_omits_a_colleagues_findings(people: CliOrg) -> None:
    report(people, people.org.submit_request(), "bob", FAILED_TEST)
    for _ in range(MAX_SOURCES_PER_SIGNER):
        report(people, repeat(people), "bob")
    people.run("alice", "approve widget@1.0", "yes")
    repeat(people)

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("objection", ["rejection", "cancellation", "veto", "veto of emergencies"])
def test_the_line_is_absent_after_an_objection(people: CliOrg, objection: str) -> None:
    org = people.org
    first = approve_first(people)
    if objection == "rejection":
        org.reject(first, "bob", "engineering")
    elif objection == "cancellation":
        org.cancel(first, "rita")
    else:
        org.change()
        org.submit(org.signed_veto(action="release" if objection == "veto" else "break-glass"))
        people.link.attachments |= org.attachments
    repeat(people)

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("action", ["hold", "revoke", "break-glass"])
def test_the_line_is_absent_after_a_request_for_a_hold_a_revocation_or_an_emergency(
    people: CliOrg, action: str
) -> None:
    approve_first(people)
    people.org.now -= timedelta(minutes=1)
    people.force(action=action)
    repeat(people)

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("action", ["hold", "revoke"])
def test_the_line_is_absent_for_a_request_that_lifts_a_hold_or_a_revocation(
    people: CliOrg, action: str
) -> None:
    people.org.signs_findings = True
    report(people, approve_first(people), "carol")
    stop = people.org.approve(request_again(people, action=action))
    people.link.attachments |= people.org.attachments
    repeat(people, lifts=frozenset({people.org.ceremony_state_of(stop).chain[-1].entry.digest}))

    assert APPROVED_BEFORE not in review(people)


def test_the_line_is_absent_if_the_coordinator_dropped_the_signers_own_hold(people: CliOrg) -> None:
    approve_first(people)
    repeat(people)
    home = people.agent_factory.home("alice")
    remember_stop(home, f"sha256:{'0' * 64}", OwnStop(kind=StopKind.REQUEST, release="widget@1.0"))

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.policy(rules=NEEDS_THREE)
@pytest.mark.parametrize("fate", ["blocked", "revoked"])
@pytest.mark.parametrize("part", ["approved", "none"])
def test_the_line_is_absent_if_a_key_in_the_earlier_request_is_blocked_or_revoked(
    people: CliOrg, fate: str, part: str
) -> None:
    org = people.org
    first = approve_first(people)
    if part == "approved":
        report(people, first, "dan")
    org.change()

    if fate == "blocked":
        org.block("dan", "dan")
        assert key("dan").id in org.state.blocked
    else:
        revoke_dan(org, org.state.witness_state.head)
    request_again(people)

    assert (APPROVED_BEFORE in review(people)) == (part == "none")


def test_the_line_is_absent_if_the_key_that_made_the_earlier_request_is_blocked(people: CliOrg) -> None:
    approve_first(people, by="dan")
    people.org.change()
    people.org.block("dan", "dan", keys=frozenset({key("dan").id}))
    request_again(people, "dan/spare")

    assert APPROVED_BEFORE not in review(people)


@pytest.mark.parametrize("is_same", [True, False])
def test_the_line_appears_only_for_the_same_image(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, is_same: bool
) -> None:
    monkeypatch.setattr("signer_agent.review.images.describe", lambda wanted: tuple(describe_all(wanted)))
    with small_registry() as registry:
        home = people.agent_factory.home("alice")
        home.write_settings(replace(home.read_settings(), registries=(f"oci://{registry.host}/widget",)))

        def push(tag: str, user: str) -> tuple[Subject, ...]:
            image = small_image(tag, platforms=["linux/amd64"], config={"config": {"User": user}})
            image.place(registry, tag)
            return tuple(resolve_images([f"{registry.host}/widget:{tag}"])[0].requested.subjects)

        people.org.release(version="0.9", artifacts=push("0.9", "1000"))
        first = approve_first(people, artifacts=push("1.0", "1001"))
        repeat(people, artifacts=first.artifacts if is_same else push("1.0", "root"))
        screen = review(people)

    assert "settings that control how a container starts" in screen
    assert (APPROVED_BEFORE in screen) == is_same
    assert ("The warnings are the same as then." in screen) == is_same


def test_an_air_gapped_signer_is_told_about_their_earlier_approval(people: CliOrg) -> None:
    people.org.submit_request()
    people.run("bob", "fetch --log log.transfer")
    people.run("alice", "approve widget@1.0 --from log.transfer --out signed.transfer --yes")
    people.run("bob", "submit signed.transfer")
    repeat(people)
    people.run("bob", "fetch --log later.transfer")

    people.link.is_down = True
    assert APPROVED_BEFORE in people.run("alice", "review widget@1.0 --from later.transfer").text


@pytest.mark.parametrize("damage", ["unreadable", "emptied", "lost"])
def test_a_damaged_record_of_signing_leaves_out_the_line_and_the_approval_goes_on(
    people: CliOrg, damage: str
) -> None:
    approve_first(people)
    repeat(people)
    assert APPROVED_BEFORE in review(people)

    known = people.agent_factory.home("alice").signatures_directory / "known"
    with ExitStack() as stack:
        if damage == "unreadable":
            stack.enter_context(unreadable_directory(known))
        elif damage == "emptied":
            for file in known.iterdir():
                file.write_bytes(b"")
        else:
            shutil.rmtree(known)
        assert APPROVED_BEFORE not in people.run("alice", "approve widget@1.0", "yes").text

    assert people.signers() == ["alice"]


@pytest.mark.parametrize("unreadable", ["request", "policy"])
def test_an_unreadable_earlier_request_leaves_out_the_line_and_the_approval_goes_on(
    people: CliOrg, unreadable: str
) -> None:
    org = people.org
    settings = org.settings.to_json()
    if unreadable == "policy":
        org.change_by_newer_version()
        people.force()
    else:
        people.force(notes={**RequestNotes(deadline=org.now + DAY).to_json(), "future_field": True})
    org.change_by_newer_version(notes=settings)
    approve_first(people)
    repeat(people)

    assert APPROVED_BEFORE not in people.run("alice", "approve widget@1.0", "yes").text
    assert people.signers() == ["alice"]


def test_the_line_is_absent_if_the_coordinator_withholds_the_earlier_findings(people: CliOrg) -> None:
    first = approve_first(people)
    report(people, first, "bob", FAILED_TEST)
    for digest in attachments_of(people.org.ceremony_state_of(first).decisions[-1].decision):
        del people.link.attachments[digest]
    repeat(people)

    assert APPROVED_BEFORE not in review(people)
