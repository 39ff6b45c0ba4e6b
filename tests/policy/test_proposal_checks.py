# SPDX-License-Identifier: Apache-2.0
from functools import partial
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, heads_of
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.signers import Key
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.proposal_builder import DraftBase, draft, keyring_of
from quorumseal.policy.proposal_checks import (
    check_change,
    check_first_policy,
    check_since,
    check_sponsored,
)
from quorumseal.rules.proposals import Proposal
from tests.harness.documents import DAY, START, names, revoked_keys
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.kernel.results import answer
from tests.policy.harness import (
    apply_edit,
    context_of,
    draft_edit,
    enrollment,
    error_of,
    first_proposal,
    org_from_file,
    with_policy,
    with_signatures,
)

FIRST = first_proposal()
KEYS = keyring_of(FIRST.policy)
OWN = (key("alice"), key("alice/witness"))


def log_change(org: InMemoryOrg, origin: str = "acme/1") -> Proposal:
    return draft_log_change(org.state, org.store, origin=origin, log_key=key("log/2"), at=org.now)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"signing": {**KEYS.signing, "alice": (key("mallory"),)}}, "does not list exactly your keys"),
        (
            {"signing": {**KEYS.signing, "alice": (key("alice"), key("mallory"))}},
            "your keys under the name alice",
        ),
        ({"agents": {**KEYS.agents, "alice": key("mallory")}}, "does not list exactly your keys"),
        (
            {"signing": {**KEYS.signing, "dan": (key("dan"), key("mallory"))}},
            'keys for dan that "join" cannot have',
        ),
        ({"signing": {**KEYS.signing, "dan": (key("dan/phone"),)}}, 'keys for dan that "join" cannot have'),
        ({"signing": {**KEYS.signing, "dan": (Key(scheme="odd", public="x"),)}}, "cannot use"),
        (
            {"agents": {name: agent for name, agent in KEYS.agents.items() if name != "ci"}},
            'keys for ci that "join" cannot have',
        ),
        ({"revoked": revoked_keys("alice/next")}, "cannot be displayed in full"),
    ],
)
def test_an_initial_signer_refuses_a_first_policy_with_keys_that_nobody_enrolled(
    changes: dict[str, Any], message: str
) -> None:
    assert FIRST.root is not None
    hostile = draft(
        policy_config_of(FIRST.root, FIRST.policy), replace(KEYS, **changes), DraftBase(), at=START
    )
    assert message in error_of(lambda: check_first_policy(hostile, "acme", "alice", OWN, at=START))


def test_an_initial_signer_refuses_a_first_policy_that_contains_a_release_key() -> None:
    assert FIRST.root is not None
    listed = ReleaseKey(key=key("mallory"), products=names("widget"))
    hostile = draft(
        replace(policy_config_of(FIRST.root, FIRST.policy), release_keys=(listed,)),
        KEYS,
        DraftBase(),
        at=START,
    )
    assert "after the organization has been created" in error_of(
        lambda: check_first_policy(hostile, "acme", "alice", OWN, at=START)
    )


def test_a_first_policy_must_name_the_right_organization_and_expire_within_two_years() -> None:
    assert check_first_policy(FIRST, "acme", "alice", OWN, at=START) == FIRST.root
    assert "does not create other" in error_of(
        lambda: check_first_policy(FIRST, "other", "alice", OWN, at=START)
    )
    for at in (START + 400 * DAY, START - 400 * DAY):
        assert "not within the next two years" in error_of(
            partial(check_first_policy, FIRST, "acme", "alice", OWN, at=at)
        )


def test_a_proposal_cannot_undo_a_key_revocation_or_move_its_cutoff_later() -> None:
    org = org_from_file()
    org.release()
    apply_edit(org, revoke=names("dan"))
    honest = draft_edit(org)
    head = org.state.witness_state.head
    first, second = honest.policy.revoked_keys
    assert first.good_until == FIRST_HEAD != head

    def error(*revoked: object) -> str:
        return error_of(
            lambda: check_change(with_policy(honest, revoked_keys=revoked), context_of(org), at=org.now)
        )

    assert "revoked key valid again" in error(first)
    assert "revoked key valid again" in error(first, replace(second, good_until=head))
    assert "same key twice" in error(first, replace(second, good_until=head), second)


def test_a_proposal_with_unknown_history_or_unknown_settings_is_refused() -> None:
    org = org_from_file()
    honest = draft_edit(org)
    other = heads_of([Outcome(commit=FIRST_HEAD)])[-1]
    hostile: list[tuple[dict[str, Any], str]] = [
        ({"seen": other}, "proposal.stale releases"),
        ({"history": ()}, "proposal.stale"),
        ({"revoked_keys": revoked_keys("old", other)}, "proposal.stale releases"),
        ({"notes": {**org.settings.to_json(), "unknown": 1}}, "proposal.unreadable"),
        ({"notes": replace(org.settings, demo=True).to_json()}, "proposal.unsafe"),
    ]
    for changes, code in hostile:
        assert answer(check_change, with_policy(honest, **changes), context_of(org), at=org.now) == code


def test_a_new_log_must_inherit_exactly_the_outcomes_in_the_signers_replica() -> None:
    org = org_from_file()
    org.release()
    apply_edit(org, renew=True)
    honest = log_change(org, "acme/2")
    check_change(honest, context_of(org), at=org.now)
    for inherited, code in (
        ((), "proposal.unsafe"),
        ((*honest.inherited, Outcome(commit=FIRST_HEAD)), "proposal.incomplete releases"),
    ):
        hostile = replace(with_policy(honest, seen=heads_of(inherited)[-1]), inherited=inherited)
        assert answer(check_change, hostile, context_of(org), at=org.now) == code


def test_a_new_log_whose_history_has_an_unknown_policy_is_refused() -> None:
    """The specification allows such a log (W5), and verifiers would accept a release under that policy."""
    org = org_from_file()
    honest = log_change(org, "acme/2")
    hostile = with_policy(honest, history=(*honest.policy.history, FIRST_HEAD))
    assert answer(check_change, hostile, context_of(org), at=org.now) == "proposal.stale"


@pytest.mark.parametrize("days", [0, 400])
@pytest.mark.parametrize("origin", ["acme/1", "acme/2"])
def test_the_coordinator_can_propose_a_new_log_or_log_key_even_after_the_policy_expires(
    origin: str, days: int
) -> None:
    org = org_from_file()
    org.wait(days * DAY)
    proposal = log_change(org, origin)
    check_sponsored(proposal, context_of(org), at=org.now + DAY)
    org.adopt(with_signatures(org, proposal))


def test_a_policy_proposal_is_refused_unless_a_current_administrator_signed_all_of_it() -> None:
    org = org_from_file()
    added = draft_edit(org, enrollment("eve"), add={"eve": names("security")})
    new_root = with_signatures(org, draft_edit(org, enrollment("carol/2"), add={"carol": names("")}), "alice")
    for sponsored in (with_signatures(org, added, "alice"), new_root):
        check_sponsored(sponsored, context_of(org), at=org.now)
    hostile = [
        added,
        with_policy(log_change(org), expires=org.now + 700 * DAY),
        replace(new_root, policy_signatures=()),  # another policy beside a root that alice has signed
        with_signatures(org, replace(new_root, policy_signatures=(), root_signatures=()), "carol/2"),
    ]
    for proposal in hostile:
        assert "No policy administrator" in error_of(
            partial(check_sponsored, proposal, context_of(org), at=org.now)
        )


def test_a_signer_who_knows_of_an_earlier_theft_refuses_a_later_revocation_cutoff() -> None:
    org = org_from_file()
    org.release()
    org.wait(DAY)
    proposal = draft_edit(org, revoke=names("carol"), since=org.now)
    check_since(proposal, context_of(org), org.now)
    assert "existed before 4 Jan 2027, 09:00" in error_of(
        lambda: check_since(proposal, context_of(org), START)
    )
