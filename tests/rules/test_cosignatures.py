# SPDX-License-Identifier: Apache-2.0
"""Which cosignatures are logged, and that all which count make a bundle and a status that verify."""

from collections.abc import Callable
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Witness
from quorumseal.kernel.status import open_status
from quorumseal.proofs.log.cosignature import cosign
from quorumseal.rules import publication
from quorumseal.rules.publication import bundle_name, changes_publication, make_status, witnessed_since
from tests.harness.documents import DAY, HOUR, MINUTE, START
from tests.harness.in_memory_org import FOUNDERS, InMemoryOrg, witnessed_log
from tests.harness.keys import key, secret
from tests.harness.table_tests import for_each_row
from tests.kernel.results import OK, SKEW, answer
from tests.rules.submission_helpers import attempt, verdict


def cosigns(office: InMemoryOrg, note: bytes) -> str:
    size = office.state.size

    def send() -> None:
        with office.step() as step:
            step.cosign(note)

    code = attempt(office, send)
    return "needless" if code == OK and office.state.size == size else code


def awaited(office: InMemoryOrg) -> list[str]:
    return [name for name in (*FOUNDERS.split(), "dan") if office.state.awaits_witness(f"acme/{name}")]


def test_a_threshold_of_witnesses_publishes_whenever_each_looks() -> None:
    office = InMemoryOrg(log=witnessed_log(threshold=2))
    first = office.release()
    assert (awaited(office), answer(office.bundle, first)) == (["bob", "carol"], "release.unwitnessed")
    assert make_status(office.state, office.store, office.prove, at=office.now) is None
    second = office.release("2.0", witness="bob")
    assert (verdict(office, first), office.case(second).is_witnessed) == (OK, False)
    assert awaited(office) == ["alice", "carol"]
    office.look("carol")
    assert (verdict(office, second), awaited(office)) == (OK, [])
    assert cosigns(office, office.cosignature("alice")) == "needless"


def test_a_cosignature_that_arrives_after_further_commits_counts_for_what_it_saw() -> None:
    office = InMemoryOrg()
    first = office.release(witness="")
    note = office.cosignature("alice")
    second = office.release("2.0", witness="")
    assert [cosigns(office, note), cosigns(office, note)] == [OK, "needless"]
    assert (verdict(office, first), office.case(second).is_witnessed) == (OK, False)
    assert len(open_status(office.status_file(), office.trust).commits) == 1


def test_no_false_cosignature_makes_a_release_look_published() -> None:
    office, fork = InMemoryOrg(), InMemoryOrg()
    asked = office.release(witness="")
    fork.release("2.0", witness="")
    office.block("carol", "carol")
    true, checkpoint = office.cosignature("alice"), office.checkpoint()
    by_another_key = (
        checkpoint + cosign(office.state.checkpoint, secret("thief"), "acme/alice", at=START).encode()
    )
    false = {
        b"\xff": "log.proof",
        checkpoint: "cosignature.unlisted",
        by_another_key: "cosignature.unlisted",
        office.cosignature("dan"): "cosignature.unlisted",
        true + office.cosignature("bob").removeprefix(checkpoint): "cosignature.unlisted",
        checkpoint + fork.cosignature("alice").removeprefix(fork.checkpoint()): "log.proof",
        fork.cosignature("alice"): "needless",
        office.cosignature("carol"): "key.blocked",
        office.cosignature("alice", at=office.now + SKEW + MINUTE): "cosignature.time",
    }
    assert {note: cosigns(office, note) for note in false} == false
    for note in false:
        office.force("note", {"cosigned": note.decode(errors="replace")})
    office.force("note", {"cosigned": true.decode()}, asked)
    assert (office.case(asked).witnessed, awaited(office)) == ({}, ["alice", "bob"])
    assert (cosigns(office, true), verdict(office, asked)) == (OK, OK)


@for_each_row("end", ["request", "policy"])
def test_a_cosignature_dated_after_an_expiry_does_not_spoil_the_bundle(end: str) -> None:
    expires = START + HOUR
    office = InMemoryOrg(expires=expires) if end == "policy" else InMemoryOrg()
    asked = office.release(witness="", notes=None, expires=expires if end == "request" else START + DAY)
    office.now = expires - MINUTE
    assert cosigns(office, office.cosignature("alice", at=expires)) == OK  # for the status
    assert not office.case(asked).is_witnessed
    office.look("bob")
    assert verdict(office, asked) == OK


def test_without_any_witness_the_state_does_not_grow() -> None:
    office = InMemoryOrg()
    for day in range(20):
        office.release(str(day), witness="")
        office.wait(DAY)
    assert len(office.state.witnessing.commits) == 6


@for_each_row(
    "log, witness, is_published",
    [
        ({}, "alice", True),
        ({"witnesses": "alice dan"}, "dan", False),
        ({"witnesses": "alice/2"}, "alice/2", False),
        ({"by": "log/2"}, "alice", False),
        ({"origin": "log.acme.example/2"}, "alice", False),
    ],
)
def test_after_a_new_policy_only_what_the_old_one_lists_witnesses_its_commits(
    log: dict[str, Any], witness: str, *, is_published: bool
) -> None:
    office = InMemoryOrg()
    asked = office.release(witness="")
    office.change(log=witnessed_log(**log))
    office.log_key = log.get("by", "log")
    office.look(witness)
    assert office.case(asked).is_witnessed == is_published
    assert open_status(office.status_file(), office.trust).policy == office.state.policy
    assert not is_published or verdict(office, asked) == OK


def test_the_old_status_serves_until_the_new_policy_is_witnessed() -> None:
    office = InMemoryOrg()
    office.release()
    old = office.state.policy
    office.wait(DAY)
    late = office.cosignature("bob")
    office.change()
    office.release(action="hold", witness="")
    assert cosigns(office, late) == "needless"
    assert open_status(office.status_file(), office.trust).policy == old


def test_a_witness_whose_key_cannot_cosign_counts_for_nothing() -> None:
    log = witnessed_log()
    office = InMemoryOrg(
        log=replace(log, witnesses=(*log.witnesses, Witness(name="acme/dan", key=key("dan/p256"))))
    )
    assert cosigns(office, office.cosignature("dan")) == "cosignature.unlisted"


def test_a_status_has_revocations_and_running_holds_before_any_witness(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    office = InMemoryOrg()
    releases = [office.release(each) for each in "123"]
    office.release("1", "revoke")
    office.release("2", "hold", witness="")
    office.release("3", "revoke", witness="")

    def recent() -> int:
        made = make_status(office.state, office.store, office.prove, at=office.now)
        return len(made[1].recent) if made else -1

    assert [verdict(office, each) for each in releases] == [
        "release.revoked",
        "release.held",
        "release.revoked",
    ]
    assert recent() == 2
    with monkeypatch.context() as patch:
        patch.setattr(publication, "MAX_RECENT_BYTES", 5000)
        assert recent() == 1
    office.wait(3 * DAY)
    assert recent() == 1


def test_a_break_glass_never_takes_the_name_of_the_release() -> None:
    office = InMemoryOrg()
    cases = [office.case(office.release(action=each)) for each in ("break-glass", "release")]
    assert list(map(bundle_name, cases)) == [
        "widget@1.0@break-glass.quorumseal.json",
        "widget@1.0.quorumseal.json",
    ]


def test_a_publisher_finds_each_new_bundle_also_out_of_order() -> None:
    office = InMemoryOrg()
    office.release("0", witness="")
    office.wait(100 * DAY)
    office.change()
    office.release("1")
    office.release("2")
    office.release("3", witness="")
    office.change(log=witnessed_log("alice dan"))
    office.release("4", witness="dan")
    bookmark = office.state.size
    office.release("5")
    office.release("6", witness="")

    def since(position: int) -> str:
        return "".join(each.request.version for each in witnessed_since(office.store, position))

    assert (since(0), since(bookmark), since(office.state.size)) == ("12345", "35", "")


def test_only_witnesses_revocations_and_policies_change_what_is_published() -> None:
    office = InMemoryOrg()

    def is_news(act: Callable[[], object]) -> bool:
        before = office.state
        act()
        return changes_publication(before, office.state)

    asked = office.ask()
    assert not is_news(lambda: office.approve(asked, "alice"))
    assert not is_news(lambda: office.approve(asked, "carol"))
    assert is_news(office.look)
    revoking = office.ask(action="revoke")
    assert is_news(lambda: office.approve(revoking))
    assert is_news(lambda: office.release(action="release", version="2.0", witness=""))  # of unknown kind
    assert is_news(lambda: office.change())
