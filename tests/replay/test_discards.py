# SPDX-License-Identifier: Apache-2.0
"""Tests what counts as lost when one history is discarded in favor of another."""

from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import RevokedKey
from quorumseal.messages.discards import loss_texts
from quorumseal.replay.discards import History, find_losses, is_discarded
from tests.harness.agents import branch_of
from tests.harness.in_memory_org import InMemoryOrg, start_log_that_discards, witnessed_log
from tests.harness.keys import key


def history_of(org: InMemoryOrg) -> History:
    return History(org.state, org.store, lambda: (stored.data for stored in org.store.entries))


def lost(discarded: InMemoryOrg, kept: InMemoryOrg) -> list[str]:
    return loss_texts(find_losses(history_of(discarded), history_of(kept)))


def veto(org: InMemoryOrg, witnesses: str = "") -> None:
    org.reject(org.submit_request(version="2.0"), "carol")
    org.cosign_checkpoint(witnesses)


def revoke_key(org: InMemoryOrg) -> None:
    signers = tuple(signer for signer in org.state.policy.signers if signer.name != "rita")
    revoked = RevokedKey(id=key("rita").id, good_until=org.state.witness_state.head)
    org.change(signers=signers, revoked_keys=(revoked,))


@pytest.mark.parametrize(
    ("act", "expected"),
    [
        (lambda org: org.force("note"), []),
        (veto, ["carol's rejection of widget 2.0"]),
        (lambda org: veto(org, "alice bob"), ["carol's rejection of widget 2.0"]),
        (lambda org: veto(org, "alice bob carol"), ["carol's rejection of widget 2.0 (confirmed)"]),
        (lambda org: org.release("2.0"), ["the release of widget 2.0 (it has a bundle)"]),
        (lambda org: org.release("2.0", witness=""), ["the release of widget 2.0"]),
        (lambda org: org.release(action="hold"), ["the hold on widget 1.0"]),
        (
            lambda org: org.release(action="revoke", witness="alice bob carol"),
            ["the revocation of widget 1.0 (confirmed)"],
        ),
        (lambda org: org.block("dan", "alice bob"), ["the block of dan's keys"]),
        (revoke_key, ["a policy", "the block of rita's keys"]),
    ],
)
def test_each_decision_that_only_the_discarded_history_has_is_named(
    act: Callable[[InMemoryOrg], object], expected: list[str]
) -> None:
    kept = InMemoryOrg()
    kept.release()
    other = branch_of(kept)
    act(other)
    assert [text for text in lost(other, kept) if "routine" not in text] == expected
    assert lost(other, kept)
    assert lost(kept, other) == []


def test_the_cosignatures_at_the_end_of_a_log_are_no_loss_even_if_a_new_log_follows() -> None:
    kept = InMemoryOrg()
    kept.release(witness="")
    other = branch_of(kept)
    other.cosign_checkpoint()
    kept.change(log=witnessed_log(origin="acme/2"))
    assert lost(other, kept) == []
    other.adopt(replace(other.propose(log=witnessed_log(origin="acme/2"))))
    assert lost(other, kept) == []


def test_a_history_that_repeats_every_effective_entry_without_the_cosignatures_does_not_contain_it() -> None:
    honest = InMemoryOrg()
    forged = InMemoryOrg()
    for org, witness in (honest, "alice"), (forged, ""):
        org.release(witness=witness)
        org.force("note")
    assert lost(honest, forged) == ["1 routine log entry"]


def test_a_decision_after_the_split_is_lost_even_if_the_kept_history_repeats_it_later() -> None:
    one = InMemoryOrg()
    other = InMemoryOrg()
    other.force("note")
    for org in one, other:
        org.release(witness="")
        veto(org)
        org.change()
    assert lost(one, other)[:3] == [
        "the release of widget 1.0",
        "carol's rejection of widget 2.0",
        "a policy",
    ]


def test_discarding_the_log_of_an_earlier_recovery_loses_its_warnings() -> None:
    recovered = InMemoryOrg()
    kept = branch_of(recovered)
    start_log_that_discards(recovered, "widget@1.0")
    assert lost(recovered, kept) == ["a policy", "an earlier recovery's warning about widget 1.0"]


@pytest.mark.parametrize(("action", "settles"), [("release", True), ("revoke", True), ("hold", False)])
def test_a_version_stays_discarded_until_a_regular_quorum_decides_on_it(action: str, settles: bool) -> None:
    org = InMemoryOrg()
    org.release()
    assert not is_discarded(org.store, "widget", "1.0")
    start_log_that_discards(org, "widget@1.0")
    org.change(notes=replace(org.settings, discarded=None, seal=None).to_json())
    asked = org.submit_request(action=action)
    assert is_discarded(org.store, "widget", "1.0")
    org.approve(asked)
    org.wait(org.settings.veto_window)
    assert is_discarded(org.store, "widget", "1.0") is not settles
