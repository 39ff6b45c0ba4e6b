# SPDX-License-Identifier: Apache-2.0
"""Tests that the dashboard says why a release was revoked."""

import pytest

from quorumseal.pages.release_list import row_of
from quorumseal.replay.log_state import outcomes_of
from tests.coordinator.dashboard.harness import showing
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import InMemoryOrg


def released_org() -> InMemoryOrg:
    org = org_with_findings()
    org.release(notes=org.request_notes("Bug fix release."))
    return org


@pytest.mark.slow
def test_the_list_and_the_page_of_a_revoked_release_quote_the_reason_for_the_revocation() -> None:
    org = released_org()
    org.release(action="revoke", notes=org.request_notes("It <b>loses</b> data."))

    with showing(org) as pages:
        front = pages.get("/releases")
        page = pages.get("/releases/widget/1.0").text

    assert "Reason for the revocation It <b>loses</b> data." in front.text
    assert '<blockquote class="theirs">It &lt;b&gt;loses' in front.html
    assert "Bug fix release." not in front.text
    assert "gave for the revocation It <b>loses</b> data." in page
    assert "gave for the release Bug fix release." in page


def test_a_revocation_without_a_reason_does_not_borrow_that_of_the_release() -> None:
    org = released_org()
    org.release(action="revoke")

    with showing(org) as pages:
        front = pages.get("/releases").text

    assert "Revoked without a reason" in front
    assert "Bug fix release." not in front


def test_a_revocation_that_is_not_approved_does_not_replace_the_reason() -> None:
    org = released_org()
    org.submit_request(action="revoke", notes=org.request_notes("It loses data."))

    assert row_of(org.record()).reason == "Bug fix release."


def test_a_lifted_revocation_does_not_replace_the_reason() -> None:
    org = released_org()
    org.release(action="revoke", notes=org.request_notes("It loses data."))
    lifts = frozenset({outcomes_of(org.state, org.store)[-1].commit})

    org.release(lifts=lifts, notes=org.request_notes("It was a false alarm."))

    assert row_of(org.record()).reason == "It was a false alarm."
