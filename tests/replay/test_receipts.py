# SPDX-License-Identifier: Apache-2.0
"""Tests of who may sign receipts and go-aheads, and of the latest deadline for a product with a publisher."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.replay.receipts import MAX_GO_AHEADS_PER_SIGNER, MAX_RECEIPTS
from quorumseal.statements.notes import DeliveryOutcome, Extension, Receipt, RequestNotes
from tests.harness.documents import DAY, MINUTE, sign
from tests.kernel.results import OK
from tests.rules.delivery_helpers import INDEX, notes_with, publish, publishing_org, report, status
from tests.rules.submission_helpers import asks, declares


@pytest.mark.parametrize("by", ["deployer", "alice", "ci"])
def test_only_the_publisher_of_a_target_can_sign_its_receipts(by: str) -> None:
    org = publishing_org()
    request = org.release()
    assert report(org, request, "delivered", by) == "receipt.not_allowed"
    forged = Receipt(
        signer=by,
        signed_at=org.now,
        request=request.digest,
        target="index",
        outcome=DeliveryOutcome.DELIVERED,
    )
    org.force("note", sign(forged, by).to_json(), request)
    assert status(org, request) == "pending due"
    assert report(org, request, "delivered", "deployer", "site") == OK
    assert status(org, request) == "pending due"


def test_receipts_and_publish_commands_need_an_approved_release_with_a_publisher() -> None:
    org = publishing_org()
    released = org.release()
    other_product = org.release(product="gadget")
    for request in org.submit_request(version="2.0"), org.release(action="hold"):
        assert report(org, request, "started") == publish(org, request) == "delivery.not_possible unapproved"
    assert (
        report(org, other_product, "started")
        == publish(org, other_product)
        == "delivery.not_possible no_publisher"
    )
    org.change(notes=notes_with(replace(INDEX, publisher=None)))
    assert publish(org, released) == "delivery.not_possible no_publisher"


def test_the_limit_on_receipts_leaves_room_for_a_withdrawal(monkeypatch: pytest.MonkeyPatch) -> None:
    assert MAX_RECEIPTS == 200
    monkeypatch.setattr("quorumseal.replay.receipts.MAX_RECEIPTS", 7)
    org = publishing_org()
    request = org.release()
    assert report(org, request, "started failed started failed") == OK
    assert report(org, request, "started") == "receipt.too_many"
    assert report(org, request, "submitted") == report(org, request, "staged") == "receipt.too_many"
    assert report(org, request, "not-withdrawn not-withdrawn withdrawn") == OK
    assert report(org, request, "withdrawn") == "receipt.too_many"
    assert report(org, request, "started", "deployer", "site") == OK


@pytest.mark.slow
def test_one_person_who_reaches_the_limit_of_publish_commands_does_not_block_another() -> None:
    org = publishing_org()
    request = org.release()
    answers = [publish(org, request) for _ in range(MAX_GO_AHEADS_PER_SIGNER + 1)]
    assert answers == [OK] * MAX_GO_AHEADS_PER_SIGNER + ["statement.quota publish"]
    assert publish(org, request, "carol") == OK


def test_a_request_for_a_product_with_a_publisher_cannot_have_a_timeout_over_30_days() -> None:
    org = publishing_org()
    late: dict[str, Any] = {
        "expires": org.now + 90 * DAY,
        "notes": RequestNotes(deadline=org.now + 31 * DAY).to_json(),
    }
    assert asks(org, **late) == "request.deadline delivery"
    assert asks(org, product="gadget", **late) == OK
    request = org.submit_request(expires=org.now + 90 * DAY)
    latest = request.signed_at + 30 * DAY
    assert (
        declares(org, Extension, "rita", request=request.digest, deadline=latest + MINUTE)
        == "request.deadline delivery"
    )
    assert declares(org, Extension, "rita", request=request.digest, deadline=latest) == OK
    org.approve(request)
    assert asks(org, action="revoke", **late) == OK
