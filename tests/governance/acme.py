# SPDX-License-Identifier: Apache-2.0
"""The people of ``tests.stage.office``, founded from a ``policy.toml``."""

from collections.abc import Callable
from typing import Any, Final

import pytest

from quorumseal.governance.changes import Wishes, draft_change
from quorumseal.governance.founding import draft_founding
from quorumseal.governance.memory import Memory, recall
from quorumseal.governance.mistakes import PolicyError
from quorumseal.governance.plan import plan_of
from quorumseal.kernel.documents import write_payload
from quorumseal.rules.proposals import Enrolment, Proposal, sign_proposal
from quorumseal.value import replace
from tests.stage.documents import START
from tests.stage.keys import key, owner, secret
from tests.stage.office import Office

FILE: Final = """
organisation = "acme"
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
lasts = "2d"
[terms]
turns = ["engineering", "security"]
[calendar]
holidays = [2027-05-01]
"""
JOINED: Final = ("alice", "bob", "carol", "ci", "dan", "rita")


def enrolment(label: str, *, agent: str = "", voucher: str = "", **changes: Any) -> Enrolment:
    """``carol/2`` is her next laptop."""
    usual = Enrolment(
        organisation="acme",
        name=owner(label),
        key=key(label),
        agent_key=key(agent or f"{label}/witness"),
        voucher=key(voucher or f"{label}/invitation"),
    )
    return replace(usual, **changes)


def first_proposal(file: str = FILE) -> Proposal:
    return draft_founding(file, [*map(enrolment, JOINED)], origin="acme/1", log_key=key("log"), at=START)


def with_policy(proposal: Proposal, **changes: Any) -> Proposal:
    return replace(proposal, policy_payload=write_payload(replace(proposal.policy, **changes)))


def refusal_of(work: Callable[[], object]) -> str:
    with pytest.raises(PolicyError) as caught:
        work()
    return str(caught.value)


class GovernedOffice(Office):
    def __init__(self, file: str = FILE) -> None:
        first = first_proposal(file)
        assert first.root is not None
        super().__init__(
            first.root,
            **{each: getattr(first.policy, each) for each in ("signers", "rules", "log", "notes", "expires")},
        )

    @property
    def memory(self) -> Memory:
        """What a signer with a new laptop knows, who has only the witnesses' evidence of earlier times."""
        return recall(self.state, self.store, lambda _: 0)

    def wish(self, *enrolments: Enrolment, **wishes: Any) -> Proposal:
        plan = plan_of(self.state.root, self.state.policy)
        return draft_change(plan, Wishes(**wishes), enrolments, self.memory, at=self.now)

    def signed(self, proposal: Proposal, by: str = "alice bob") -> Proposal:
        for label in by.split():
            proposal = sign_proposal(proposal, secret(label), self.state)
        return proposal

    def grant(self, *enrolments: Enrolment, **wishes: Any) -> None:
        self.adopt(self.signed(self.wish(*enrolments, **wishes)))
