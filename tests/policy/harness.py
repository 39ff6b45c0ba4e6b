# SPDX-License-Identifier: Apache-2.0
"""The people of ``tests.harness.in_memory_org``, in an organization created from a ``policy.toml``."""

from collections.abc import Callable
from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.signers import Key
from quorumseal.messages.policy_errors import explain_policy_error
from quorumseal.policy.bootstrap import draft_first_policy
from quorumseal.policy.fingerprints import fingerprint, joint_fingerprint
from quorumseal.policy.key_and_release_history import PolicyContext
from quorumseal.policy.key_confirmation import Reply, check_all_confirmed, find_unconfirmed_keys
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.report_types import PolicyError
from quorumseal.policy.team_changes import remove_signers
from quorumseal.rules.proposals import Enrollment, Proposal, sign_proposal
from tests.harness.documents import START
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key, owner, secret

FILE: Final = """
organization = "acme"
without_keys = ["pat"]
[people]
alice = ["engineering"]
bob = ["engineering"]
carol = ["security"]
dan = ["security"]
pat = []
rita = ["managers"]
[machines]
ci = ["managers"]
[root]
members = ["alice", "bob", "carol"]
threshold = 2
[[rule]]
action = "release"
products = ["widget", "gadget"]
quorum = { engineering = 1, security = 1 }
requesters = ["managers"]
veto = ["security"]
[[rule]]
action = "revoke"
products = ["widget", "gadget"]
quorum = { everyone = 2 }
requester_counts = true
[[rule]]
action = "break-glass"
products = ["gadget"]
quorum = { engineering = 1, security = 1 }
requester_counts = true
checks = { security = ["scan"] }
waivable = ["scan"]
duration = "2d"
[settings]
"""
JOINED: Final = ("alice", "bob", "carol", "ci", "dan", "rita")


def enrollment(label: str, *, agent: str = "", voucher: str = "", **changes: Any) -> Enrollment:
    """Return the enrollment of a labeled key. For example, ``carol/2`` is the key on her second laptop."""
    usual = Enrollment(
        organization="acme",
        name=owner(label),
        key=key(label),
        agent_key=key(agent or f"{label}/witness"),
        voucher=key(voucher or f"{label}/invitation"),
    )
    return replace(usual, **changes)


def first_proposal(file: str = FILE) -> Proposal:
    return draft_first_policy(file, [*map(enrollment, JOINED)], origin="acme/1", log_key=key("log"), at=START)


def with_policy(proposal: Proposal, **changes: Any) -> Proposal:
    return replace(proposal, policy_payload=write_payload(replace(proposal.policy, **changes)))


def error_of(work: Callable[[], object]) -> str:
    """Return the message of the ``PolicyError`` that a function must raise."""
    with pytest.raises(PolicyError) as caught:
        work()
    return explain_policy_error(caught.value).reason


def org_from_file(file: str = FILE) -> InMemoryOrg:
    first = first_proposal(file)
    assert first.root is not None
    return InMemoryOrg(
        first.root,
        by=" ".join(signer.name for signer in first.root.signers if signer.keys),
        **{name: getattr(first.policy, name) for name in ("signers", "rules", "log", "notes", "expires")},
    )


def context_of(org: InMemoryOrg) -> PolicyContext:
    """Return the context of a signer on a new laptop, whose only evidence of past times is from witnesses."""
    return PolicyContext(state=org.state, history=org.store, stored_before=lambda _: 0)


def draft_edit(org: InMemoryOrg, *enrollments: Enrollment, **options: Any) -> Proposal:
    """Draft a change. ``add`` has the roles that people gain, and lets them enroll. ``remove`` has names."""
    config = remove_signers(policy_config_of(org.state.root, org.state.policy), options.pop("remove", set()))
    added = {name: {*roles, *config.people.get(name, ())} for name, roles in options.pop("add", {}).items()}
    config = replace(config, people={**config.people, **{name: frozenset(added[name]) for name in added}})
    edit = PolicyEditOptions(new_keys_for=frozenset(added), **options)
    proposal = draft_change(config, edit, enrollments, context_of(org), at=org.now)
    if edit.is_unattended:
        check_all_confirmed(
            find_unconfirmed_keys(proposal, org.state, org.store, enrollments, edit.confirmed), edit.confirmed
        )
    return proposal


def replies(name: str, *keys: Key) -> frozenset[Reply]:
    """Return the reply for one key, or for a signing key and an agent key."""
    return frozenset({Reply(name, joint_fingerprint(*keys) if keys[1:] else fingerprint(keys[0]))})


def with_signatures(org: InMemoryOrg, proposal: Proposal, by: str = "alice bob") -> Proposal:
    for label in by.split():
        proposal = sign_proposal(proposal, secret(label), org.state)
    return proposal


def apply_edit(org: InMemoryOrg, *enrollments: Enrollment, **options: Any) -> None:
    org.adopt(with_signatures(org, draft_edit(org, *enrollments, **options)))
