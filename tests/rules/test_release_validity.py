# SPDX-License-Identifier: Apache-2.0
"""Tests that the validity of a release, as derived from the log, agrees with the verifier."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status_file import open_status
from quorumseal.replay.ceremony_state import ceremonies_of
from quorumseal.replay.log_state import outcomes_of
from quorumseal.rules.bundle_verification import verify_whole_release
from quorumseal.rules.release_validity import (
    Validity,
    applicable_revocations,
    is_published_bundle_void,
    needs_any_of,
    needs_blocked_key,
    validity_of,
)
from tests.harness.documents import DAY, revoked_keys, signer, subject
from tests.harness.in_memory_org import (
    POLICY,
    SETTINGS,
    InMemoryOrg,
    start_log_that_drops_releases,
    witnessed_log,
)
from tests.harness.keys import key
from tests.kernel.results import OK, answer
from tests.rules.submission_helpers import asks, force_approvals, verdict

CODES = {
    Validity.GOOD: {OK},
    Validity.REVOKED: {"release.revoked"},
    Validity.HELD: {"release.held"},
    Validity.LAPSED: {"release.lapsed"},
    Validity.PROVISIONAL: {"release.provisional"},
    Validity.UNLISTED: {"release.unlisted"},
    Validity.REVOKED_KEY: {"release.revoked_key", "log.witnesses"},
}
NEW_LOG = "log.acme.example/2"


def condition(org: InMemoryOrg, asked: Request) -> Validity:
    org.cosign_checkpoint("bob")
    found = validity_of(org.ceremony_state_of(asked), org.state, org.store, at=org.now).condition
    assert verdict(org, asked) in CODES[found]
    return found


def revoke_key(org: InMemoryOrg, label: str, good_until: str) -> None:
    """Replace and revoke the signing key of dan or rita, or the agent key of alice."""
    signers = tuple(
        signer(f"{label}/2", " ".join(member.roles)) if member.name == label else member
        for member in POLICY.signers
    )
    log = witnessed_log("bob", origin=org.state.policy.log.origin)
    org.change(
        signers=signers,
        log=log,
        notes=replace(SETTINGS, agents=()).to_json(),
        revoked_keys=revoked_keys(label, good_until),
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("actions", "days", "expected"),
    [
        ("release", 30, Validity.GOOD),
        ("release revoke", 30, Validity.REVOKED),
        ("release hold", 2, Validity.HELD),
        ("release hold", 3, Validity.GOOD),
        ("release hold revoke", 0, Validity.REVOKED),
        ("break-glass", 2, Validity.PROVISIONAL),
        ("break-glass", 3, Validity.LAPSED),
        ("break-glass hold", 2, Validity.HELD),
    ],
)
def test_release_validity_matches_the_verifier_before_and_after_a_new_log(
    actions: str, days: int, expected: Validity
) -> None:
    org = InMemoryOrg()
    first, *_ = [org.release(action=action) for action in actions.split()]
    org.wait(days * DAY)
    assert condition(org, first) is expected
    org.change(log=witnessed_log(origin=NEW_LOG))
    assert condition(org, first) is expected


def test_a_hold_covers_releases_of_the_product_with_the_same_files_unless_they_lift_it() -> None:
    org = InMemoryOrg()
    org.release()
    twin = org.release("2.0", artifacts=(subject(),))
    gadget = org.release(product="gadget")
    hold = org.ceremony_state_of(org.release(action="hold"))
    lifting = org.release(lifts=frozenset({hold.chain[-1].entry.digest}))
    assert [condition(org, request) for request in (twin, gadget, lifting)] == [
        Validity.HELD,
        Validity.GOOD,
        Validity.GOOD,
    ]
    assert (
        validity_of(org.ceremony_state_of(twin), org.state, org.store, at=org.now).until
        == hold.ceremony.until
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stolen", "new_log"), [(label, when) for label in ("dan", "rita", "alice/witness") for when in range(4)]
)
def test_a_revoked_key_invalidates_only_releases_that_depended_on_it_after_the_theft(
    stolen: str, new_log: int
) -> None:
    org = InMemoryOrg()

    def perhaps_lose_the_log(moment: int) -> None:
        if new_log == moment:
            org.change(log=witnessed_log(origin=NEW_LOG))

    before = org.release("1", by="alice dan")
    perhaps_lose_the_log(1)
    just_before = org.release("2", by="alice dan")
    perhaps_lose_the_log(2)
    good_until = org.state.witness_state.head
    after = org.release("3", by="alice dan")
    without = org.approve(org.submit_request("bob", version="4"), "dan carol alice")
    org.cosign_checkpoint("bob")
    perhaps_lose_the_log(3)
    revoke_key(org, stolen, good_until)
    found = [condition(org, request) for request in (before, just_before, after, without)]
    assert found == [Validity.GOOD, Validity.GOOD, Validity.REVOKED_KEY, Validity.GOOD]
    assert asks(org, "bob", version="3") == OK
    assert asks(org, "bob", version="2") == "request.already_approved"


def test_a_break_glass_release_expires_when_its_approver_is_removed() -> None:
    org = InMemoryOrg()
    asked = org.release(action="break-glass")
    org.change(signers=tuple(member for member in POLICY.signers if member.name != "carol"))
    assert condition(org, asked) is Validity.LAPSED


def test_a_release_that_a_new_log_dropped_is_unlisted() -> None:
    org = InMemoryOrg()
    asked = org.release()
    org.change()
    org.adopt(replace(org.propose(log=witnessed_log(origin=NEW_LOG), seen=FIRST_HEAD), inherited=()))
    assert condition(org, asked) is Validity.UNLISTED


def test_a_dropped_release_stays_unlisted_after_its_approvers_key_is_revoked() -> None:
    org = InMemoryOrg()
    asked = org.release(by="alice dan")
    start_log_that_drops_releases(org)

    revoke_key(org, "dan", FIRST_HEAD)

    assert condition(org, asked) is Validity.UNLISTED


def test_a_release_with_two_holds_is_held_until_the_later_one_ends() -> None:
    org = InMemoryOrg()
    release = org.ceremony_state_of(org.release())
    org.release(action="hold")
    org.wait(DAY)
    later_hold = org.release(action="hold")

    validity = validity_of(release, org.state, org.store, at=org.now)

    assert validity.condition is Validity.HELD
    assert validity.until == later_hold.signed_at + 3 * DAY


def test_a_break_glass_bundle_that_needs_a_revoked_key_is_not_the_published_bundle() -> None:
    org = InMemoryOrg()
    emergency = org.release(action="break-glass", by="alice dan")

    revoke_key(org, "dan", FIRST_HEAD)

    assert condition(org, emergency) is Validity.REVOKED_KEY
    assert not is_published_bundle_void(ceremonies_of(org.store, "widget", "1.0"), org.state, org.store)


def test_the_published_bundle_is_the_one_committed_last_even_if_it_was_approved_first() -> None:
    org = InMemoryOrg()
    with_stolen_key = force_approvals(org, org.submit_request(), "alice dan")
    sound = force_approvals(org, org.submit_request("bob"), "alice carol")
    org.force("commit", None, sound)
    org.force("commit", None, with_stolen_key)
    org.cosign_checkpoint("bob")

    revoke_key(org, "dan", FIRST_HEAD)

    assert is_published_bundle_void(ceremonies_of(org.store, "widget", "1.0"), org.state, org.store)


def test_an_unwitnessed_release_does_not_await_a_witness_again_when_another_release_does() -> None:
    org = InMemoryOrg()
    missed = org.release(witness="")
    org.wait(missed.expires - org.now)

    org.release("2.0", witness="")

    validity = validity_of(org.ceremony_state_of(missed), org.state, org.store, at=org.now)
    assert validity.condition is Validity.UNWITNESSED


def test_a_commit_awaits_a_witness_until_the_request_timeout_and_is_then_unwitnessed() -> None:
    org = InMemoryOrg()
    ceremony_state = org.ceremony_state_of(org.release(witness=""))
    found = [
        validity_of(ceremony_state, org.state, org.store, at=at).condition
        for at in (org.now, ceremony_state.request.expires)
    ]
    assert found == [Validity.AWAITS_WITNESS, Validity.UNWITNESSED]


def test_verifying_without_local_files_detects_a_hold_on_another_version_with_the_same_files() -> None:
    org = InMemoryOrg()
    org.release()
    twin = org.release("2.0", artifacts=(subject(),))
    org.release(action="hold")
    org.cosign_checkpoint("bob")
    bundle = org.bundle(twin)
    status = open_status(org.status_file(), org.trust)
    assert verify_whole_release(bundle, org.trust, status=None, at=org.now).ceremony.request == twin
    assert answer(verify_whole_release, bundle, org.trust, status=status, at=org.now) == "release.held"


def test_only_a_revocation_of_the_same_product_applies_to_a_request() -> None:
    org = InMemoryOrg()
    asked = org.release()
    org.release(action="revoke")
    release, revocation = outcomes_of(org.state, org.store)

    assert applicable_revocations(asked, [release, revocation], at=org.now) == (revocation,)
    assert not applicable_revocations(replace(asked, product="gadget"), [revocation], at=org.now)


def test_a_commit_depends_on_a_witness_key_only_once_it_is_witnessed() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=2))
    asked = org.release()
    keys = frozenset({key("alice/witness").id})
    assert not needs_any_of(org.ceremony_state_of(asked), keys)

    org.cosign_checkpoint("bob")
    assert needs_any_of(org.ceremony_state_of(asked), keys)


@pytest.mark.parametrize(("owner", "is_needed"), [("carol", True), ("rita", True), ("dan", False)])
def test_a_commit_needs_the_blocked_key_of_its_approver_or_requester(owner: str, is_needed: bool) -> None:
    org = InMemoryOrg()
    release = org.ceremony_state_of(org.release())
    assert not needs_blocked_key(release, org.state, org.store)

    org.block(owner, "alice bob")
    assert needs_blocked_key(release, org.state, org.store) is is_needed


def test_a_surplus_approval_replaces_a_blocked_key_only_until_its_own_key_is_revoked() -> None:
    org = InMemoryOrg()
    release = org.ceremony_state_of(org.release(by="carol dan alice"))
    org.block("carol", "alice bob")
    assert not needs_blocked_key(release, org.state, org.store)

    remaining = tuple(member for member in org.state.policy.signers if member.name != "dan")
    org.change(signers=(*remaining, signer("dan/2", "security")), revoked_keys=revoked_keys("dan"))
    assert needs_blocked_key(release, org.state, org.store)
