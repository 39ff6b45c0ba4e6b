# SPDX-License-Identifier: Apache-2.0
"""Tests what a hold or a revocation does and does not affect."""

from quorumseal.rules.target_checks import check_target_files
from quorumseal.rules.version_conflicts import live_releases
from quorumseal.rules.work import has_unfinished_stop
from tests.harness.agents import code_of
from tests.harness.documents import subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.rules.delivery_helpers import publishing_org


def test_a_held_release_is_live_and_a_revoked_release_is_not() -> None:
    org = InMemoryOrg()
    release = org.release()
    org.release(action="hold")
    assert live_releases("widget", "1.0", org.state, org.store, at=org.now) == [release]

    org.release(action="revoke")
    assert live_releases("widget", "1.0", org.state, org.store, at=org.now) == []


def test_an_interrupted_hold_does_not_pause_another_product_with_the_same_files() -> None:
    org = InMemoryOrg()
    widget = org.release()
    gadget = org.release(product="gadget")
    org.submit_request("carol", "hold")
    org.change()

    assert has_unfinished_stop(widget, org.state, org.store, at=org.now)
    assert not has_unfinished_stop(gadget, org.state, org.store, at=org.now)


def test_an_approved_revocation_does_not_exempt_its_files_from_the_patterns_of_a_target() -> None:
    org = publishing_org()
    readme = subject("README", b"text")
    org.release(artifacts=(readme, subject()))
    org.release(action="revoke", artifacts=(readme,))
    draft = org.draft(artifacts=(readme,))

    assert code_of(lambda: check_target_files(draft, org.settings, org.store)) == "request.target_files"
