# SPDX-License-Identifier: Apache-2.0
"""Tests that a malicious coordinator obtains neither key shares nor signatures of unapproved releases."""

import os
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.statements import Request
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.frost import Nonces
from quorumseal.release_key.resharing import check_key_record, is_newer
from quorumseal.release_key.threshold_protocol import (
    NonceCommitment,
    PartialSignRequest,
    StoredThresholdKey,
)
from signer_agent.release_key.threshold.holder import KeyShareHolder
from signer_agent.release_key.threshold.holder_service import respond_or_refuse
from tests.harness.agents import branch_of
from tests.harness.documents import HOUR, MINUTE
from tests.release_key.threshold.harness import MADE, ThresholdHarness, ask, dealt, plan_for

OTHERS = Nonces(bytes(32), os.urandom).commitment


def question_for(
    holder: KeyShareHolder, asked: Request, message: bytes, others: Any = (2, 3), **changes: Any
) -> PartialSignRequest:
    """Return a signing request for alice, who is the first holder."""
    own = NonceCommitment(number=1, commitment=holder.next_poll(None).commitment or b"")
    signers = (own, *(NonceCommitment(number=other, commitment=OTHERS) for other in others))
    usual = PartialSignRequest(
        shares=MADE.digest, request=asked.digest, message=digest_of(message), signers=signers
    )
    return replace(usual, **changes)


def signs(site: ThresholdHarness, holder: KeyShareHolder, asked: Request) -> bool:
    return bool(ask(holder, sign=question_for(holder, asked, site.messages(asked)[-1])).part)


def after(site: ThresholdHarness, then: Callable[[], object]) -> Request:
    asked = site.org.release()
    then()
    return asked


@pytest.mark.slow
@pytest.mark.parametrize(
    ("make", "said"),
    [
        (lambda site: site.org.approve(site.org.submit_request(), "alice"), "release is not valid"),
        (lambda site: site.org.release(action="break-glass"), "release is not valid"),
        (lambda site: after(site, lambda: site.org.release(action="revoke")), "release is not valid"),
        (lambda site: after(site, lambda: site.org.release(action="hold")), "release is not valid"),
        (lambda site: site.org.release() and site.org.release(action="revoke"), "release is not valid"),
        (lambda site: replace(site.org.release(), digest=FIRST_HEAD), "ceremony.unknown"),
        (
            lambda site: after(site, lambda: site.name_holders("alice bob carol", products="gadget")),
            "does not assign",
        ),
        (
            lambda site: after(site, lambda: site.name_holders("alice bob dan")),
            "no longer a key share holder",
        ),
        (lambda site: after(site, lambda: site.name_holders("alice bob carol dan", 4)), "too few signers"),
    ],
)
def test_a_holder_refuses_to_sign_an_invalid_release_or_with_outdated_key_shares(
    site: ThresholdHarness, make: Callable[[ThresholdHarness], Request], said: str
) -> None:
    asked = make(site)
    with pytest.raises(QuorumsealError, match=said):
        signs(site, site.holder(), asked)


def test_a_holder_refuses_a_revoked_release_even_if_the_coordinator_rolls_back_the_log(
    site: ThresholdHarness,
) -> None:
    asked, holder = site.org.release(), site.holder()
    assert signs(site, holder, asked)
    before = branch_of(site.org)
    site.org.release(action="revoke")
    with pytest.raises(QuorumsealError, match="release is not valid"):
        signs(site, holder, asked)
    site.agent_factory.link.org = before
    with pytest.raises(QuorumsealError) as raised:
        signs(site, holder, asked)
    assert raised.value.code == "log.behind"


def test_no_holder_signs_under_settings_that_it_cannot_read(site: ThresholdHarness) -> None:
    request = site.org.release()
    site.org.change_by_newer_version()
    site.org.cosign_checkpoint()
    with pytest.raises(QuorumsealError, match=r"policy\.unreadable"):
        signs(site, site.holder(), request)


def test_an_unreadable_past_policy_does_not_stop_holders_from_comparing_their_shares(
    site: ThresholdHarness,
) -> None:
    current = site.org.state.policy
    policies = [replace(current, notes={"future_setting": True}), current]
    check_key_record(MADE, policies)
    assert not is_newer(MADE, MADE, policies)


def test_a_holder_refuses_to_sign_without_a_recent_witnessed_status(site: ThresholdHarness) -> None:
    later = datetime.now(UTC) + 3 * HOUR
    with pytest.raises(QuorumsealError, match="no recent witnessed status"):
        signs(site, site.holder(now=lambda: later), site.org.release())


def test_no_holder_signs_other_bytes_under_an_approved_release(site: ThresholdHarness) -> None:
    asked, other, holder = site.org.release(), site.org.release("2.0"), site.holder()
    for message in (b"", b"other bytes", bytes(64) + site.messages(asked)[0], site.messages(other)[-1]):
        with pytest.raises(QuorumsealError, match="does not belong to this release"):
            ask(holder, sign=question_for(holder, asked, message))


def test_a_holder_never_uses_the_same_nonces_for_two_sign_requests(site: ThresholdHarness) -> None:
    asked, holder = site.org.release(), site.holder()
    question = question_for(holder, asked, site.messages(asked)[0])
    assert ask(holder, sign=question).part
    second = replace(question, message=digest_of(site.messages(asked)[1]))
    with pytest.raises(QuorumsealError, match="no key share"):
        ask(holder, sign=second)
    holder.next_poll(None)
    with pytest.raises(QuorumsealError, match="does not match this holder's nonces"):
        ask(holder, sign=second)


def test_a_holder_refuses_to_sign_if_its_clock_jumped_after_the_nonce_commitment(
    site: ThresholdHarness,
) -> None:
    asked, clock = site.org.release(), [datetime.now(UTC)]
    holder = site.holder(now=lambda: clock[-1])
    for moved in (2 * MINUTE, timedelta(seconds=-1)):
        question = question_for(holder, asked, site.messages(asked)[0])
        clock.append(clock[-1] + moved)
        with pytest.raises(QuorumsealError, match="the clock has changed"):
            ask(holder, sign=question)


def test_a_holder_signs_only_with_enough_holders_and_with_its_own_nonces(site: ThresholdHarness) -> None:
    asked, holder = site.org.release(), site.holder()
    message = site.messages(asked)[0]
    rows: tuple[dict[str, Any], ...] = (
        *({"others": numbers} for numbers in ((2,), (2, 2), (2, 99), (1, 2, 3))),
        {"signers": tuple(NonceCommitment(number=number, commitment=OTHERS) for number in (2, 3, 4))},
        {"shares": FIRST_HEAD},
    )
    for changes in rows:
        with pytest.raises(QuorumsealError):
            ask(holder, sign=question_for(holder, asked, message, **changes))
    question = question_for(holder, asked, message, (2,))
    identity = NonceCommitment(number=3, commitment=bytes([1]) + bytes(63))
    with pytest.raises(QuorumsealError, match="not a valid point"):
        ask(holder, sign=replace(question, signers=(*question.signers, identity)))


@pytest.mark.slow
def test_a_holder_refuses_malformed_requests_without_crashing_or_echoing_them(site: ThresholdHarness) -> None:
    holder, said = site.holder(), list[str]()
    for question in (b"", b"{}", b"[", b'{"sign":{}}', b'{"deal":null}', b'{"\\u001b[2J":1}', bytes(9 << 20)):
        assert respond_or_refuse(holder, question, said.append).to_json() == {"wrong_dealers": []}
    assert len(said) == 7
    assert all(text.isprintable() for text in said)


@pytest.mark.slow
def test_a_holder_takes_part_in_dkg_only_with_unblocked_agent_keys_from_the_policy(
    site: ThresholdHarness,
) -> None:
    holder, params, puppets = site.holder(), MADE.plan, plan_for(laptop="/2")
    assert ask(holder, deal=params).dealing
    assert ask(holder, confirm=replace(MADE, confirmations=())).confirmation
    for wrong in (
        replace(params, organization="evil"),
        replace(params, holders=(params.holders[0], puppets.holders[1], *params.holders[2:])),
        replace(params, holders=params.holders[::-1]),
        replace(params, old_holders=params.holders[:3]),
    ):
        with pytest.raises(QuorumsealError):
            ask(holder, deal=wrong)
    another_key = dealt(replace(params, old_holders=params.holders[:3]))
    for made in (
        dealt(puppets, "/2"),
        dealt(plan_for(organization="evil")),
        dealt(plan_for("bob carol", 2)),
        another_key,
    ):
        with pytest.raises(QuorumsealError):
            ask(holder, confirm=made)
    site.org.block("dan", "alice bob")
    with pytest.raises(QuorumsealError, match="blocked"):
        ask(holder, deal=params)


def test_a_holder_reports_the_dealer_that_sent_it_invalid_shares(site: ThresholdHarness) -> None:
    *others, dan = MADE.dealings
    wrong = replace(MADE, dealings=(*others, replace(dan, shares=dan.shares[::-1])))
    assert ask(site.holder(), confirm=wrong).wrong_dealers == ("dan",)


@pytest.mark.slow
def test_a_holder_does_not_store_a_forged_or_unconfirmed_threshold_key(site: ThresholdHarness) -> None:
    site.kept("alice").delete_key()
    holder, evil = site.holder(), dealt(plan_for(laptop="/2"), "/2")
    no_point = replace(MADE.dealings[0], commitments=(bytes([2]) + bytes(31),) * 3)
    for wrong in (
        replace(MADE, dealings=(no_point, *MADE.dealings[1:])),
        replace(MADE, confirmations=MADE.confirmations[::-1]),
        replace(MADE, confirmations=()),
        replace(MADE, dealings=(*MADE.dealings[:3], evil.dealings[3])),
        replace(evil, plan=MADE.plan),
        evil,
        dealt(plan_for()),
    ):
        with pytest.raises(QuorumsealError):
            ask(holder, compare=StoredThresholdKey(key=wrong))
    assert site.kept("alice").find_key() is None


@pytest.mark.slow
def test_consent_to_reshare_applies_only_to_the_policy_for_which_it_was_given(site: ThresholdHarness) -> None:
    site.name_holders("alice bob carol rita")
    holder, params = site.holder(), plan_for("alice bob carol rita", old_holders=MADE.plan.holders[:3])
    with pytest.raises(QuorumsealError, match="not agreed to reshare"):
        ask(holder, deal=params)
    site.kept("alice").agree(site.org.state.policy, MADE)
    assert ask(holder, deal=params).dealing
    with pytest.raises(QuorumsealError, match="different holders"):
        ask(holder, deal=replace(params, needed=2))
    site.name_holders("alice bob carol rita")
    assert ask(holder, agree=params).agrees is False
