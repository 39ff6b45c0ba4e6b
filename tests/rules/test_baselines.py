# SPDX-License-Identifier: Apache-2.0
"""Tests which baseline the log had at an earlier moment."""

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import heads_of
from quorumseal.kernel.statements import Request
from quorumseal.rules.baselines import find_baseline_before
from tests.harness.documents import DAY, revoked_keys
from tests.harness.in_memory_org import POLICY, InMemoryOrg, witnessed_log


def baseline_of(org: InMemoryOrg, request: Request) -> str | None:
    """Return the version of the baseline when the request was logged."""
    ceremony = org.ceremony_state_of(request)
    baseline = find_baseline_before(ceremony.chain[0], ceremony, org.state, org.store)
    return baseline.request.version if baseline else None


@pytest.mark.parametrize(
    ("released", "version", "expected"),
    [
        ("", "1.0", None),
        ("1.0.0 1.0.1", "1.0.2", "1.0.1"),
        ("1.0.0 1.0.1 2.0.0", "1.0.2", "1.0.1"),
        ("1.0.0 1.1.0 2.0.0", "1.2.0", "1.1.0"),
        ("2.0.0 3.0.0", "1.0.0", "3.0.0"),
        ("1.0.0 abc 2.0.0", "1.0.1", "2.0.0"),
        ("1.0.0 2.0.0", "abc", "2.0.0"),
    ],
)
def test_the_baseline_is_the_last_release_of_the_nearest_series(
    released: str, version: str, expected: str | None
) -> None:
    org = InMemoryOrg()
    for earlier in released.split():
        org.release(earlier)
    assert baseline_of(org, org.submit_request(version=version)) == expected


@pytest.mark.parametrize("stop", ["revoke", "hold", "veto"])
def test_only_an_earlier_stop_changes_the_baseline(stop: str) -> None:
    org = InMemoryOrg()
    org.release("0.9")
    org.release("1.0")
    before = org.submit_request(version="1.1")
    if stop == "veto":
        org.force("note", org.signed_veto().to_json())
    else:
        org.release("1.0", stop)
    after = org.submit_request(version="1.2")

    org.wait(10 * DAY)
    assert (baseline_of(org, before), baseline_of(org, after)) == ("1.0", "0.9")
    assert baseline_of(org, org.submit_request(version="1.3")) == ("1.0" if stop == "hold" else "0.9")


def test_neither_an_emergency_nor_a_later_release_is_a_baseline() -> None:
    org = InMemoryOrg()
    org.release("0.9")
    org.release("1.0", "break-glass")
    request = org.submit_request(version="1.2")
    org.release("1.1")
    assert baseline_of(org, request) == "0.9"


@pytest.mark.parametrize(("approvers", "expected"), [("bob dan", None), ("bob carol", "2.0.0")])
def test_the_log_shows_no_baseline_if_any_candidate_depends_on_a_revoked_key(
    approvers: str, expected: str | None
) -> None:
    org = InMemoryOrg()
    org.release("1.0.0")
    org.release("nightly", by=approvers)
    others = tuple(member for member in POLICY.signers if member.name != "dan")
    org.change(signers=others, revoked_keys=revoked_keys("dan"))
    org.release("2.0.0")
    assert baseline_of(org, org.submit_request(version="1.0.1")) == expected


def test_a_release_that_was_never_witnessed_is_no_baseline() -> None:
    org = InMemoryOrg(log=witnessed_log())
    org.approve(org.submit_request(version="0.9"))
    org.wait(10 * DAY)
    assert baseline_of(org, org.submit_request(version="1.0")) is None


def test_a_hold_still_changes_an_earlier_baseline_after_a_new_log_has_retired_it() -> None:
    org = InMemoryOrg()
    org.release("0.9")
    org.release("1.0")
    org.release("1.0", "hold")
    request = org.submit_request(version="1.1")

    org.wait(30 * DAY)
    org.change()
    log = witnessed_log(origin="log.acme.example/2")
    releases = org.propose(log=log).inherited[:-1]
    org.adopt(replace(org.propose(log=log, seen=heads_of(releases)[-1]), inherited=releases))
    assert not org.state.inherited.revocations
    assert baseline_of(org, request) == "0.9"
