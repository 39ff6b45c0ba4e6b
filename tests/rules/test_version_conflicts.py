# SPDX-License-Identifier: Apache-2.0
"""Tests that a version always has the same files, and that break-glass releases and holds are limited."""

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.replay.ceremony_state import EndReason
from tests.harness.documents import DAY, MINUTE, revoked_keys, subject
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.kernel.results import OK
from tests.rules.staff_changes import remove_member
from tests.rules.submission_helpers import asks

SAME = (subject(),)
OTHER = (subject(content=b"other"),)


def lifting(org: InMemoryOrg, *taken_back: Request) -> frozenset[str]:
    return frozenset(org.ceremony_state_of(request).chain[-1].entry.digest for request in taken_back)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "asked", "expected"),
    [
        ("release", "release 1.0 same", "request.already_approved"),
        ("release", "release 1.0 other", "request.version_used other_files"),
        ("release", "release 2.0 same", OK),
        ("release", "break-glass 1.0 same", "request.already_approved"),
        ("break-glass", "release 1.0 same", OK),
        ("break-glass", "release 1.0 other", "request.version_used other_files"),
        ("break-glass", "break-glass 1.0 same", "request.already_approved"),
        ("release revoke", "release 1.0 other", "release.revoked"),
        ("release revoke", "break-glass 2.0 same", "release.revoked"),
        ("release revoke", "release 2.0 other", OK),
        ("release revoke", "release 1.0 same lifting", OK),
        ("release revoke", "release 1.0 other lifting", OK),
        ("release revoke", "revoke 1.0 same", "request.repeated revocation"),
        ("release revoke", "hold 1.0 same", "request.repeated revocation"),
        ("release hold", "release 1.0 same", "release.held"),
        ("release hold", "release 2.0 same", "release.held"),
        ("release hold", "release 1.0 same lifting", OK),
        ("release hold", "release 1.0 other lifting", "request.version_used other_files"),
        ("release hold", "revoke 1.0 same", OK),
        ("release hold revoke", "release 1.0 same", "release.revoked"),
        ("release hold", "hold 1.0 same", OK),
        ("release hold hold", "hold 1.0 same", "request.repeated hold"),
        ("release hold hold", "revoke 1.0 same", OK),
        ("release", "revoke 1.0 other", "request.mismatch files"),
        ("release", "revoke 2.0 same", "release.unknown"),
    ],
)
def test_a_request_that_conflicts_with_earlier_approvals_of_its_version_is_refused(
    before: str, asked: str, expected: str
) -> None:
    org = InMemoryOrg()
    done = [org.release(action=action) for action in before.split()]
    action, version, content, *lifts = asked.split()
    lifted = lifting(org, *done[1:]) if lifts else frozenset()
    org.wait(MINUTE)
    assert (
        asks(org, "rita", action, version, artifacts=SAME if content == "same" else OTHER, lifts=lifted)
        == expected
    )


def test_a_lifted_revocation_does_not_count_toward_the_limit_on_holds() -> None:
    org = InMemoryOrg()
    org.release()
    stops = [org.release(action=action) for action in ("hold", "revoke")]
    org.release(lifts=lifting(org, *stops))
    org.wait(MINUTE)

    assert asks(org, "rita", "hold") == OK


def test_one_member_cannot_use_up_the_holds_of_another() -> None:
    org = InMemoryOrg()
    org.release()
    for _ in range(2):
        org.release(action="hold")

    assert asks(org, "bob", "hold") == OK


def test_a_release_is_not_approved_again_just_because_its_lifted_hold_has_expired() -> None:
    org = InMemoryOrg()
    org.release()
    org.release(lifts=lifting(org, org.release(action="hold")))
    org.wait(20 * DAY)

    assert asks(org) == "request.already_approved"


def test_an_approval_supersedes_a_copy_of_its_request_even_if_the_files_are_on_hold() -> None:
    org = InMemoryOrg()
    org.release()
    request = org.submit_request(version="2.0", artifacts=SAME)
    copy = org.submit_request("bob", version="2.0", artifacts=SAME)
    org.release(action="hold")

    org.approve(request)
    org.cosign_checkpoint()

    assert org.ceremony_state_of(copy).ending == EndReason.SUPERSEDED


def test_a_forbidden_name_that_the_coordinator_once_admitted_cannot_be_released_again() -> None:
    org = InMemoryOrg()
    forbidden = (subject("a;b"),)
    org.approve(org.force_request(artifacts=forbidden))
    lifts = lifting(org, org.release(action="revoke", artifacts=forbidden))

    assert asks(org, artifacts=forbidden, lifts=lifts) == "request.file_name character"


def test_a_version_that_differs_from_a_released_one_only_in_case_is_refused() -> None:
    org = InMemoryOrg()
    other = org.submit_request("bob", version="1.0-RC1")
    org.release("1.0-rc1")
    assert org.ceremony_state_of(other).ending == EndReason.SUPERSEDED
    assert asks(org, version="1.0-RC1") == "request.version_used letter_case"


def test_revoking_shared_files_does_not_let_another_version_be_released_with_new_files() -> None:
    org = InMemoryOrg()
    org.release()
    org.release("2.0", artifacts=SAME)
    lifts = lifting(org, org.release(action="revoke"))
    assert asks(org, version="2.0", artifacts=OTHER, lifts=lifts) == "request.version_used other_files"


def test_a_release_is_revoked_again_for_more_files_or_after_a_lift() -> None:
    org = InMemoryOrg()
    org.release()
    revocations = org.release(action="revoke", artifacts=()), org.release(action="revoke")
    org.release(lifts=lifting(org, *revocations))
    assert asks(org, action="revoke") == OK


def test_a_request_that_lifts_a_hold_can_still_be_approved_after_the_hold_expires() -> None:
    org = InMemoryOrg()
    org.release()
    lifts = lifting(org, org.release(action="hold"))
    org.wait(2 * DAY)
    asked = org.submit_request(lifts=lifts)
    org.wait(2 * DAY)
    assert org.ceremony_state_of(org.approve(asked)).is_committed
    assert asks(org, lifts=lifts) == "request.already_approved"


def test_a_release_whose_log_entries_were_lost_can_be_revoked_by_version_but_not_by_files() -> None:
    """Regression test: 95 revocations with 1,000 invented hashes each once filled the status file forever."""
    org = InMemoryOrg()
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    assert asks(org, action="revoke") == "request.mismatch files"
    assert asks(org, action="revoke", artifacts=()) == OK


def test_an_unwitnessed_release_can_be_requested_again_after_its_timeout() -> None:
    org = InMemoryOrg()
    org.release(witness="")
    assert asks(org, "bob") == "request.already_approved"
    org.wait(7 * DAY)
    assert asks(org, "bob") == OK


def test_a_release_can_be_requested_again_until_its_void_bundle_is_replaced() -> None:
    org = InMemoryOrg()
    org.release(by="alice dan")
    remove_member(org, "dan", revoked_keys=revoked_keys("dan"))

    org.release(by="alice carol", witness="")
    assert asks(org, "bob") == OK

    org.cosign_checkpoint("alice")
    org.wait(MINUTE)  # Otherwise, the next request would be identical to the last one.
    assert asks(org, "bob") == "request.already_approved"
