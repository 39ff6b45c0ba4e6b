# SPDX-License-Identifier: Apache-2.0
"""Tests that a stop is confirmed exactly if every publisher, every holder, and enough witnesses have it."""

from collections.abc import Callable
from datetime import datetime
from itertools import combinations

import pytest

from quorumseal.frozen import replace
from quorumseal.policy.key_and_release_history import CommitTimes
from quorumseal.replay import index_keys
from quorumseal.replay.appending import append_entry
from quorumseal.replay.log_store import StoredEntry
from quorumseal.replay.snapshots import read_snapshot, write_snapshot
from quorumseal.rules.bundle_verification import verify_whole_release
from tests.harness.agents import branch_of, code_of
from tests.harness.documents import DAY, MINUTE, names, signer
from tests.harness.in_memory_org import POLICY, ROOT, InMemoryOrg, witnessed_log
from tests.harness.key_shares import with_threshold_keys
from tests.harness.publishers import PYPI, with_targets
from tests.kernel.results import OK
from tests.rules.delivery_helpers import report

Stop = Callable[[InMemoryOrg], object]
STOPS: dict[str, Stop] = {
    "veto": lambda org: org.reject(org.submit_request(version="2.0"), "dan"),
    "rejection": lambda org: org.reject(org.submit_request(version="2.0"), "bob"),
    "cancellation": lambda org: org.reject(org.submit_request(version="2.0"), "rita"),
    "revocation": lambda org: org.approve(org.submit_request(action="revoke")),
    "hold": lambda org: org.release(action="hold", witness=""),
    "policy": lambda org: org.change(),
    "root of trust": lambda org: org.change(root=ROOT),
    "new log": lambda org: org.change(log=witnessed_log(origin="log.acme.example/2")),
    "removal of the last target": lambda org: org.change(**with_targets()),
}
each_stop = pytest.mark.parametrize("stop", STOPS.values(), ids=[*STOPS])
WITNESSES = "alice bob carol"


@pytest.fixture
def org() -> InMemoryOrg:
    org = InMemoryOrg(**with_targets(PYPI))
    org.release("0.9")
    org.release()
    return org


def newest(org: InMemoryOrg) -> StoredEntry:
    return org.store.find(index_keys.STOPS)[-1]


def missing(org: InMemoryOrg, stop: StoredEntry | None = None) -> list[str]:
    """Describe each shortfall of a stop, which is by default the newest one, as in ``2 of alice bob``."""
    shortfalls = org.state.shortfalls(stop or newest(org))
    return [f"{shortfall.needed} of {' '.join(sorted(shortfall.names))}" for shortfall in shortfalls]


def due(org: InMemoryOrg) -> dict[str, datetime]:
    return {publisher.owner: publisher.due for publisher in org.state.lagging_publishers}


def force_cosignature(org: InMemoryOrg, note: bytes) -> None:
    org.force("note", {"cosigned": note.decode()})


@pytest.mark.parametrize("threshold", [1, 2, 3])
@pytest.mark.parametrize(
    "shown", [" ".join(subset) for size in range(4) for subset in combinations(WITNESSES.split(), size)]
)
def test_a_veto_is_confirmed_exactly_if_the_other_witnesses_and_a_tolerated_thief_cannot_make_a_bundle(
    threshold: int, shown: str
) -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=threshold))
    request = org.submit_request()
    side = branch_of(org)
    org.reject(request, "dan")
    org.cosign_checkpoint(shown)
    side.approve(request)
    side.cosign_checkpoint(" ".join(names(WITNESSES) - names(shown)))
    if shown and threshold > 1:
        side.cosign_checkpoint(shown.split(maxsplit=1)[0])  # A thief cosigns both branches.
    error = code_of(lambda: verify_whole_release(side.bundle(request), side.trust, status=None, at=side.now))
    assert org.state.is_confirmed(newest(org)) == (error is not None)
    assert (error is None) == (len(shown.split()) < {1: 3, 2: 3, 3: 2}[threshold])


def test_the_first_policy_releases_and_key_blocks_are_not_stops(org: InMemoryOrg) -> None:
    org.block("dan", "alice bob")
    assert not org.store.find(index_keys.STOPS)
    assert not org.state.needs_cosignature_from("pub")


@each_stop
def test_a_stop_needs_the_witnesses_and_the_publisher(org: InMemoryOrg, stop: Stop) -> None:
    stop(org)
    assert missing(org) == ["3 of alice bob carol", "1 of pub"]
    assert due(org) == {"pub": org.now + 15 * MINUTE}
    org.cosign_checkpoint(WITNESSES)
    assert not org.state.is_confirmed(newest(org))
    assert org.state.needs_cosignature_from("pub")
    org.cosign_checkpoint("pub")
    assert org.state.is_confirmed(newest(org))
    assert due(org) == {}


def test_the_log_takes_one_cosignature_from_each_agent_and_gets_no_status_entry(org: InMemoryOrg) -> None:
    STOPS["veto"](org)
    start = org.state.size
    org.cosign_checkpoint(f"{WITNESSES} pub {WITNESSES} pub")
    assert [stored.entry.type for stored in org.store.entries[start:]] == ["note"] * 4


@each_stop
def test_a_cosignature_on_a_branch_that_hides_the_stop_has_no_effect(org: InMemoryOrg, stop: Stop) -> None:
    side = branch_of(org)
    stop(org)
    side.release("0.9", "hold")
    for name in "alice", "pub":
        force_cosignature(org, side.cosignature(name))
    assert missing(org) == ["3 of alice bob carol", "1 of pub"]


def test_a_cosignature_confirms_only_the_stops_that_its_checkpoint_includes(org: InMemoryOrg) -> None:
    org.cosign_checkpoint(WITNESSES)
    org.approve(org.submit_request(version="1.1"))
    before = org.cosignature("pub")
    STOPS["veto"](org)
    veto = newest(org)
    between = org.cosignature("pub")
    STOPS["revocation"](org)
    force_cosignature(org, before)
    assert "1 of pub" in missing(org, veto)
    force_cosignature(org, between)
    assert "1 of pub" not in missing(org, veto)
    assert "1 of pub" in missing(org)


def test_a_confirmed_stop_stays_confirmed_after_a_later_stop(org: InMemoryOrg) -> None:
    STOPS["veto"](org)
    veto = newest(org)
    org.cosign_checkpoint(f"{WITNESSES} pub")
    org.change()
    assert org.state.is_confirmed(veto)


def test_the_cosignature_of_a_mere_publisher_completes_no_bundle_and_no_status_file(org: InMemoryOrg) -> None:
    witnessed = org.state.cosignatures.witnessed_status
    request = org.approve(org.submit_request(version="1.1"))
    STOPS["veto"](org)
    org.cosign_checkpoint("pub")
    assert due(org) == {}
    assert not org.ceremony_state_of(request).witnessed
    assert org.state.cosignatures.witnessed_status == witnessed
    commit = org.ceremony_state_of(request).chain[-1].entry.digest
    assert commit not in CommitTimes(org.store, lambda _: 0).commits_before(org.now + DAY, set())


def test_a_publisher_that_is_a_witness_cosigns_once_for_both() -> None:
    org = InMemoryOrg(**with_targets(PYPI), log=witnessed_log("pub"))
    STOPS["veto"](org)
    assert missing(org) == ["1 of pub", "1 of pub"]
    org.cosign_checkpoint("pub")
    assert missing(org) == []


def test_a_person_with_the_role_is_not_a_publisher() -> None:
    org = InMemoryOrg(signers=(*POLICY.signers, signer("pat", "publishers")))
    org.change()
    assert missing(org) == ["3 of alice bob carol"]


def test_no_one_else_can_cosign_for_a_publisher(org: InMemoryOrg) -> None:
    org.change()
    assert code_of(lambda: org.cosign_checkpoint("ci")) == "cosignature.unlisted"
    force_cosignature(org, org.cosignature("alice").replace(b"acme/alice", b"pub"))
    assert [*due(org)] == ["pub"]


def test_a_stop_needs_every_holder_of_each_threshold_key() -> None:
    keys = with_threshold_keys(widget="dan rita", gadget="bob carol ci")
    org = InMemoryOrg(**keys, log=witnessed_log("alice"))
    org.change_by_newer_version()  # Unreadable settings must not make the holders disappear.
    org.cosign_checkpoint("alice")
    org.cosign_checkpoint("dan bob")  # A thief needs only these agent keys, and no share.
    assert missing(org) == ["3 of carol ci rita"]
    org.cosign_checkpoint("carol rita")
    assert missing(org) == ["1 of ci"]
    org.cosign_checkpoint("ci")
    assert missing(org) == []


def test_a_holder_that_is_a_witness_confirms_a_stop_for_every_key_of_which_it_has_a_share() -> None:
    keys = with_threshold_keys(widget="alice dan", gadget="alice rita")
    org = InMemoryOrg(**keys, log=witnessed_log("alice"))
    STOPS["veto"](org)
    assert sorted(missing(org)) == ["1 of alice", "3 of alice dan rita"]
    org.cosign_checkpoint("alice")
    assert missing(org) == ["2 of dan rita"]


def test_a_blocked_holder_does_not_confirm_a_stop_for_its_key() -> None:
    org = InMemoryOrg(**with_threshold_keys(widget="dan rita"), log=witnessed_log("alice"))
    STOPS["veto"](org)
    org.cosign_checkpoint("alice dan rita")
    assert missing(org) == []
    org.block("rita", "alice bob")
    assert missing(org) == ["1 of rita"]


def test_the_holders_of_a_key_that_is_not_a_release_key_confirm_nothing() -> None:
    org = InMemoryOrg(notes=with_threshold_keys(widget="dan rita")["notes"], log=witnessed_log("alice"))
    STOPS["veto"](org)
    assert missing(org) == ["1 of alice"]
    assert code_of(lambda: org.cosign_checkpoint("dan")) == "cosignature.unlisted"


@pytest.mark.parametrize("name", ["carol", "pub"])
def test_a_blocked_key_lacks_even_the_stops_that_it_has_cosigned(org: InMemoryOrg, name: str) -> None:
    STOPS["veto"](org)
    org.cosign_checkpoint(f"{WITNESSES} pub")
    org.block(name, "alice bob")
    assert missing(org) == [f"1 of {name}"]
    STOPS["rejection"](org)
    assert code_of(lambda: org.cosign_checkpoint(name)) == "key.blocked"


def test_a_policy_that_keeps_the_witnesses_needs_only_enough_of_them() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=3))
    org.change()
    assert missing(org) == ["2 of alice bob carol"]
    org.cosign_checkpoint("alice bob")
    assert missing(org) == []


@pytest.mark.parametrize(("witnesses", "threshold"), [(WITNESSES, 3), ("alice bob carol dan", 3)])
def test_a_policy_that_changes_the_witnesses_or_the_threshold_needs_every_witness(
    witnesses: str, threshold: int
) -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=2 if witnesses == WITNESSES else threshold))
    org.change(log=witnessed_log(witnesses, threshold))
    org.cosign_checkpoint(witnesses.removeprefix("alice"))
    assert missing(org) == ["1 of alice"]
    org.change()
    org.cosign_checkpoint(witnesses.removeprefix("alice"))
    assert missing(org) == ["1 of alice"]
    STOPS["veto"](org)
    org.cosign_checkpoint(witnesses.removeprefix("alice"))
    assert missing(org) == ["1 of alice"]
    org.cosign_checkpoint("alice")
    assert missing(org) == []


def test_replacing_a_witness_is_not_confirmed_on_a_branch_that_lacks_a_confirmed_veto() -> None:
    org = InMemoryOrg(log=witnessed_log(threshold=3))
    request = org.submit_request()
    side = branch_of(org)
    org.reject(request, "dan")
    veto = newest(org)
    org.cosign_checkpoint("alice bob")
    assert missing(org, veto) == []
    for branch in org, side:
        branch.change(log=witnessed_log("bob carol rita", threshold=3))
    side.cosign_checkpoint("carol rita")  # Bob has cosigned the veto, so he refuses this branch.
    assert missing(side) == ["1 of bob"]
    assert missing(org, veto) == ["1 of carol rita", "3 of bob carol rita"]


def awaited_by(org: InMemoryOrg, name: str) -> str:
    return " ".join(sorted(org.state.witnesses_awaited_by(f"acme/{name}"))).replace("acme/", "")


@pytest.mark.parametrize(
    ("witnesses", "threshold", "cosigned", "awaited"),
    [
        ("alice bob dan", 1, "", "alice bob"),
        ("alice bob dan", 1, "bob", ""),
        ("alice bob carol dan", 2, "bob", "alice carol"),
        ("alice bob carol dan", 2, "bob carol", ""),
        ("alice dan rita", 2, "", "alice"),
        ("alice dan rita", 2, "alice", ""),
        ("alice/new bob dan", 1, "", "bob"),
        ("dan rita", 2, "", ""),
        ("dan rita", 2, "rita", ""),
    ],
)
def test_a_new_witness_waits_for_a_threshold_of_the_earlier_ones_or_for_all(
    org: InMemoryOrg, witnesses: str, threshold: int, cosigned: str, awaited: str
) -> None:
    org.change(log=witnessed_log(witnesses, threshold))
    org.cosign_checkpoint(cosigned)
    assert awaited_by(org, "dan") == awaited
    assert awaited_by(org, "bob") == ""


@pytest.mark.parametrize("cosigned", ["", "carol"])
def test_a_new_witness_waits_for_a_blocked_one_until_it_is_removed(org: InMemoryOrg, cosigned: str) -> None:
    org.change(log=witnessed_log("carol dan"))
    org.cosign_checkpoint(cosigned)
    org.block("carol", "alice bob")
    assert awaited_by(org, "dan") == "carol"
    org.change(log=witnessed_log("dan"))
    assert awaited_by(org, "dan") == ""


def test_witnesses_wait_in_the_order_in_which_policies_added_them(org: InMemoryOrg) -> None:
    org.change(log=witnessed_log("alice dan"))
    org.change(log=witnessed_log("alice dan rita", 2))
    assert awaited_by(org, "dan") == "alice"
    assert awaited_by(org, "rita") == "alice dan"

    org.change(log=witnessed_log("dan rita"))
    assert awaited_by(org, "dan") == ""
    assert awaited_by(org, "rita") == "dan"

    org.change(log=witnessed_log("alice dan rita"))
    assert awaited_by(org, "alice") == "dan rita"


def test_a_new_witness_still_waits_in_a_new_log(org: InMemoryOrg) -> None:
    org.change(log=witnessed_log("alice dan"))
    org.change(log=witnessed_log("alice dan", origin="log.acme.example/2"))
    assert awaited_by(org, "dan") == "alice"
    org.cosign_checkpoint("alice")
    assert awaited_by(org, "dan") == ""


def test_a_new_publisher_waits_only_once_it_becomes_a_witness() -> None:
    org = InMemoryOrg()
    org.change(**with_targets(PYPI), log=witnessed_log("alice"))
    assert not org.state.witnesses_awaited_by("pub")
    org.cosign_checkpoint("alice pub")
    org.change(log=witnessed_log("alice pub"))
    assert awaited_by(org, "pub") == "alice"


def test_a_witness_with_a_new_key_lacks_the_earlier_stops() -> None:
    org = InMemoryOrg(log=witnessed_log("ci"))
    STOPS["veto"](org)
    veto = newest(org)
    org.cosign_checkpoint("ci")
    org.change(log=witnessed_log("ci/new"))
    assert set(missing(org, veto)) == {"1 of ci"}


def test_a_stop_in_a_finished_log_is_never_confirmed() -> None:
    org = InMemoryOrg()
    request = org.submit_request()
    side = branch_of(org)
    side.approve(request)
    side.cosign_checkpoint("alice")
    org.reject(request, "dan")
    veto = newest(org)
    STOPS["new log"](org)  # The recovery moves Alice, who has cosigned the release, to this branch.
    org.cosign_checkpoint(WITNESSES)
    assert not org.state.is_confirmed(veto)
    assert org.state.is_confirmed(newest(org))


@each_stop
def test_later_stops_do_not_postpone_the_finding(org: InMemoryOrg, stop: Stop) -> None:
    org.release("0.9", "hold")
    first = due(org)
    org.wait(10 * MINUTE)
    stop(org)
    assert due(org) == first != {}


def test_each_publisher_confirms_for_itself_until_it_is_removed(org: InMemoryOrg) -> None:
    second = signer("deployer", "publishers", machine=True)
    org.change(signers=(*org.state.policy.signers, second))
    org.cosign_checkpoint("pub")
    assert [*due(org)] == ["deployer"]
    org.change(signers=(*with_targets()["signers"], replace(second, keys=())))
    assert [*due(org)] == ["pub"]


def test_a_snapshot_keeps_who_lacks_a_stop(org: InMemoryOrg) -> None:
    org.change(log=witnessed_log("alice bob"))
    org.cosign_checkpoint("alice")
    assert read_snapshot(write_snapshot(org.state), org.store).stops == org.state.stops


@pytest.mark.parametrize("hidden", ["receipts", "key block"])
def test_a_cosignature_on_a_branch_with_other_notes_has_no_effect(org: InMemoryOrg, hidden: str) -> None:
    request = org.release("1.1")
    side = branch_of(org)
    if hidden == "receipts":
        assert report(side, request, "started delivered", target=PYPI.name) == OK
    else:
        org.block("dan", "alice bob")
    org.now += MINUTE
    start = org.state.size
    org.release("1.1", "revoke", witness="")
    for stored in org.store.entries[start:]:
        side.state = append_entry(side.state, stored.entry, side.store, at=org.now)
    assert side.state.witness_state.head == org.state.witness_state.head
    force_cosignature(org, side.cosignature("pub"))
    assert [*due(org)] == ["pub"]


def test_receipts_that_overtake_a_cosignature_do_not_invalidate_it(org: InMemoryOrg) -> None:
    request = org.release("1.1")
    org.release("0.9", "hold")
    assert report(org, request, "started", target=PYPI.name) == OK
    note = org.cosignature("pub")
    assert report(org, request, "delivered", target=PYPI.name) == OK
    force_cosignature(org, note)
    assert due(org) == {}


def test_a_stop_is_acknowledged_by_those_who_cosigned_it_unless_their_key_is_blocked(
    org: InMemoryOrg,
) -> None:
    def acknowledged_by(stop: StoredEntry) -> frozenset[str]:
        return org.state.stops.acknowledged_by(stop.position, org.state.policy, org.state.blocked)

    STOPS["veto"](org)
    veto = newest(org)
    assert acknowledged_by(veto) == set()
    org.cosign_checkpoint("alice bob pub")
    assert acknowledged_by(veto) == {"alice", "bob", "pub"}

    org.change(log=witnessed_log("alice bob carol dan"))
    org.cosign_checkpoint("carol")
    assert acknowledged_by(newest(org)) == {"carol"}
    org.block("bob", "alice dan")
    assert acknowledged_by(veto) == {"alice", "carol", "pub"}
