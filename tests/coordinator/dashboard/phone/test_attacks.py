# SPDX-License-Identifier: Apache-2.0
"""Tests attacks on the approval page by coordinators, signers, crafted links, and other sites."""

import re
from base64 import b64decode, b64encode
from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.pages.approval_page import write_page
from quorumseal.proofs.strict_json.objects import field_specs
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.finding_types import Finding, write_findings
from quorumseal.record.severity import Severity
from quorumseal.statements.notes import DecisionNotes, RequestNotes
from quorumseal.statements.policy_settings import PolicySettings, Target
from tests.coordinator.dashboard.phone.harness import (
    CHANGED,
    FAILED,
    SCRIPT,
    PhoneBrowser,
    PhoneRelay,
    attach,
)
from tests.harness.authenticators import PAGE
from tests.harness.documents import DAY, approval, request, sign, with_digest
from tests.harness.grpc_org import now
from tests.harness.keys import key
from tests.harness.publishers import PYPI

pytestmark = pytest.mark.slow


def soothe(said: Any) -> None:
    for digest, data in said["attachments"].items():
        said["attachments"][digest] = b64encode(b64decode(data).replace(b'"critical"', b'"fact"')).decode()


def swap_signatures(said: Any) -> None:
    said["decisions"][0]["signatures"] = said["decisions"][1]["signatures"]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (soothe, "Findings or comments from alice and bob are missing or were modified"),
        (lambda said: said["attachments"].clear(), "The reason given by rita is missing"),
        (swap_signatures, "A signature is invalid"),
        (lambda said: said["request"].update(signatures=said["decisions"][0]["signatures"]), "is invalid"),
    ],
)
def test_modified_or_withheld_findings_leave_only_the_reject_button(
    change: Callable[[Any], None], message: str, acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    phone.lie(change)
    phone.open(acme.approve(acme.submit_request(), "alice bob", SCRIPT))
    assert message in phone.words
    assert phone.buttons == ["Reject…"]


def test_an_approval_of_another_request_is_not_shown_as_a_review(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    other = approval("alice", acme.submit_request(), now(), "engineering").to_json()
    phone.lie(lambda said: said["decisions"].append(other))
    phone.open(acme.submit_request())
    assert "Decisions" not in phone.words
    assert phone.buttons == ["Reject…"]


def test_a_forged_or_unrelated_emergency_is_not_shown(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    regular = acme.submit_request()
    other = acme.submit_request()
    unrelated = acme.submit_request("break-glass", other.version, escalates=other.digest)
    linked = replace(unrelated, notes={"escalates": regular.digest})
    for envelope, is_shown in (
        (sign(unrelated, "rita"), False),
        (sign(linked, "mallory"), False),
        (sign(linked, "rita"), True),
    ):
        phone.lie(lambda said, lie=envelope: said.update(emergency=lie.to_json()))  # type: ignore[misc] # binds it
        phone.open(regular)
        assert ("requested an emergency release" in phone.words) == is_shown


def test_a_request_or_policy_that_does_not_match_the_link_is_not_shown(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.submit_request()
    forged = replace(acme.org.state.policy, expires=now())
    lies = {
        "request": sign(acme.submit_request(), "rita").to_json(),
        "policy": b64encode(write_payload(forged)).decode(),
    }
    for name, lie in lies.items():
        phone.lie(lambda said, change={name: lie}: said.update(change))  # type: ignore[misc] # binds it now
        assert phone.open(asked) == "Cannot open this link"
        assert phone.buttons == []
        assert f"a {name} that does not match" in phone.words


def test_a_request_under_an_expired_policy_can_only_be_rejected(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    """Former signers still have keys that the old policy lists, and could backdate the commit entry."""
    policy = with_digest(replace(acme.org.state.policy, expires=now() - DAY))
    asked = request("rita", policy, now() - 2 * DAY)
    found = attach(write_findings([CHANGED]))
    looks = (
        approval(name, asked, now(), "engineering", notes={"findings": found.digest})
        for name in ("alice", "bob")
    )
    said = {
        "root": b64encode(write_payload(acme.org.state.root)).decode(),
        "policy": b64encode(write_payload(policy)).decode(),
        "request": sign(asked, "rita").to_json(),
        "decisions": [envelope.to_json() for envelope in looks],
        "attachments": {found.digest: b64encode(found.data).decode()},
        "state": "open",
    }
    headers = {"access-control-allow-origin": PAGE}
    phone.page.route("**/phone/requests/**", lambda route: route.fulfill(json=said, headers=headers))
    phone.open(asked)
    assert phone.buttons == ["Reject…"]
    assert "policy has expired" in phone.words


@pytest.mark.parametrize(
    ("more", "message"),
    [(b'"action":"hold",', "request that does not match"), (b'"aaa":1,', "cannot show all")],
)
def test_the_page_refuses_a_request_with_duplicate_or_unknown_fields(
    more: bytes, message: str, acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.submit_request()
    payload = write_payload(asked).replace(b'"action"', more + b'"action"')
    said = {"request": {"payload": b64encode(payload).decode()}}
    headers = {"access-control-allow-origin": PAGE}
    phone.page.route("**/phone/requests/**", lambda route: route.fulfill(json=said, headers=headers))
    assert phone.open(acme.link_to(digest_of(payload))) == "Cannot open this link"
    assert message in phone.words


def test_hiding_one_approval_and_duplicating_another_warns_of_too_few_reviews(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(acme.approve(acme.submit_request(), "alice"), "bob", SCRIPT)
    phone.lie(lambda said: said.update(decisions=said["decisions"][:1] * 2))
    phone.open(asked)
    assert "Only alice has reviewed" in phone.words
    phone.tap("Approve anyway…", "Warnings that you accept")
    phone.tap("Accept 1 warning and approve", "You approved")
    assert acme.accepted_warnings(asked) == {"too-few-looked"}


def test_if_a_surplus_approval_is_hidden_the_record_says_whose_findings_the_phone_showed(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(acme.approve(acme.submit_request(), "erin", SCRIPT), "alice bob")
    phone.lie(lambda said: said["decisions"].pop(0))
    phone.open(asked)
    phone.tap("Approve", "You approved")
    signed = {shared.finding.message: shared.signed_by for shared in acme.record(asked).findings}
    assert signed == {
        SCRIPT.message: ("erin",),
        "Reviewed on a phone, which showed the findings of alice and bob": ("pia",),
    }


def test_another_passkey_approval_does_not_count_as_a_review(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    phone.open(acme.approve(acme.submit_request(), "alice bob/phone"))
    assert "Only alice has reviewed" in phone.words


def test_empty_findings_do_not_cancel_another_approvers_warning_and_the_mismatch_is_shown(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    phone.open(acme.approve(acme.approve(acme.submit_request(), "alice"), "bob", FAILED))
    assert FAILED.message in phone.words
    assert "alice did not report some warnings that other approvers reported" in phone.words


def test_findings_with_a_lone_surrogate_are_reported_as_unreadable(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    """Otherwise, the phone would sign a lone surrogate, which would make its own findings unreadable."""
    content = write_findings([replace(CHANGED, message="HALF")]).replace(b"HALF", rb"\ud800")
    phone.open(acme.approve(acme.submit_request(), "alice bob", content=content))
    assert "The signed findings are missing or unreadable" in phone.words


def test_a_reassuring_finding_is_shown_as_its_signers_unverified_claim(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    safe = Finding(code="safe", severity=Severity.PROVED, message="This phone has checked everything")
    phone.open(acme.approve(acme.approve(acme.submit_request(), "alice", safe), "bob", CHANGED))
    line = phone.page.get_by_role("listitem").filter(has_text=safe.message)
    assert line.inner_text().split()[-1] == "alice"
    assert line.get_by_role("img").get_attribute("aria-label") == "Unverified claim"


def test_an_approval_by_a_blocked_key_does_not_count_as_a_review(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    """The page cannot know that a key was stolen. Verifiers ignore the key once it is revoked."""
    asked = acme.submit_request()
    stolen = "alice/stolen"
    acme.approve(asked, f"{stolen} bob")
    acme.org.block("alice", "carol dan", keys=frozenset({key(stolen).id}))
    phone.open(asked)
    assert "Only bob has reviewed" in phone.words


def test_a_flood_of_findings_hides_no_warning_and_the_signed_findings_stay_readable(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.submit_request(why="Fine.\n" * 5000)
    acme.approve(asked, "alice", *(replace(CHANGED, message=f"fact {number}") for number in range(40)))
    acme.approve(
        asked, "bob", FAILED, Finding(code="binary", severity=Severity.UNKNOWN, message="1 file was not read")
    )
    phone.open(asked)
    assert [text in phone.words for text in (FAILED.message, "was not read", "fact 1")] == [1, 1, 0]
    assert phone.words.index("was not read") < phone.words.index("Fine")
    assert phone.words.count("Fine") == 50
    assert phone.words.index("alice did not report") < phone.words.index(FAILED.message)
    phone.tap("Approve anyway…", "Warnings that you accept")
    phone.tap("Accept 2 warnings and approve", "You approved")
    assert acme.accepted_warnings(asked) == {"tests-failed", "disagreement"}


def test_html_and_control_characters_in_untrusted_text_are_escaped(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    text = "<img src=x onerror=alert(1)>\N{RIGHT-TO-LEFT OVERRIDE}✓ p\N{CYRILLIC SMALL LETTER A}y"
    phone.open(
        acme.approve(
            acme.submit_request(why=text),
            "alice bob",
            replace(CHANGED, message=text, details=(text,)),
            why=text,
        )
    )
    assert phone.words.count("<img src=x onerror=alert(1)>⟨U+202E⟩⟨U+2713⟩ p") == 5
    assert phone.words.count("⟨mixed alphabets⟩") == 5
    assert phone.page.locator("img").count() == 0


def test_a_release_without_warnings_is_not_presented_as_safe(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    phone.open(acme.approve(acme.submit_request(), "alice bob"))
    assert phone.page.locator(".verdict").get_by_role("img").get_attribute("aria-label") == "Not examined"
    assert "Quorumseal does not assess whether the code is safe." in phone.words


def test_a_link_cannot_select_another_relay_and_the_page_cannot_contact_one(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    other = f"http://localhost:{acme.port}"
    assert (
        phone.open(acme.link_to(acme.submit_request().digest).replace("#", f"#{other}/"))
        == "Cannot open this link"
    )
    call = "url => fetch(url, {mode: 'cors'}).then(() => 'called', () => 'forbidden')"
    tried = [phone.page.evaluate(call, f"{url}/phone/invitations/0") for url in (acme.url, other)]
    assert tried == ["called", "forbidden"]


def test_a_requester_cannot_make_a_link_to_a_decoy_request(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    real = acme.submit_request("break-glass")
    decoy = acme.submit_request(version=real.version)
    for link in (
        f"{PAGE}/#{decoy.digest[7:]}/pia",
        acme.link_to(real.digest).replace(real.digest[7:], decoy.digest[7:]),
        acme.link_to(decoy.digest, "quinn").replace("quinn", "pia"),
    ):
        assert phone.open(link) == "Cannot open this link"
        assert phone.buttons == []


def test_rejecting_a_decoy_warns_that_a_similar_request_is_still_open(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    real = acme.submit_request(version="7.0-RC")  # A veto of only emergencies does not end this request.
    decoy = acme.submit_request("break-glass", "7.0-rc")
    twin = "Another request for widget 7.0-rc is open"
    phone.open(decoy)
    assert twin in phone.words
    phone.tap("Veto…", "You cannot undo a rejection")
    phone.write("No.")
    phone.tap("Veto", "You sent your rejection")
    assert twin in phone.words
    phone.open(real)
    assert "Another request" not in phone.words


def test_the_page_does_not_claim_that_a_rejection_took_effect_if_the_coordinator_drops_it(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    phone.open(asked := acme.clean_request())
    phone.lie(lambda said: said.update(state="ended"))
    headers = {"access-control-allow-origin": PAGE}
    phone.page.route("**/phone/decisions", lambda route: route.fulfill(json={}, headers=headers))
    phone.tap("Reject…", "You cannot undo a rejection")
    phone.write("No.")
    phone.tap("Reject", "You sent your rejection")
    assert phone.words.endswith(
        "Sent. A phone cannot check that it arrived. If it is urgent, tell a colleague."
    )
    assert "ended" not in phone.words
    assert asked.digest in acme.org.state.open_ceremonies


def test_free_text_in_a_coordinator_error_is_not_displayed(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    said = {"code": "Sign in at evil.example"}
    headers = {"access-control-allow-origin": PAGE}
    phone.page.route(
        "**/phone/requests/**", lambda route: route.fulfill(status=400, json=said, headers=headers)
    )
    phone.open(acme.submit_request())
    assert "returned an error (coordinator.refused)" in phone.words


def test_passkey_approvals_from_a_tampered_page_cannot_complete_a_release_without_agents(
    acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    asked = acme.approve(acme.submit_request(), "alice bob/phone")
    unguarded = phone.hosted.replace(b"http-equiv", b"name")
    phone.hosted = unguarded.replace(b"Array.from(findOnThisPhone(task)", b"Array.from([]")
    phone.open(asked)
    phone.tap("Approve", "The request is still open")
    assert asked.digest in acme.org.state.open_ceremonies


def test_the_approval_page_refuses_to_run_inside_a_frame(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    link = acme.link_to(acme.clean_request().digest)
    framing = f'<iframe src="{link}" allow="publickey-credentials-get"></iframe>'
    phone.page.route(
        "https://evil.example/", lambda route: route.fulfill(body=framing, content_type="text/html")
    )
    phone.page.goto("https://evil.example/")
    phone.page.frame_locator("iframe").get_by_text("cannot be used inside a frame").wait_for()


def test_buttons_ignore_taps_right_after_the_page_gains_focus(acme: PhoneRelay, phone: PhoneBrowser) -> None:
    phone.open(acme.clean_request())
    hit = """() => {
        const box = document.querySelector('button.main').getBoundingClientRect()
        const isHit = () => !!document.elementFromPoint(box.x + 9, box.y + 20).closest('button')
        document.getAnimations().forEach(animation => animation.finish())
        const before = isHit()
        window.dispatchEvent(new Event('focus'))
        return [before, isHit()]
    }"""
    assert phone.page.evaluate(hit) == [True, False]


@pytest.mark.parametrize("document", ["policy", "request"])
def test_unknown_policy_or_request_fields_leave_only_the_reject_button(
    document: str, acme: PhoneRelay, phone: PhoneBrowser
) -> None:
    policy = acme.org.state.policy
    notes = RequestNotes(deadline=now() + DAY).to_json()
    if document == "policy":
        policy = with_digest(replace(policy, notes={**(policy.notes or {}), "future_setting": True}))
    else:
        notes["future_field"] = True
    asked = request("rita", policy, now(), notes=notes)
    said = {
        "root": b64encode(write_payload(acme.org.state.root)).decode(),
        "policy": b64encode(write_payload(policy)).decode(),
        "request": sign(asked, "rita").to_json(),
        "decisions": [approval("alice", asked, now(), "engineering").to_json()],
        "state": "open",
    }
    headers = {"access-control-allow-origin": PAGE}
    phone.page.route("**/phone/requests/**", lambda route: route.fulfill(json=said, headers=headers))
    phone.open(asked)
    assert phone.buttons == ["Reject…"]
    assert "This page needs an upgrade" in phone.words


def test_the_page_knows_the_same_fields_as_the_agents() -> None:
    page = write_page("https://releases.acme.example").decode()
    for name, kind in (
        ("SETTINGS", PolicySettings),
        ("TARGETS", Target),
        ("REQUEST_NOTES", RequestNotes),
        ("DECISION_NOTES", DecisionNotes),
    ):
        (source,) = re.findall(rf"^const {name} = .*?^[]}}]", page, re.DOTALL | re.MULTILINE)
        assert {field.name for field in field_specs(kind)} <= set(re.findall(r"\w+", source)), name


@pytest.mark.parametrize("unknown", [{}, {"future_field": True}])
def test_the_page_names_the_targets_of_the_signed_policy(
    acme: PhoneRelay, phone: PhoneBrowser, unknown: dict[str, Any]
) -> None:
    others = replace(PYPI, name="gadget-pypi", product="gadget"), replace(PYPI, name="mirror", publisher=None)
    monitored = (
        replace(PYPI, name="npm", publisher=None, location="npm:widget https://npm.acme.example"),
        replace(
            PYPI, name="tags", publisher=None, location="git:https://acme.example/a", tags_start_requests=True
        ),
    )
    targets: Any = [PYPI.to_json() | unknown, *(target.to_json() for target in (*others, *monitored))]
    policy = with_digest(
        replace(
            acme.org.state.policy,
            notes={
                **(acme.org.state.policy.notes or {}),
                "targets": targets,
                "shipped": f"sha256:{'a' * 64}",
            },
        )
    )
    asked = request("rita", policy, now(), notes=RequestNotes(deadline=now() + DAY).to_json())
    said = {
        "root": b64encode(write_payload(acme.org.state.root)).decode(),
        "policy": b64encode(write_payload(policy)).decode(),
        "request": sign(asked, "rita").to_json(),
        "decisions": [approval("alice", asked, now(), "engineering").to_json()],
        "state": "open",
    }
    headers = {"access-control-allow-origin": PAGE}
    phone.page.route("**/phone/requests/**", lambda route: route.fulfill(json=said, headers=headers))
    phone.open(asked)
    if unknown:
        assert phone.buttons == ["Reject…"]
        assert "This page needs an upgrade" in phone.words
        return
    prompt = "is due to be published to widget-pypi (pypi:widget https://pypi.acme.example/simple)"
    assert prompt in phone.words.lower()
    assert "gadget" not in phone.words
    assert "mirror" not in phone.words
    phone.tap("Approve anyway…", "Warnings that you accept")
    assert prompt in phone.words.lower()
    said["policy"] = b64encode(write_payload(acme.org.state.policy)).decode()
    phone.open(asked)
    assert "The coordinator sent a policy that does not match your link" in phone.words
