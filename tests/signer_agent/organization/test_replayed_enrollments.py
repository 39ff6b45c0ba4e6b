# SPDX-License-Identifier: Apache-2.0
"""The coordinator cannot bring back a retired key by replaying a person's old, genuine enrollment."""

import pytest

from quorumseal.frozen import replace
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_confirmation import find_unconfirmed_keys
from quorumseal.policy.policy_config import PolicyConfig, policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.proposal_builder import DraftBase, Keyring, draft, keyring_of
from quorumseal.policy.team_changes import add_signer, remove_signers
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import open_enrollment, sign_proposal
from signer_agent.organization.introductions import reply_of
from signer_agent.organization.proposals import name_of
from signer_agent.signing.statements import now
from tests.harness.cli_org import CliOrg
from tests.harness.documents import names
from tests.harness.grpc_org import enrollment_of
from tests.harness.keys import key, secret
from tests.policy.harness import context_of

pytestmark = pytest.mark.slow


def adopt(people: CliOrg, config: PolicyConfig | None, *enrolled: Envelope) -> None:
    org = people.org
    config = config or policy_config_of(org.state.root, org.state.policy)
    options = PolicyEditOptions(new_keys_for=names("eve"))
    proposal = draft_change(config, options, [*map(open_enrollment, enrolled)], context_of(org), at=now())
    for name in "alice", "bob":
        proposal = sign_proposal(proposal, secret(name), org.state)
    org.adopt(proposal)


def add_eve(people: CliOrg, enrolled: Envelope) -> None:
    state = people.org.state
    adopt(
        people,
        add_signer(state.root, state.policy, "eve", {"security"}, is_machine=False, has_agent=True),
        enrolled,
    )


def serve(people: CliOrg, monkeypatch: pytest.MonkeyPatch, enrolled: Envelope) -> None:
    pending = PendingPolicyChanges(
        proposals=tuple(people.link.proposals[-1:]), enrollments=(enrolled,), invited=()
    )
    monkeypatch.setattr(people.link, "get_pending", lambda: pending)


def test_reset_does_not_bring_back_a_retired_agent_key_without_a_reply(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    old_laptop = enrollment_of("eve", secret("eve/invitation"), agent_key="eve/oldlaptop")
    add_eve(people, old_laptop)
    adopt(people, None, enrollment_of("eve", secret("eve/invitation2")))  # The same SSH key, on a new laptop.
    assert key("eve/oldlaptop") not in keyring_of(people.org.state.policy).keys_of("eve")
    serve(people, monkeypatch, old_laptop)
    assert "enrollment.unconfirmed" in people.run("alice", "team reset eve --yes", exit_code=None).text
    assert not people.link.proposals

    # An administrator who does not know that this is a reset needs a reply, too.
    enrolled = [open_enrollment(old_laptop)]
    state = people.org.state
    config = policy_config_of(state.root, state.policy)
    options = PolicyEditOptions(new_keys_for=names("eve"))
    proposal = draft_change(config, options, enrolled, context_of(people.org), at=now())
    assert find_unconfirmed_keys(proposal, state, people.org.store, enrolled, ()) == {
        "eve": {key("eve/oldlaptop")}
    }


def test_a_reply_does_not_confirm_a_retired_signing_key_with_the_same_agent_key(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = enrollment_of("eve", secret("eve/invitation"), key="eve/retired")
    add_eve(people, first)
    adopt(
        people, None, enrollment_of("eve", secret("eve/invitation2"))
    )  # A new signing key, in the same home.
    state = people.org.state
    adopt(people, remove_signers(policy_config_of(state.root, state.policy), {"eve"}))
    reply = reply_of("eve", (key("eve"), key("eve/witness")), people.org.state)  # Eve returns.
    serve(people, monkeypatch, first)
    people.run("alice", f"team add eve security --key {reply} --yes", exit_code=None)
    assert not people.link.proposals
    serve(people, monkeypatch, enrollment_of("eve", secret("eve/invitation3")))
    people.run("alice", f"team add eve security --key {reply} --yes")
    assert key("eve") in people.link.proposals[-1].policy.keys


def refuses(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch, keyring: Keyring, *enrolled: Envelope, options: str = ""
) -> bool:
    """Let a thief with alice's laptop propose these keys, and return whether bob's agent wants a reply."""
    state = people.org.state
    base = DraftBase(root=state.root, history=state.policy.lineage, seen=state.witness_state.head)
    proposal = draft(policy_config_of(state.root, state.policy), keyring, base, at=now())
    signed = sign_proposal(proposal, secret("alice"), state)
    pending = PendingPolicyChanges(proposals=(signed,), enrollments=enrolled, invited=())
    monkeypatch.setattr(people.link, "get_pending", lambda: pending)
    answer = people.run("bob", f"policy sign {name_of(proposal)} {options} --yes", exit_code=None)
    return answer.code == "enrollment.unconfirmed" and not people.link.proposals


def with_keys(people: CliOrg, name: str, signing: str, agent: str) -> Keyring:
    old = keyring_of(people.org.state.policy)
    keys = tuple(map(key, signing.split()))
    return replace(old, signing={**old.signing, name: keys}, agents={**old.agents, name: key(agent)})


def test_an_old_spare_enrollment_does_not_bring_back_a_retired_agent_key(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    add_eve(people, enrollment_of("eve", secret("eve/invitation"), agent_key="eve/oldlaptop"))
    spare = enrollment_of("eve/spare", secret("eve"), agent_key="eve/oldlaptop", is_spare=True)
    adopt(people, None, spare)
    adopt(people, None, enrollment_of("eve", secret("eve/invitation2")))
    assert refuses(people, monkeypatch, with_keys(people, "eve", "eve eve/spare", "eve/oldlaptop"), spare)


def test_a_key_does_not_change_its_purpose_without_a_reply_for_that_purpose(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    add_eve(people, enrollment_of("eve", secret("eve/invitation")))
    adopt(people, None, enrollment_of("eve/spare", secret("eve"), agent_key="eve/witness", is_spare=True))
    assert refuses(people, monkeypatch, with_keys(people, "eve", "eve", "eve/spare"))
    assert refuses(people, monkeypatch, with_keys(people, "bob", "bob/witness", "bob"))
    as_everyday_key = with_keys(people, "carol", "carol carol/offline", "carol/witness")
    assert refuses(
        people, monkeypatch, as_everyday_key, options=f"--key carol/{fingerprint(key('carol/offline'))}"
    )


def test_an_administrators_own_retired_key_needs_a_reply(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    org = people.org
    enrolled = list[Envelope]()
    monkeypatch.setattr(people.link, "enroll", enrolled.append, raising=False)
    people.run("bob", "key rotate --no-passphrase --yes")
    config = policy_config_of(org.state.root, org.state.policy)
    rotation = draft_change(
        config, PolicyEditOptions(), [*map(open_enrollment, enrolled)], context_of(org), at=now()
    )
    signed = sign_proposal(rotation, secret("alice"), org.state)
    pending = PendingPolicyChanges(proposals=(signed,), enrollments=(*enrolled,), invited=())
    monkeypatch.setattr(people.link, "get_pending", lambda: pending)
    people.run("bob", f"policy sign {name_of(rotation)} --yes", exit_code=None)
    if org.state.policy.digest != rotation.policy.digest:
        org.adopt(people.link.proposals[-1])
    people.link.proposals.clear()
    old = keyring_of(org.state.policy)
    assert key("bob") not in old.signing["bob"]
    assert refuses(
        people, monkeypatch, replace(old, signing={**old.signing, "bob": (*old.signing["bob"], key("bob"))})
    )
