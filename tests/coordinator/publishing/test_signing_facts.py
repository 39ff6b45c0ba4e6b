# SPDX-License-Identifier: Apache-2.0
"""Tests which releases the coordinator reports as lacking their signature."""

from typing import cast

from coordinator.publishing.export_progress import CURSOR_KEY, ExportCursor, ExportRecord, store_export
from coordinator.publishing.signing_facts import find_unsigned_releases
from coordinator.services.context import ServiceContext
from quorumseal.kernel.documents import write_file
from quorumseal.release_key import DIRECTORY
from tests.coordinator.fake_context import FakeContext
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.key_shares import threshold_key, with_threshold_keys


def test_a_release_is_not_reported_if_it_is_signed_or_older_than_its_key() -> None:
    org = InMemoryOrg()
    old = org.release("1.0")
    org.change(**with_threshold_keys(widget="bob dan"))
    signed = org.release("2.0")
    unsigned = org.release("3.0")

    context = cast(ServiceContext, FakeContext(org))
    for request in (old, signed, unsigned):
        record = ExportRecord(
            request=request.digest, key=threshold_key("bob dan").key, is_done=request is signed
        )
        store_export(context.put_value, f"widget@{request.version}", record)
    cursor = ExportCursor(due=("widget@1.0", "widget@2.0", "widget@3.0"))
    context.put_value(DIRECTORY, CURSOR_KEY, write_file(cursor))

    assert list(find_unsigned_releases(context.get_value, org.store)) == ["widget@3.0"]
