# SPDX-License-Identifier: Apache-2.0
"""Tests the platform-signed files in a release record, and the dashboard's row for such a file."""

import pytest

from quorumseal.pages.release_list import row_of_file
from tests.harness.documents import subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.release_key.harness import listing
from tests.rules.delivery_helpers import SIGNED_FILE, release_again, report_signed, signed_list, with_targets

SHA256 = SIGNED_FILE.digest.sha256


@pytest.fixture
def org() -> InMemoryOrg:
    return InMemoryOrg(release_keys=listing(), **with_targets())


def test_a_signed_file_says_whether_the_product_still_uses_its_release_key(org: InMemoryOrg) -> None:
    request = org.release()
    report_signed(org, request, signed_list(request))
    assert list(org.record().request(request.digest).platform_signed) == [SHA256]
    assert row_of_file(org.record(), SHA256).delivery.endswith("according to the release key")

    org.change(release_keys=listing("new"))
    assert row_of_file(org.record(), SHA256).delivery.endswith("that the product no longer uses")

    report_signed(org, request, signed_list(request, by="new"))
    assert row_of_file(org.record(), SHA256).delivery.endswith("according to the release key")


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_new_approval_keeps_the_signed_files_only_if_it_has_the_same_files(
    org: InMemoryOrg, is_replaced: bool
) -> None:
    request = org.release()
    report_signed(org, request, signed_list(request))
    org.release("1.0", "revoke")
    again = release_again(org, artifacts=(subject(content=b"other"),) if is_replaced else request.artifacts)

    assert org.record().request(again.digest).has_file(SHA256) is not is_replaced
    assert (row_of_file(org.record(), SHA256).delivery == "replaced by other files") is is_replaced
