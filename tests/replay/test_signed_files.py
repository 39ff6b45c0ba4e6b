# SPDX-License-Identifier: Apache-2.0
"""Tests which lists of platform-signed files a receipt can bring into the log and its index."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import Subject
from quorumseal.replay import index_keys
from quorumseal.statements.notes import DeliveryOutcome, Receipt
from tests.harness.documents import sign, subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.kernel.results import OK
from tests.release_key.harness import listing
from tests.rules.delivery_helpers import SIGNED_FILE, SITE, report, report_signed, signed_list, with_targets
from tests.rules.submission_helpers import attempt

EVIL = subject("evil.exe", b"evil")


@pytest.fixture
def org() -> InMemoryOrg:
    return InMemoryOrg(release_keys=listing(), **with_targets())


def count_entries(org: InMemoryOrg, file: Subject) -> int:
    return len(org.store.find(index_keys.released_file(None, file.digest.sha256)))


def test_the_lists_of_one_release_have_a_quota(org: InMemoryOrg, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("quorumseal.rules.admission.MAX_SIGNED_BYTES", 600)
    request = org.release()
    *allowed, last = (signed_list(request, subject(f"{number}.exe", b"%d" % number)) for number in range(3))
    assert [report_signed(org, request, signed) for signed in allowed] == [OK, OK]

    fields = {"request": request.digest, "target": SITE.name, "outcome": DeliveryOutcome.DELIVERED}
    publisher = SITE.publisher or ""
    assert attempt(org, org.declare, Receipt, publisher, signed=last, **fields) == "statement.too_large"
    assert attempt(org, org.declare, Receipt, publisher, **fields) == OK


def test_a_publisher_can_report_a_list_after_it_reported_the_start_without_one(org: InMemoryOrg) -> None:
    request = org.release()
    assert report(org, request, "started") == OK

    assert report_signed(org, request, signed_list(request)) == OK


def test_a_list_is_logged_once_for_each_target_and_never_counts_as_approved(org: InMemoryOrg) -> None:
    request = org.release()
    signed = signed_list(request)
    report_signed(org, request, signed)
    assert report_signed(org, request, signed) == "receipt.signed_files"
    report_signed(org, request, signed, SITE)

    assert count_entries(org, SIGNED_FILE) == 2
    assert count_entries(org, request.artifacts[0]) == 1
    assert not org.store.find(index_keys.released_file("widget", SIGNED_FILE.digest.sha256))


@pytest.mark.parametrize("attack", ["forged", "extended", "shortened", "moved"])
def test_a_false_list_is_refused_and_has_no_effect_if_the_coordinator_logs_it(
    org: InMemoryOrg, attack: str
) -> None:
    request = org.release()
    genuine = signed_list(request)
    false_lists = {
        "forged": signed_list(request, by="pub"),
        "extended": replace(genuine, shipped=(*genuine.shipped, EVIL)),
        "shortened": replace(genuine, shipped=(SIGNED_FILE,)),
        "moved": signed_list(org.release("2.0")),
    }
    assert report_signed(org, request, false_lists[attack]) == "receipt.signed_files"

    receipt = Receipt(
        signer="pub",
        signed_at=org.now,
        request=request.digest,
        target="index",
        outcome=DeliveryOutcome.DELIVERED,
        signed=false_lists[attack],
    )
    org.force("note", sign(receipt, "pub").to_json(), request)
    assert count_entries(org, SIGNED_FILE) == 0
    assert not list(org.ceremony_state_of(request).declarations(Receipt))


@pytest.mark.parametrize(("product", "action"), [("gadget", "release"), ("widget", "break-glass")])
def test_a_release_key_vouches_only_for_regular_releases_of_its_product(product: str, action: str) -> None:
    org = InMemoryOrg(release_keys=listing(products=product), **with_targets())
    request = org.release("1.0", action)
    assert report_signed(org, request, signed_list(request)) == "receipt.signed_files"


def test_a_replaced_release_key_cannot_add_a_list(org: InMemoryOrg) -> None:
    request = org.release()
    org.change(release_keys=listing("new"))
    assert report_signed(org, request, signed_list(request)) == "receipt.signed_files"
