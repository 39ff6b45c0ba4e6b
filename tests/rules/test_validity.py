# SPDX-License-Identifier: Apache-2.0
"""How a release stands, held against the verifier."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status import open_status
from quorumseal.rules.validity import Validity, open_whole_release, standing_of
from tests.harness.documents import DAY, revoked_keys, signer, subject
from tests.harness.in_memory_org import POLICY, TERMS, InMemoryOrg, witnessed_log
from tests.harness.table_tests import for_each_row
from tests.kernel.results import OK, answer
from tests.rules.submission_helpers import asks, verdict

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


def condition(office: InMemoryOrg, asked: Request) -> Validity:
    office.look("bob")
    found = standing_of(office.case(asked), office.state, office.store, at=office.now).condition
    assert verdict(office, asked) in CODES[found]
    return found


def revoke_key(office: InMemoryOrg, label: str, good_until: str) -> None:
    """Replace dan's, rita's or alice's agent's key, and revoke it."""
    signers = tuple(
        signer(f"{label}/2", " ".join(each.roles)) if each.name == label else each for each in POLICY.signers
    )
    log = witnessed_log("bob", origin=office.state.policy.log.origin)
    office.change(
        signers=signers,
        log=log,
        notes=replace(TERMS, agents=()).to_json(),
        revoked_keys=revoked_keys(label, good_until),
    )


@pytest.mark.slow
@for_each_row(
    "actions, days, expected",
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
def test_a_release_stands_as_the_verifier_says_also_in_a_new_log(
    actions: str, days: int, expected: Validity
) -> None:
    office = InMemoryOrg()
    first, *_ = [office.release(action=each) for each in actions.split()]
    office.wait(days * DAY)
    assert condition(office, first) is expected
    office.change(log=witnessed_log(origin=NEW_LOG))
    assert condition(office, first) is expected


def test_a_hold_reaches_the_same_bytes_of_its_product_unless_they_lift_it() -> None:
    office = InMemoryOrg()
    office.release()
    twin, gadget = office.release("2.0", artifacts=(subject(),)), office.release(product="gadget")
    hold = office.case(office.release(action="hold"))
    lifting = office.release(lifts=frozenset({hold.chain[-1].entry.digest}))
    assert [condition(office, each) for each in (twin, gadget, lifting)] == [
        Validity.HELD,
        Validity.GOOD,
        Validity.GOOD,
    ]
    assert (
        standing_of(office.case(twin), office.state, office.store, at=office.now).until == hold.ceremony.until
    )


@pytest.mark.slow
@for_each_row(
    "stolen, new_log", [(label, when) for label in ("dan", "rita", "alice/witness") for when in range(4)]
)
def test_a_revoked_key_voids_what_needed_it_after_the_theft(stolen: str, new_log: int) -> None:
    office = InMemoryOrg()

    def perhaps_lose_the_log(moment: int) -> None:
        if new_log == moment:
            office.change(log=witnessed_log(origin=NEW_LOG))

    before = office.release("1", by="alice dan")
    perhaps_lose_the_log(1)
    just_before = office.release("2", by="alice dan")
    perhaps_lose_the_log(2)
    good_until = office.state.ledger.head
    after = office.release("3", by="alice dan")
    without = office.approve(office.ask("bob", version="4"), "dan carol alice")
    office.look("bob")
    perhaps_lose_the_log(3)
    revoke_key(office, stolen, good_until)
    found = [condition(office, each) for each in (before, just_before, after, without)]
    assert found == [Validity.GOOD, Validity.GOOD, Validity.REVOKED_KEY, Validity.GOOD]
    assert (asks(office, "bob", version="3"), asks(office, "bob", version="2")) == (
        OK,
        "request.already_approved",
    )


def test_a_break_glass_lapses_with_the_role_of_its_approver() -> None:
    office = InMemoryOrg()
    asked = office.release(action="break-glass")
    office.change(signers=tuple(each for each in POLICY.signers if each.name != "carol"))
    assert condition(office, asked) is Validity.LAPSED


def test_a_release_that_a_new_log_dropped_is_unlisted() -> None:
    office = InMemoryOrg()
    asked = office.release()
    office.change()
    office.adopt(replace(office.propose(log=witnessed_log(origin=NEW_LOG), seen=FIRST_HEAD), inherited=()))
    assert condition(office, asked) is Validity.UNLISTED


def test_a_commit_awaits_a_witness_until_its_request_expires() -> None:
    office = InMemoryOrg()
    case = office.case(office.release(witness=""))
    found = [
        standing_of(case, office.state, office.store, at=at).condition
        for at in (office.now, case.request.expires)
    ]
    assert found == [Validity.AWAITS_WITNESS, Validity.UNWITNESSED]


def test_a_whole_release_is_stopped_by_its_bytes_although_none_are_at_hand() -> None:
    office = InMemoryOrg()
    office.release()
    twin = office.release("2.0", artifacts=(subject(),))
    office.release(action="hold")
    office.look("bob")
    bundle, status = office.bundle(twin), open_status(office.status_file(), office.trust)
    assert open_whole_release(bundle, office.trust, status=None, at=office.now).ceremony.request == twin
    assert answer(open_whole_release, bundle, office.trust, status=status, at=office.now) == "release.held"
