# SPDX-License-Identifier: Apache-2.0
"""Attacks on the reply that ``policy sign`` checks, and on the address that ``join`` saves."""

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.formatting import format_log_verification_code
from quorumseal.policy.fingerprints import fingerprint, joint_fingerprint
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rpc.invitations import Invitation
from quorumseal.rpc.transport import PendingPolicyChanges
from quorumseal.rules.proposals import open_enrollment, sign_proposal
from signer_agent.organization.proposals import name_of
from signer_agent.organization.screens import code_as_argument
from signer_agent.signing.statements import now
from tests.harness.agents import branch_of
from tests.harness.cli_org import CliOrg
from tests.harness.documents import names
from tests.harness.grpc_org import enrollment_of
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key, secret
from tests.policy.harness import context_of

pytestmark = pytest.mark.slow
EVE = enrollment_of("eve", secret("eve/invitation"))
FINGERPRINT = joint_fingerprint(key("eve"), key("eve/witness"))
ELSEWHERE = Invitation(name="bob", organization="acme", address="elsewhere.example:7443", code=bytes(16))


def reply_in(log: InMemoryOrg) -> str:
    return f"eve/{FINGERPRINT}/{code_as_argument(format_log_verification_code(log.state))}"


def propose(people: CliOrg, enrolled: Envelope = EVE) -> str:
    """Have alice's laptop propose to add an enrollment's keys, and return the command that signs that."""
    org = people.org
    enrollment = open_enrollment(enrolled)
    config = policy_config_of(org.state.root, org.state.policy)
    config = replace(config, people={enrollment.name: names("security"), **config.people})
    options = PolicyEditOptions(new_keys_for=names(enrollment.name))
    proposal = draft_change(config, options, [enrollment], context_of(org), at=now())
    signed = (sign_proposal(proposal, secret("alice"), org.state),)
    pending = PendingPolicyChanges(proposals=signed, enrollments=(EVE, enrolled), invited=())
    people.link.get_pending = lambda: pending  # type: ignore[method-assign]
    return f"policy sign {name_of(proposal)}"


def test_the_prompt_repeats_until_it_gets_the_reply_and_never_shows_it(people: CliOrg) -> None:
    sign = propose(people)
    reply = reply_in(people.org)
    canceled = people.run("bob", f"{sign} --json", "yes", reply.replace("eve", "dan"), "", exit_code=None)
    assert canceled.json["code"] == "prompt.declined"
    assert not [label for label in ("eve", "eve/witness") if fingerprint(key(label)) in canceled.text]
    assert not people.link.proposals
    assert "Read this code" not in people.run("bob", sign, reply, "yes", exit_code=None).text
    assert people.link.proposals


def test_a_fingerprint_that_is_read_aloud_is_followed_by_the_code_to_compare(people: CliOrg) -> None:
    shown = people.run("bob", propose(people), FINGERPRINT.replace("-", " "), "yes", exit_code=None).text
    assert "Read this code to eve" in shown
    assert people.link.proposals


def test_yes_needs_a_reply_with_a_name_from_every_administrator(people: CliOrg) -> None:
    sign = propose(people)
    assert people.run("bob", f"{sign} --yes", exit_code=3).code == "enrollment.unconfirmed"
    assert "NAME/FINGERPRINT" in people.run("bob", f"{sign} --key {FINGERPRINT} --yes", exit_code=2).text
    assert not people.link.proposals


@pytest.mark.parametrize(
    "enrolled",
    [
        enrollment_of("eve/false", secret("eve/invitation")),
        enrollment_of("eve", secret("eve/invitation"), name="mallory"),
    ],
    ids=["other keys", "other name"],
)
def test_a_reply_does_not_confirm_a_swapped_enrollment(people: CliOrg, enrolled: Envelope) -> None:
    line = f"{propose(people, enrolled)} --key {reply_in(people.org)} --yes"
    assert people.run("bob", line, exit_code=3).code == "proposal.unsafe"
    assert not people.link.proposals


def test_a_reply_from_a_forked_log_or_from_before_the_active_policy_is_refused(people: CliOrg) -> None:
    outdated = reply_in(people.org)
    people.org.change()
    fork = branch_of(people.org)
    fork.submit_request(version="6.6")
    people.org.submit_request(version="1.0")
    for reply in outdated, reply_in(fork):
        assert people.run("bob", propose(people), reply, exit_code=3).code == "join.code"
    assert not people.link.proposals


@pytest.mark.parametrize("fault", ["behind", "down", "unverifiable", "wrong code"])
def test_a_failed_join_keeps_the_coordinators_address(people: CliOrg, fault: str) -> None:
    behind = branch_of(people.org)
    file = people.agent_factory.home("bob").settings_file
    people.org.submit_request()
    people.run("bob", "list")
    before = file.read_bytes()
    if fault == "behind":
        people.link.org = behind
    elif fault == "unverifiable":
        people.org.submit_request(version="2.0")
        people.link.change_page = lambda page: replace(page, checkpoint=behind.checkpoint())
    people.link.is_down = fault == "down"
    code = "--code 1:2" if fault == "wrong code" else ""
    assert people.run("bob", f"join {ELSEWHERE} {code} --yes", exit_code=None).exit != 0
    assert file.read_bytes() == before


def test_join_saves_an_address_that_serves_the_agents_own_log(people: CliOrg) -> None:
    assert (
        "now uses the coordinator at elsewhere.example" in people.run("bob", f"join {ELSEWHERE} --yes").text
    )
    assert people.agent_factory.home("bob").read_settings().coordinator == ELSEWHERE.address


def test_a_reset_needs_a_reply_even_if_the_stolen_key_vouches_for_the_same_new_keys(people: CliOrg) -> None:
    enrollments = tuple(enrollment_of("alice/thief", secret(by)) for by in ("thief/invitation", "alice"))
    people.link.get_pending = lambda: PendingPolicyChanges(proposals=(), enrollments=enrollments, invited=())  # type: ignore[method-assign]
    assert people.run("bob", "team reset alice --yes", exit_code=3).code == "enrollment.unconfirmed"
    assert "Call alice" in people.run("bob", "team reset alice", "", exit_code=3).text
    assert not people.link.proposals


def test_a_new_signers_reply_does_not_confirm_an_offline_key_under_that_name(people: CliOrg) -> None:
    org = people.org
    offline = key("thief/offline")
    config = policy_config_of(org.state.root, org.state.policy)
    config = replace(
        config,
        people={"eve": names("security"), **config.people},
        root=config.root | {"eve"},
        offline_keys={"eve": (offline,)},
    )
    options = PolicyEditOptions(new_keys_for=names("eve"))
    proposal = draft_change(config, options, [open_enrollment(EVE)], context_of(org), at=now())
    signed = (sign_proposal(proposal, secret("alice"), org.state),)
    people.link.get_pending = lambda: PendingPolicyChanges(proposals=signed, enrollments=(EVE,), invited=())  # type: ignore[method-assign]
    shown = people.run("bob", "policy sign", reply_in(org), reply_in(org), exit_code=3)
    assert shown.code == "enrollment.unconfirmed"
    assert fingerprint(offline) not in shown.text
    assert "Add an offline key for eve" in shown.text
    assert not people.link.proposals
