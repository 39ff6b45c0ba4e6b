# SPDX-License-Identifier: Apache-2.0
"""An organization with three roles, whose coordinator and policy administrators may be hostile.

A release needs two of the engineers alice, amy, and ann, one of bob and bea from security, and one of the
release managers carol and cal. The member rita makes the requests. The servers eng-1, rel-1, and sec-1 can
hold key shares. As in ``InMemoryOrg``, alice, bob, and carol are the policy administrators and witnesses.
"""

from collections.abc import Iterator
from datetime import datetime, timedelta
from itertools import combinations, permutations
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Request
from quorumseal.replay.policy_lookup import all_policies
from quorumseal.statements.policy_settings import AgentKey, PolicySettings, SourceRepository, Target
from quorumseal.threshold.acceptance import check_accepted
from tests.harness.agents import code_of
from tests.harness.documents import START, approval, names, need, rule, sign, signer, subject
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key

HOLDERS: Final = ("eng-1", "rel-1", "sec-1")
ROLES: Final = "engineering security release"
APPROVERS: Final = {
    "alice": "engineering",
    "amy": "engineering",
    "ann": "engineering",
    "bob": "security",
    "bea": "security",
    "carol": "release",
    "cal": "release",
}
QUORUM: Final = "alice amy bob carol"
OUTSIDERS: Final = "mallory1 mallory2 mallory3 mallory4"
RULE: Final = rule(
    "release", (need("engineering", 2), need("security"), need("release")), "managers", veto=names("security")
)
_OTHER_RULES: Final = tuple(
    rule(action, (need("engineering"), need("security")), "managers")
    for action in ("revoke", "hold", "break-glass")
)
STAGING: Final = "registry.acme.example/ci/debug"
IMAGE: Final = replace(subject("widget-image", b"manifest"), uri=f"oci://{STAGING}:1")


def source(repository: str) -> tuple[SourceRepository, ...]:
    return (SourceRepository(product="widget", repository=repository),)


def image_target(location: str) -> tuple[Target, ...]:
    return (Target(name="image", product="widget", files=(), staging=STAGING, location=f"oci:{location}"),)


def sets_of_approvers() -> Iterator[tuple[str, ...]]:
    """Yield the 127 sets of approvers that are not empty."""
    for size in range(1, len(APPROVERS) + 1):
        yield from combinations(APPROVERS, size)


def is_real_quorum(people: tuple[str, ...], roles: dict[str, str]) -> bool:
    """Return whether four different people can fill the four seats. This uses none of the product's code."""
    seats = ("engineering", "engineering", "security", "release")
    return any(
        all(seat in roles[name].split() for seat, name in zip(seats, seated, strict=True))
        for seated in permutations(people, len(seats))
    )


class ThreeRoleOrg(InMemoryOrg):
    """The organization that this module describes."""

    def __init__(self, *, at: datetime = START) -> None:
        members = APPROVERS | {"rita": "managers"}
        signers = (
            *(signer(name, roles) for name, roles in members.items()),
            *(signer(name, "holders", machine=True) for name in HOLDERS),
        )
        agents = tuple(AgentKey(name=member.name, key=key(f"{member.name}/witness")) for member in signers)
        notes = PolicySettings(agents=agents).to_json()
        super().__init__(at=at, signers=signers, rules=(RULE, *_OTHER_RULES), notes=notes)

    def put(self, *changed: Signer, without: str = "") -> None:
        """Add or replace some signers, and remove the signers in ``without`` along with their agents."""
        replaced = names(without) | {member.name for member in changed}
        kept = (member for member in self.state.policy.signers if member.name not in replaced)
        agents = tuple(agent for agent in self.settings.agents if agent.name not in names(without))
        notes = replace(self.settings, agents=agents, unblocks=None).to_json()
        self.change(signers=(*kept, *changed), notes=notes)

    def add_outsiders(self) -> None:
        """Give every role to enough outsiders to fill every seat."""
        self.put(*(signer(name, ROLES) for name in OUTSIDERS.split()))

    def change_rule(self, **changes: Any) -> None:
        """Replace the release rule with ``RULE`` and these changes."""
        self.change(rules=(replace(RULE, **changes), *_OTHER_RULES))

    def remove_and_restore_bea(self) -> None:
        self.put(without="bea")
        self.put(signer("bea", "security"))

    def tighten_and_relax_rule(self) -> None:
        self.change_rule(quorum=(need("engineering", 3), *RULE.quorum[1:]))
        self.change_rule()

    def change_settings(self, **changes: Any) -> None:
        changes.setdefault("unblocks", None)
        self.change(notes=replace(self.settings, **changes).to_json())

    def commit(
        self,
        by: str = QUORUM,
        version: str = "1.0",
        *,
        requester: str = "rita",
        checks: str = "",
        **changes: Any,
    ) -> Request:
        """Log a witnessed release in which every key in ``by`` approves for every role that it may have.

        The coordinator's own checks are skipped. Those of the witnesses are not, so the approvals always form
        a quorum under the active policy.
        """
        request = self.draft(requester, version=version, **changes)
        self.force("statement", sign(request, requester).to_json(), request)
        return self.complete(request, by, checks)

    def complete(self, request: Request, by: str = QUORUM, checks: str = "") -> Request:
        """Do what ``commit`` does for a request that is already in the log."""
        for label in by.split():
            self.now += timedelta(seconds=1)  # Otherwise, two keys of one person would sign equal approvals.
            envelope = approval(label, request, self.now, f"{ROLES} everyone", checks)
            self.force("statement", envelope.to_json(), request)
        self.force("commit", None, request)
        self.force("status", {"head": self.state.witness_state.head})
        self.cosign_checkpoint()
        return request

    def stop(self, action: str = "revoke", version: str = "1.0") -> Request:
        """Revoke or hold a version."""
        return self.release(version, action, by="alice bob")


class AcceptingOrg(ThreeRoleOrg):
    """An organization with one holder, whose operator has accepted the first policy."""

    accepted = 0

    def accept(self) -> None:
        self.accepted = len(self.state.policy.history)

    def counts(self, request: Request) -> bool:
        policies = [logged.policy for logged in all_policies(self.store)][self.accepted :]
        ceremony = self.ceremony_state_of(request).ceremony
        code = code_of(lambda: check_accepted(ceremony, policies, self.state.blocked))
        assert code in (None, "share.unaccepted")
        return code is None
