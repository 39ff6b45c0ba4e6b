# SPDX-License-Identifier: Apache-2.0
"""The example organization: four approve a release, four of six govern, and two of three witness."""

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
FOUNDERS: Final = "alice bob carol dan"
"""Enough for a release, and for a policy."""
ROOT: Final = Root(
    organisation="acme",
    quorum=(need("root", 4),),
    signers=tuple(signer(each, "root") for each in ("alice", "bob", "carol", "dan", "erin", "frank")),
)
FIRST: Final = PolicyFixture.found(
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
    FOUNDERS,
)


class ExampleOrg:
    """People, a log and honest witnesses.  The log takes whatever it is given, so witnesses may stop."""

    def __init__(self, first: PolicyFixture = FIRST) -> None:
        self.now, self.log, self.trust = START, UncheckedLog(first, START), first.trust()
        laptops = (witness.name.partition("/")[2] for witness in first.policy.log.witnesses)
        self.witnesses = [HonestWitness(laptop, first.root.digest) for laptop in laptops]
        self._reader = HonestWitness("coordinator", first.root.digest)

    def ask(self, by: str = "rita", action: str = "release", **changes: Any) -> Request:
        self.now += MINUTE
        asked = request(by, self.log.governance.policy, self.now, action, **changes)
        self.log.add(asked, sign(asked, by), self.now)
        return asked

    def approve(self, asked: Request, labels: str, roles: str = EVERY_ROLE, checks: str = "scan") -> Request:
        for by in labels.split():
            self.log.add(asked, approval(by, asked, self.now, roles, checks), self.now)
        return asked

    def reject(self, asked: Request, by: str, roles: str = EVERY_ROLE) -> Request:
        self.log.add(asked, rejection(by, asked, self.now, roles), self.now)
        return asked

    def commit(self, asked: Request) -> bytes:
        """Commit, let the witnesses look, and return the bundle."""
        self.log.commit(asked, self.now)
        self.look()
        return self.log.bundle(asked)

    def release(
        self, labels: str = FOUNDERS, by: str = "rita", action: str = "release", **changes: Any
    ) -> bytes:
        return self.commit(self.approve(self.ask(by, action, **changes), labels))

    def change(self, by: str = FOUNDERS, **changes: Any) -> None:
        """Adopt the next policy, which has seen all outcomes."""
        self.log.adopt(self.log.governance.next(by, **{"seen": self.head(), **changes}), self.now)
        self.look()

    def look(self) -> list[bool]:
        return [witness.look(self.log, self.now) for witness in self.witnesses]

    def outcomes(self) -> tuple[Outcome, ...]:
        assert self._reader.look(self.log.fork(), self.now), self._reader.error
        assert self._reader.ledger is not None
        return self._reader.ledger.outcomes

    def head(self) -> str:
        return heads_of(self.outcomes())[-1]

    def status(self) -> bytes:
        """Return a true status file of now."""
        outcomes = self.outcomes()
        entry = self.log.state(outcomes, self.now)
        self.look()
        return self.log.status_file(entry, outcomes, self.now)
