# SPDX-License-Identifier: Apache-2.0
"""Tests for which cosignatures are logged, and that the resulting bundles and statuses verify."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Witness
from quorumseal.kernel.status_file import open_status
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.replay.cosignatures import CosignatureTracker, CosignedStatus
from quorumseal.rules import bundle_builder
from quorumseal.rules.bundle_builder import bundle_name, changes_publication, make_status, witnessed_since
from tests.harness.documents import DAY, HOUR, MINUTE, START
from tests.harness.in_memory_org import INITIAL_SIGNERS, InMemoryOrg, witnessed_log
from tests.harness.keys import key, secret
from tests.kernel.results import OK, SKEW, answer
from tests.rules.submission_helpers import attempt, verdict


def cosigns(org: InMemoryOrg, note: bytes) -> str:
    size = org.state.size

    def send() -> None:
        with org.step() as state_machine:
            state_machine.add_cosignature(note)

    code = attempt(org, send)
    return "needless" if code == OK and org.state.size == size else code


def awaited(org: InMemoryOrg) -> list[str]:
    return [
        name for name in (*INITIAL_SIGNERS.split(), "dan") if org.state.needs_cosignature_from(f"acme/{name}")
    ]


def test_a_release_is_published_once_a_threshold_of_witnesses_has_cosigned_at_any_checkpoints() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=2))
    first = org.release()
    assert awaited(org) == ["bob", "carol"]
    assert answer(org.bundle, first) == "release.unwitnessed"
    assert make_status(org.state, org.store, org.prove, at=org.now) is None
    second = org.release("2.0", witness="bob")
    assert verdict(org, first) == OK
    assert not org.ceremony_state_of(second).is_witnessed
    assert awaited(org) == ["alice", "carol"]
    org.cosign_checkpoint("carol")
    assert verdict(org, second) == OK
    assert awaited(org) == []
    assert cosigns(org, org.cosignature("alice")) == "needless"


def test_a_late_cosignature_covers_only_the_commits_in_its_checkpoint() -> None:
    org = InMemoryOrg()
    first = org.release(witness="")
    note = org.cosignature("alice")
    second = org.release("2.0", witness="")
    assert cosigns(org, note) == OK
    assert cosigns(org, note) == "needless"
    assert verdict(org, first) == OK
    assert not org.ceremony_state_of(second).is_witnessed
    assert len(open_status(org.status_file(), org.trust).commits) == 1


def test_an_invalid_cosignature_never_marks_a_release_as_witnessed() -> None:
    org = InMemoryOrg()
    fork = InMemoryOrg()
    asked = org.release(witness="")
    fork.release("2.0", witness="")
    org.block("carol", "carol")
    true = org.cosignature("alice")
    checkpoint = org.checkpoint()
    by_another_key = (
        checkpoint + cosign(org.state.checkpoint, secret("thief"), "acme/alice", at=START).encode()
    )
    false = {
        b"\xff": "log.proof",
        checkpoint: "cosignature.unlisted",
        by_another_key: "cosignature.unlisted",
        org.cosignature("dan"): "cosignature.unlisted",
        true + org.cosignature("bob").removeprefix(checkpoint): "cosignature.unlisted",
        checkpoint + fork.cosignature("alice").removeprefix(fork.checkpoint()): "log.proof",
        fork.cosignature("alice"): "needless",
        org.cosignature("carol"): "key.blocked",
        org.cosignature("alice", at=org.now + SKEW + MINUTE): "cosignature.time",
    }
    assert {note: cosigns(org, note) for note in false} == false
    for note in false:
        org.force("note", {"cosigned": note.decode(errors="replace")})
    org.force("note", {"cosigned": true.decode()}, asked)
    assert org.ceremony_state_of(asked).witnessed == {}
    assert awaited(org) == ["alice", "bob"]
    assert cosigns(org, true) == OK
    assert verdict(org, asked) == OK


@pytest.mark.parametrize("end", ["request", "policy"])
def test_a_cosignature_dated_at_the_expiry_is_ignored_and_a_timely_one_still_publishes(end: str) -> None:
    expires = START + HOUR
    org = InMemoryOrg(expires=expires) if end == "policy" else InMemoryOrg()
    asked = org.release(witness="", notes=None, expires=expires if end == "request" else START + DAY)
    org.now = expires - MINUTE
    assert cosigns(org, org.cosignature("alice", at=expires)) == OK  # for the status
    assert not org.ceremony_state_of(asked).is_witnessed
    org.cosign_checkpoint("bob")
    assert verdict(org, asked) == OK


def test_the_list_of_unwitnessed_commits_stays_bounded_without_any_witness() -> None:
    org = InMemoryOrg()
    for day in range(20):
        org.release(str(day), witness="")
        org.wait(DAY)
    assert len(org.state.cosignatures.commits) == 6


@pytest.mark.parametrize(
    ("log", "witness", "is_published"),
    [
        ({}, "alice", True),
        ({"witnesses": "alice dan"}, "dan", False),
        ({"witnesses": "alice/2"}, "alice/2", False),
        ({"by": "log/2"}, "alice", False),
        ({"origin": "log.acme.example/2"}, "alice", False),
    ],
)
def test_a_commit_can_be_witnessed_only_by_witnesses_of_the_policy_that_approved_it(
    log: dict[str, Any], witness: str, *, is_published: bool
) -> None:
    org = InMemoryOrg()
    asked = org.release(witness="")
    org.change(log=witnessed_log(**log))
    org.log_key = log.get("by", "log")
    org.cosign_checkpoint(witness)
    assert org.ceremony_state_of(asked).is_witnessed == is_published
    assert open_status(org.status_file(), org.trust).policy == org.state.policy
    assert not is_published or verdict(org, asked) == OK


def test_the_previous_status_file_is_served_until_the_new_policy_is_witnessed() -> None:
    org = InMemoryOrg()
    org.release()
    old = org.state.policy
    org.wait(DAY)
    late = org.cosignature("bob")
    org.change()
    org.release(action="hold", witness="")
    assert cosigns(org, late) == "needless"
    assert open_status(org.status_file(), org.trust).policy == old


def test_a_cosignature_is_refused_if_the_listed_witness_key_has_an_unsupported_type() -> None:
    log = witnessed_log()
    org = InMemoryOrg(
        log=replace(log, witnesses=(*log.witnesses, Witness(name="acme/dan", key=key("dan/p256"))))
    )
    assert cosigns(org, org.cosignature("dan")) == "cosignature.unlisted"


@pytest.mark.slow
def test_a_status_file_includes_unwitnessed_revocations_and_active_holds(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = InMemoryOrg()
    releases = [org.release(version) for version in "123"]
    org.release("1", "revoke")
    org.release("2", "hold", witness="")
    org.release("3", "revoke", witness="")

    def recent() -> int:
        made = make_status(org.state, org.store, org.prove, at=org.now)
        return len(made[1].recent) if made else -1

    assert [verdict(org, request) for request in releases] == [
        "release.revoked",
        "release.held",
        "release.revoked",
    ]
    assert recent() == 2
    with monkeypatch.context() as patch:
        patch.setattr(bundle_builder, "MAX_RECENT_BYTES", 7000)
        assert recent() == 1
    org.wait(3 * DAY)
    assert recent() == 1


def test_a_break_glass_bundle_has_a_different_file_name_from_the_release_bundle() -> None:
    org = InMemoryOrg()
    cases = [org.ceremony_state_of(org.release(action=action)) for action in ("break-glass", "release")]
    assert list(map(bundle_name, cases)) == [
        "widget@1.0@break-glass.quorumseal.json",
        "widget@1.0.quorumseal.json",
    ]


def test_witnessed_since_finds_new_bundles_even_if_they_were_witnessed_out_of_order() -> None:
    org = InMemoryOrg()
    org.release("0", witness="")
    org.wait(100 * DAY)
    org.change()
    org.release("1")
    org.release("2")
    org.release("3", witness="")
    org.change(log=witnessed_log("alice dan"))
    org.release("4", witness="dan")
    bookmark = org.state.size
    org.release("5")
    org.release("6", witness="")

    def since(position: int) -> str:
        return "".join(
            ceremony_state.request.version for ceremony_state in witnessed_since(org.store, position)
        )

    assert since(0) == "12345"
    assert since(bookmark) == "35"
    assert since(org.state.size) == ""


def test_a_bundle_is_new_at_its_second_cosignature_even_if_the_first_came_long_after_the_commit() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=2))
    release = org.release(witness="")
    org.wait(DAY)
    org.cosign_checkpoint("alice")
    bookmark = org.state.size

    org.cosign_checkpoint("bob")

    assert [ceremony.request for ceremony in witnessed_since(org.store, bookmark)] == [release]


def test_the_status_file_is_published_again_when_a_witness_cosigns_the_status_of_an_idle_day() -> None:
    org = InMemoryOrg()
    org.release()
    org.wait(DAY)
    before = org.state

    org.cosign_checkpoint()

    assert changes_publication(before, org.state)


def test_only_witnesses_revocations_and_policies_change_what_is_published() -> None:
    org = InMemoryOrg()

    def is_news(act: Callable[[], object]) -> bool:
        before = org.state
        act()
        return changes_publication(before, org.state)

    asked = org.submit_request()
    assert not is_news(lambda: org.approve(asked, "alice"))
    assert not is_news(lambda: org.approve(asked, "carol"))
    assert is_news(org.cosign_checkpoint)
    revoking = org.submit_request(action="revoke")
    assert is_news(lambda: org.approve(revoking))
    assert is_news(lambda: org.release(action="release", version="2.0", witness=""))  # of unknown kind
    assert is_news(lambda: org.change())


def test_one_witness_cannot_reach_the_threshold_by_cosigning_two_statuses() -> None:
    first = CosignedStatus(witness="acme/alice", status=1, note=2)
    second = replace(first, status=3, note=4)
    tracker = CosignatureTracker().with_status_seen(first, 2).with_status_seen(second, 2)

    assert tracker.ahead == (second,)
    assert not tracker.proving


def test_no_witness_lacks_a_status_before_there_is_one() -> None:
    assert not CosignatureTracker().lacks_status("acme/alice", None)


def test_a_new_commit_drops_the_commits_that_can_no_longer_be_witnessed() -> None:
    org = InMemoryOrg()
    first = org.ceremony_state_of(org.submit_request()).ceremony
    second = org.ceremony_state_of(org.submit_request(version="2.0")).ceremony

    tracker = CosignatureTracker().with_commit(1, first, org.now)
    tracker = tracker.with_commit(2, second, first.request.expires)
    assert [commit.position for commit in tracker.commits] == [2]


def test_a_revocation_is_not_recent_without_a_witnessed_status() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=2))
    org.release()
    org.release(action="revoke")
    assert not list(bundle_builder.recent_ceremonies(org.state, org.store, at=org.now))


def test_a_change_to_a_waiting_commit_may_change_the_publication() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=3))
    org.release()
    before = org.state
    org.cosign_checkpoint("bob")
    assert changes_publication(before, org.state)
