# SPDX-License-Identifier: Apache-2.0
"""Tests that retiring a release does not hide that it depends on a revoked key."""

import pytest

from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.retirement import draft_new_log
from quorumseal.replay import index_keys
from quorumseal.rules.proposals import sign_proposal
from tests.auditor.harness import ask, auditable_org, check
from tests.coordinator.dashboard.harness import showing
from tests.harness.documents import DAY, revoked_keys, signer
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import secret

pytestmark = pytest.mark.slow

JANUARY = "--since 2024-01 --until 2024-01"


def commit_of(org: InMemoryOrg, version: str) -> str:
    (stored,) = org.store.find(index_keys.released("widget", version))
    return stored.digest


def commits_of(org: InMemoryOrg, versions: list[str]) -> set[str]:
    return {
        stored.digest
        for version in versions
        for stored in org.store.find(index_keys.released("widget", version))
    }


def retire(org: InMemoryOrg, context: PolicyContext, versions: list[str]) -> None:
    retired = commits_of(org, versions)
    proposal = draft_new_log(context, retired, origin=f"acme/{org.state.size}", at=org.now)
    for name in ("alice", "bob"):
        proposal = sign_proposal(proposal, secret(name), org.state)
    org.adopt(proposal)


def revoke_dans_keys(org: InMemoryOrg, context: PolicyContext, last_good: str) -> None:
    commits = [outcome.commit for outcome in context.outcomes]
    count = 0 if last_good == "none" else commits.index(commit_of(org, last_good)) + 1
    others = tuple(listed for listed in org.state.policy.signers if listed.name != "dan")
    revoked = revoked_keys("dan dan/spare", context.heads[count])
    org.change(signers=(*others, signer("dan/2", "security")), revoked_keys=revoked)


def play(steps: str) -> InMemoryOrg:
    """Release the versions 1 to 4 in January, of which dan approves only 2. The steps follow in February.

    The step ``revoke 1`` revokes dan's keys, which still count up to version 1. The step ``release 2``
    has version 2 approved again without dan.
    """
    org = auditable_org()
    for version in "1234":
        org.release(version, by="bob dan" if version == "2" else "alice carol")
    org.wait(25 * DAY)

    for step in steps.split(","):
        verb, *versions = step.split()
        org.change()  # Only the releases from before the active policy can be retired.
        context = PolicyContext(state=org.state, history=org.store, stored_before=lambda _: 0)
        if verb == "retire":
            retire(org, context, versions)
        elif verb == "release":
            org.release(versions[0], by="alice carol")
        else:
            revoke_dans_keys(org, context, versions[0])
        org.cosign_checkpoint()
    return org


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param("revoke 1, retire 1 2", id="the theft is noticed first"),
        pytest.param("revoke 1, retire 1, retire 2 3", id="two retirements"),
        pytest.param("retire 2, revoke 1", id="the theft is noticed later"),
        pytest.param("revoke 3, retire 2, revoke 1", id="the theft turns out to be older"),
        pytest.param("retire 1 2, revoke none", id="the log cannot order the release and the theft"),
    ],
)
def test_a_retired_release_that_depends_on_a_revoked_key_needs_an_explanation(steps: str) -> None:
    org = play(steps)

    answer = check(org, f"{JANUARY} --json")

    assert answer.exit == 3
    assert answer.json["not_confirmed"]["widget@2"] == "signed with a key that is now revoked"
    assert [row["affected_releases"] for row in ask(org, "keys")] == [["widget@2"]]
    assert "dan (by a revoked key)" in str(ask(org, "releases"))


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param("retire 1 2", id="no key is revoked"),
        pytest.param("revoke 2, retire 1 2", id="the cutoff is a retired release"),
        pytest.param("retire 1 2, revoke 3", id="the cutoff is an inherited release"),
        pytest.param("retire 1 2, revoke 3, retire 3", id="that release is retired too"),
    ],
)
def test_a_retired_release_from_before_any_theft_leaves_its_period_clean(steps: str) -> None:
    org = play(steps)

    answer = check(org, f"{JANUARY} --json")

    assert answer.exit == 0
    assert answer.json["not_confirmed"]["widget@2"] == "not inherited by a new log"
    assert not any(row["affected_releases"] for row in ask(org, "keys"))


@pytest.mark.parametrize(
    "steps",
    [
        pytest.param("revoke 1, release 2, retire 2", id="both approvals are retired"),
        pytest.param("revoke 1, retire 2, release 2, retire 2", id="each approval is retired separately"),
    ],
)
def test_retiring_a_release_that_was_approved_again_after_a_theft_leaves_its_period_clean(steps: str) -> None:
    answer = check(play(steps), f"{JANUARY} --json")

    assert answer.exit == 0
    assert answer.json["not_confirmed"] == {"widget@2": "not inherited by a new log"}


def test_a_retired_approval_does_not_excuse_a_thief_who_released_the_version_again() -> None:
    org = play("retire 1")
    org.release("1", by="bob dan")
    org.cosign_checkpoint()
    context = PolicyContext(state=org.state, history=org.store, stored_before=lambda _: 0)
    revoke_dans_keys(org, context, "4")
    org.cosign_checkpoint()

    assert check(org, f"{JANUARY} --json").json["not_confirmed"] == {"widget@1": "not inherited by a new log"}
    assert check(org, "--json").json["not_confirmed"] == {"widget@1": "signed with a key that is now revoked"}


def test_a_retired_approval_that_was_never_witnessed_does_not_make_up_for_a_theft() -> None:
    org = play("revoke 1")
    org.approve(org.submit_request(version="2"), "alice carol")
    org.change()
    retire(org, PolicyContext(state=org.state, history=org.store, stored_before=lambda _: 0), ["2"])
    org.cosign_checkpoint()

    answer = check(org, f"{JANUARY} --json")

    assert answer.exit == 3
    assert answer.json["not_confirmed"] == {"widget@2": "signed with a key that is now revoked"}


def test_a_key_that_is_revoked_after_a_retirement_is_valid_up_to_its_inherited_cutoff() -> None:
    text = check(play("retire 1, revoke 3")).text
    assert "The key's signatures are valid up to 8 Jan 2024" in text


def test_the_dashboard_asks_for_an_explanation_of_a_retired_release_that_depends_on_a_revoked_key() -> None:
    with showing(play("retire 2, revoke 1")) as pages:
        dashboard = pages.get("/audit?since=2024-01&until=2024-01").text

    assert "To explain: 1 release that depends on a blocked or revoked key" in dashboard
