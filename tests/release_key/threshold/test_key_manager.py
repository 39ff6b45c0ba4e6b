# SPDX-License-Identifier: Apache-2.0
"""Tests that signing succeeds while enough holders are honest, and that failing holders are reported."""

from concurrent.futures import Future

import pytest

from coordinator.api.service_calls import ServiceCall
from coordinator.release_key import key_manager, orchestration
from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.release_key.dkg import read_threshold_key
from quorumseal.release_key.threshold_protocol import (
    HOLDER_POLL_RPC,
    KEY_GENERATION_RPC,
    HolderPoll,
    HolderResponse,
    KeyGenerationRequest,
    StoredThresholdKey,
    write_message,
)
from tests.harness.documents import names
from tests.harness.waiting import MAX_WAIT_SECONDS
from tests.release_key.threshold.harness import (
    HOLDERS,
    KEY,
    MADE,
    Change,
    ThresholdHarness,
    agent_key,
    ask,
    dealt,
    plan_for,
)

pytestmark = pytest.mark.slow


def order(site: ThresholdHarness, who: str = "alice carol", by: str = "alice") -> "Future[bytes]":
    ordered = site.call(
        by, KEY_GENERATION_RPC, write_message(KeyGenerationRequest(names=names(who), needed=2))
    )
    site.keeper.work()
    return ordered


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda answer: replace(answer, part=bytes([1]) + bytes(31)), "alice: agent sent invalid data"),
        (lambda answer: replace(answer, part=bytes([255]) * 32), "alice: agent sent invalid data"),
        (lambda _: HolderResponse(wrong_dealers=("bob", "carol", "dan")), "alice: agent refused"),
        (lambda _: None, "alice: agent did not respond in time"),
    ],
)
def test_signing_succeeds_with_one_faulty_holder_and_reports_that_holder(
    site: ThresholdHarness, change: Change, said: str
) -> None:
    asked = site.org.release()
    site.run(HOLDERS, {"alice": change})
    site.sign(asked)
    assert [*site.troubles] == ["alice"]
    assert said in site.troubles["alice"]


def test_signing_below_the_threshold_names_the_absent_holders_and_ignores_an_impostor(
    site: ThresholdHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = site.org.release()
    site.run("alice bob")
    call = write_message(site.holder("carol").next_poll(None))
    site.handlers[HOLDER_POLL_RPC](ServiceCall(caller="carol", key=agent_key("mallory").public, message=call))
    with monkeypatch.context() as patch:
        patch.setattr(orchestration, "SIGNERS_SECONDS", 0)
        with pytest.raises(QuorumsealError, match="carol and dan: agent is not running"):
            site.sign(asked)
    site.run("dan")
    site.sign(asked)


def test_a_holder_poll_with_an_invalid_nonce_commitment_is_refused(site: ThresholdHarness) -> None:
    with pytest.raises(QuorumsealError, match="not a valid point"):
        site.call(
            "alice", HOLDER_POLL_RPC, write_message(HolderPoll(shares=MADE.digest, commitment=bytes(64)))
        )


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda answer: replace(answer, dealing=MADE.dealings[2]), "carol: agent sent invalid data"),
        (lambda answer: replace(answer, confirmation=bytes(64)), "carol: agent sent invalid data"),
        (
            lambda answer: answer if answer.dealing else HolderResponse(wrong_dealers=("alice", "bob")),
            r"; alice: agent sent an invalid share",
        ),
        (lambda _: None, "carol: agent did not respond in time"),
    ],
)
def test_a_failed_key_generation_names_the_holder_that_caused_it(
    site: ThresholdHarness, change: Change, said: str
) -> None:
    site.run("alice carol", {"carol": change})
    with pytest.raises(QuorumsealError, match=said):
        order(site).result(MAX_WAIT_SECONDS)


def test_only_administrators_can_generate_keys_and_the_number_of_unused_keys_is_limited(
    site: ThresholdHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(key_manager, "MAX_UNUSED_KEYS", 1)
    site.run("alice carol")
    with pytest.raises(QuorumsealError, match=r"caller\.not_allowed"):
        order(site, by="rita")
    for _ in range(3):
        read_threshold_key(order(site).result(MAX_WAIT_SECONDS)).check_confirmations()
    assert len([paper for paper in site.papers if paper.startswith("sha256:")]) == 2


def test_a_coordinator_recovers_a_lost_key_record_from_holders_and_ignores_forged_ones(
    site: ThresholdHarness,
) -> None:
    site.papers.clear()
    forged = replace(
        MADE, dealings=tuple(replace(contribution, proof=bytes(64)) for contribution in MADE.dealings)
    )
    forged = replace(forged, confirmations=tuple(forged.confirm(agent_key(name)) for name in HOLDERS.split()))
    site.run(
        "alice bob",
        {
            "alice": lambda _: HolderResponse(newer=dealt(plan_for())),
            "bob": lambda _: HolderResponse(newer=forged),
        },
    )
    site.keeper.work()
    assert site.papers == {}
    site.run("carol")
    site.work_until(lambda: site.papers)
    assert site.papers == {KEY.id: write_message(MADE)}


def test_a_key_is_reshared_once_enough_holders_agree_and_cannot_be_rolled_back(
    site: ThresholdHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    """dan agrees to the reshare but never contributes, which must not block the reshare."""
    monkeypatch.setattr(key_manager, "RETRY_SECONDS", 0)
    asked = site.org.release()
    site.name_holders("alice bob carol rita")
    site.run(f"{HOLDERS} rita", {"dan": lambda answer: replace(answer, dealing=None)})
    site.sign(asked)  # those who remain go on meanwhile
    for name in ("alice", "dan"):
        site.kept(name).agree(site.org.state.policy, MADE)
    site.work_until(
        lambda: "bob and carol: no agreement to reshare yet" in site.troubles.get("new holders", "")
    )
    for name in ("bob", "carol"):
        site.kept(name).agree(site.org.state.policy, MADE)
    site.work_until(lambda: site.kept("rita").find_key() and not site.kept("dan").find_key())
    later = site.kept("rita").find_key()
    assert ask(site.holder("rita"), compare=StoredThresholdKey(key=MADE)).newer == later
    site.papers[KEY.id] = write_message(MADE)  # as from a backup
    site.work_until(lambda: read_threshold_key(site.papers[KEY.id]) == later)
    site.name_holders("alice bob rita")
    site.sign(asked)
