# SPDX-License-Identifier: Apache-2.0
"""An example organization whose log accepts any entry, for testing verifiers and witnesses.

A release needs four approvals, a policy needs four of the six policy administrators, and a checkpoint needs
two of the three witnesses.
"""

from typing import Any, Final

from quorumseal.kernel.entries import FIRST_HEAD, Outcome, heads_of
from quorumseal.kernel.policy import Policy, ReleaseKey, Root
from quorumseal.kernel.statements import Request
from tests.harness.documents import (
    DAY,
    MINUTE,
    START,
    PolicyFixture,
    approval,
    log,
    names,
    need,
    rejection,
    request,
    rule,
    sign,
    signer,
)
from tests.harness.keys import key
from tests.harness.unchecked_log import HonestWitness, UncheckedLog

EVERY_ROLE: Final = "engineering security release managers"
FOUR: Final = (need("engineering", 2), need("security", 1, "scan"), need("release"))
TWO: Final = (need("engineering"), need("security"))
INITIAL_SIGNERS: Final = "alice bob carol dan"
"""Four members whose signatures are enough to approve a release or to sign a policy."""
ROOT: Final = Root(
    organization="acme",
    quorum=(need("root", 4),),
    signers=tuple(signer(name, "root") for name in ("alice", "bob", "carol", "dan", "erin", "frank")),
)
FIRST: Final = PolicyFixture.create_first(
    ROOT,
    Policy(
        root=FIRST_HEAD,
        history=(),
        seen=FIRST_HEAD,
        expires=START + 365 * DAY,
        signers=(
            signer("alice alice/stick alice/p256 alice/p256-stick", "engineering"),
            signer("bob bob/phone", "engineering"),
            signer("erin erin/phone", "engineering"),
            signer("carol carol/phone", "security"),
            signer("dan", "security release"),
            signer("frank frank/phone", "release"),
            signer("rita", "managers"),
            signer("ci", "managers security", machine=True),
        ),
        rules=(
            rule("release", FOUR, EVERY_ROLE, veto=names("security"), waivable=names("scan")),
            rule("revoke", FOUR, EVERY_ROLE),
            rule("break-glass", TWO, EVERY_ROLE, veto=names(EVERY_ROLE)),
            rule("hold", TWO, EVERY_ROLE),
        ),
        log=log("alice carol frank", 2),
        revoked_keys=(),
        release_keys=(ReleaseKey(key=key("release-key"), products=names("widget")),),
    ),
    INITIAL_SIGNERS,
)


class ExampleOrg:
    """An organization with an ``UncheckedLog`` and honest witnesses, which will not cosign an invalid log."""

    def __init__(self, first: PolicyFixture = FIRST) -> None:
        self.now = START
        self.log = UncheckedLog(first, START)
        self.trust = first.trust()
        laptops = (witness.name.partition("/")[2] for witness in first.policy.log.witnesses)
        self.witnesses = [HonestWitness(laptop, first.root.digest) for laptop in laptops]
        self._reader = HonestWitness("coordinator", first.root.digest)

    def submit_request(self, by: str = "rita", action: str = "release", **changes: Any) -> Request:
        """Advance the clock by a minute, append a signed request to the log, and return the request."""
        self.now += MINUTE
        asked = request(by, self.log.governance.policy, self.now, action, **changes)
        self.log.add(asked, sign(asked, by), self.now)
        return asked

    def approve(self, asked: Request, labels: str, roles: str = EVERY_ROLE, checks: str = "scan") -> Request:
        """Append an approval by each of the labeled keys, and return the request."""
        for by in labels.split():
            self.log.add(asked, approval(by, asked, self.now, roles, checks), self.now)
        return asked

    def reject(self, asked: Request, by: str, roles: str = EVERY_ROLE) -> Request:
        self.log.add(asked, rejection(by, asked, self.now, roles), self.now)
        return asked

    def commit(self, asked: Request) -> bytes:
        """Append the request's commit entry, have the witnesses check the log, and return the bundle."""
        self.log.commit(asked, self.now)
        self.run_witnesses()
        return self.log.bundle(asked)

    def release(
        self, labels: str = INITIAL_SIGNERS, by: str = "rita", action: str = "release", **changes: Any
    ) -> bytes:
        """Request, approve, and commit an action, and return its bundle."""
        return self.commit(self.approve(self.submit_request(by, action, **changes), labels))

    def change(self, by: str = INITIAL_SIGNERS, **changes: Any) -> None:
        """Adopt the next policy, whose ``seen`` field covers all outcomes so far unless it is overridden."""
        self.log.adopt(self.log.governance.next(by, **{"seen": self.head(), **changes}), self.now)
        self.run_witnesses()

    def run_witnesses(self) -> list[bool]:
        """Have each witness check and cosign the log. Return whether each witness accepted the log."""
        return [witness.check_and_cosign(self.log, self.now) for witness in self.witnesses]

    def outcomes(self) -> tuple[Outcome, ...]:
        """Return the outcomes that an honest witness derives from the log."""
        assert self._reader.check_and_cosign(self.log.fork(), self.now), self._reader.error
        assert self._reader.ledger is not None
        return self._reader.ledger.outcomes

    def head(self) -> str:
        """Return the head of the hash chain of outcomes."""
        return heads_of(self.outcomes())[-1]

    def status(self) -> bytes:
        """Append a status entry, and return an accurate status file for the current time."""
        outcomes = self.outcomes()
        entry = self.log.state(outcomes, self.now)
        self.run_witnesses()
        return self.log.status_file(entry, outcomes, self.now)
