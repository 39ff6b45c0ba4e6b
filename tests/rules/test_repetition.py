# SPDX-License-Identifier: Apache-2.0
"""Who may request earlier files again, and when an approved release may be approved again."""

from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.rules.repetition import choose_repeated
from quorumseal.rules.version_conflicts import is_outdated_for_release_key
from quorumseal.statements.policy_settings import SourceRepository
from quorumseal.threshold.acceptance import check_accepted
from tests.harness.agents import code_of
from tests.harness.documents import DAY, need, subject
from tests.harness.in_memory_org import QUORUM, InMemoryOrg
from tests.harness.key_shares import with_threshold_keys
from tests.rules.delivery_helpers import release_again
from tests.rules.staff_changes import (
    RELEASE_KEYS,
    change_rule,
    org_with_outdated_release,
    rename_member,
    rotate_key,
)
from tests.rules.submission_helpers import force_approvals

OTHER_FILES = (subject(content=b"other"),)


def repeated_by(org: InMemoryOrg, name: str) -> Request:
    return choose_repeated(name, ceremonies_of(org.store, "widget", "1.0"), org.state, org.store).request


def refusal_for(org: InMemoryOrg, name: str) -> str | None:
    return code_of(lambda: repeated_by(org, name))


def test_an_author_repeats_their_newest_request_whatever_others_have_planted() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.change()
    newest = org.submit_request(artifacts=OTHER_FILES)
    org.submit_request("dan")
    org.submit_request("ci", on_behalf_of="rita")

    assert repeated_by(org, "rita") == newest


def test_an_author_repeats_the_later_of_two_requests_with_the_same_date() -> None:
    org = InMemoryOrg()
    first = org.submit_request()
    org.change()
    second = org.submit_request(artifacts=OTHER_FILES, signed_at=first.signed_at)

    assert repeated_by(org, "rita") == second


def test_only_the_author_repeats_an_approved_release() -> None:
    org = InMemoryOrg()
    release = org.approve(org.submit_request("bob"))

    assert repeated_by(org, "bob") == release
    assert refusal_for(org, "rita") == "request.not_repeatable author"
    assert refusal_for(org, "alice") == "request.not_repeatable author"


def test_escalating_a_request_makes_nobody_its_author() -> None:
    org = InMemoryOrg()
    org.escalate(org.submit_request(), "alice")

    assert refusal_for(org, "alice") == "request.not_repeatable author"


def test_asking_for_a_hold_makes_nobody_the_author_of_the_files() -> None:
    org = InMemoryOrg()
    org.release()
    org.submit_request("bob", "hold")

    assert refusal_for(org, "bob") == "request.not_repeatable author"


def test_files_that_lost_to_an_approved_release_are_not_repeated() -> None:
    org = InMemoryOrg()
    org.submit_request("bob", artifacts=OTHER_FILES)
    org.release()

    assert refusal_for(org, "bob") == "request.not_repeatable author"


def test_files_that_were_requested_during_the_veto_window_of_an_emergency_lose_to_it() -> None:
    org = InMemoryOrg()
    org.approve(org.submit_request(action="break-glass"))
    org.submit_request("bob", artifacts=OTHER_FILES)

    org.wait(org.settings.veto_window)

    assert refusal_for(org, "bob") == "request.not_repeatable author"


def test_files_that_lost_to_the_new_approval_of_a_revoked_version_are_not_repeated() -> None:
    org = InMemoryOrg()
    org.release()
    org.release(action="revoke")
    org.force_request("bob", artifacts=OTHER_FILES)

    release_again(org)

    assert refusal_for(org, "bob") == "request.not_repeatable author"


@pytest.mark.parametrize(
    ("event", "cause"),
    [
        pytest.param(lambda org, _: org.block("rita", "alice bob"), "key", id="block"),
        pytest.param(lambda org, _: rotate_key(org, "rita"), "key", id="new key"),
        pytest.param(lambda org, _: rename_member(org, "rita"), "key", id="key under another name"),
        pytest.param(lambda org, _: org.veto(), "objection", id="veto"),
        pytest.param(lambda org, request: org.cancel(request, "rita"), "objection", id="cancellation"),
        pytest.param(lambda org, request: org.reject(request, "bob"), "objection", id="rejection"),
        pytest.param(
            lambda org, _: org.reject(org.submit_request("dan"), "bob"), "objection", id="rejected copy"
        ),
    ],
)
def test_doubtful_files_are_not_repeated(event: Callable[[InMemoryOrg, Request], object], cause: str) -> None:
    org = InMemoryOrg()

    event(org, org.submit_request())

    assert refusal_for(org, "rita") == f"request.not_repeatable {cause}"


def test_a_canceled_copy_does_not_keep_the_author_from_repeating() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    org.cancel(org.submit_request("dan"), "dan")

    assert repeated_by(org, "rita") == request


def test_a_rejection_of_other_files_does_not_keep_the_author_from_repeating() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    org.reject(org.submit_request("dan", artifacts=OTHER_FILES), "bob")

    assert repeated_by(org, "rita") == request


def test_a_veto_of_an_emergency_keeps_only_that_emergency_from_being_repeated() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    org.submit_request("bob", "break-glass")

    org.veto(action=Action.BREAK_GLASS)

    assert repeated_by(org, "rita") == regular
    assert refusal_for(org, "bob") == "request.not_repeatable objection"


def test_a_fix_that_follows_a_veto_is_repeated_but_the_vetoed_files_are_not() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.veto()

    org.submit_request()
    fix = org.submit_request("bob", artifacts=OTHER_FILES)

    assert refusal_for(org, "rita") == "request.not_repeatable objection"
    assert repeated_by(org, "bob") == fix


def test_a_quorum_settles_an_earlier_rejection_but_not_a_later_veto() -> None:
    org = InMemoryOrg()
    release = org.approve(org.reject(org.submit_request(), "bob"))
    assert repeated_by(org, "rita") == release

    org.force("note", org.signed_veto().to_json())
    assert refusal_for(org, "rita") == "request.not_repeatable objection"


def test_a_late_veto_is_settled_by_a_new_approval_but_not_by_a_hold() -> None:
    org = InMemoryOrg()
    org.release()
    org.force("note", org.signed_veto().to_json())
    again = org.submit_request()

    org.release(action="hold")
    assert refusal_for(org, "rita") == "request.not_repeatable objection"

    org.approve(again)
    assert repeated_by(org, "rita") == again


def test_a_ratification_settles_a_rejection_that_followed_the_emergency() -> None:
    org = InMemoryOrg()
    org.release(action="break-glass")
    regular = org.reject(org.submit_request(), "bob")
    assert refusal_for(org, "rita") == "request.not_repeatable objection"

    org.approve(regular)
    assert repeated_by(org, "rita") == regular


def test_an_emergency_settles_an_ordinary_rejection_only_when_its_veto_window_ends() -> None:
    org = InMemoryOrg()
    regular = org.submit_request()
    org.approve(org.submit_request("dan", "break-glass"))
    org.reject(regular, "bob")
    assert refusal_for(org, "rita") == "request.not_repeatable objection"

    org.wait(org.settings.veto_window)
    assert repeated_by(org, "rita") == regular


def test_a_request_with_unreadable_notes_is_not_repeated() -> None:
    org = InMemoryOrg()
    org.force_request(notes={"future_field": 1})

    assert refusal_for(org, "rita") == "statement.unreadable"


def test_approving_again_keeps_the_files_survives_a_veto_and_happens_once() -> None:
    org = org_with_outdated_release()
    assert code_of(lambda: org.submit_request(artifacts=OTHER_FILES)) == "request.version_used other_files"

    org.reject(org.submit_request("carol"), "carol")
    assert org.record().verdict.state == "approved"

    check_accepted(org.ceremony_state_of(org.release()).ceremony, [org.state.policy], frozenset())
    assert code_of(org.submit_request) == "request.already_approved"


def test_a_new_approval_that_was_never_witnessed_does_not_prevent_another() -> None:
    org = org_with_outdated_release()
    org.release(witness="")
    assert code_of(org.submit_request) == "request.already_approved"

    org.wait(8 * DAY)
    assert code_of(org.submit_request) is None


def test_a_release_without_a_release_key_is_not_approved_again() -> None:
    org = InMemoryOrg()
    org.release(by="alice dan")
    rotate_key(org, "dan")

    assert code_of(org.submit_request) == "request.already_approved"


@pytest.mark.parametrize(("is_shared", "refusal"), [(True, None), (False, "request.already_approved")])
def test_other_terms_allow_a_new_approval_only_for_a_threshold_key(
    is_shared: bool, refusal: str | None
) -> None:
    org = (
        InMemoryOrg(**with_threshold_keys(widget="bob dan"))
        if is_shared
        else InMemoryOrg(release_keys=RELEASE_KEYS)
    )
    org.release()
    assert code_of(org.submit_request) == "request.already_approved"

    source = SourceRepository(product="widget", repository="acme.example/w")
    org.change(notes=replace(org.settings, sources=(source,)).to_json())
    assert code_of(org.submit_request) == refusal


def test_a_release_is_approved_again_for_a_threshold_key_if_its_sbom_has_lost_its_exemption() -> None:
    org = InMemoryOrg(**with_threshold_keys(widget="bob dan"))
    change_rule(org, "release", quorum=(need("engineering", 1, "sbom"), need("security")))
    files = (subject("widget.cdx.json", b"{}"), subject())
    org.approve(org.submit_request(artifacts=files), checks="sbom")
    org.cosign_checkpoint()
    assert code_of(lambda: org.submit_request(artifacts=files)) == "request.already_approved"

    change_rule(org, "release", quorum=QUORUM)
    assert code_of(lambda: org.submit_request(artifacts=files)) is None


def test_unreadable_terms_do_not_make_a_release_outdated() -> None:
    org = InMemoryOrg(**with_threshold_keys(widget="bob dan"))
    release = org.release()
    org.change_by_newer_version()

    assert not is_outdated_for_release_key(org.ceremony_state_of(release), org.state.policy)


def test_a_release_whose_own_terms_are_unreadable_is_not_outdated() -> None:
    org = InMemoryOrg(**with_threshold_keys(widget="bob dan"))
    readable = org.state.policy
    org.change_by_newer_version()
    release = force_approvals(org, org.force_request())
    org.force("commit", None, release)

    assert not is_outdated_for_release_key(org.ceremony_state_of(release), readable)
