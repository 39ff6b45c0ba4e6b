# SPDX-License-Identifier: Apache-2.0
"""A builder for scenarios, each of which is a log's history and the files that a consumer receives.

Nothing is validated here. The log accepts every entry and the witnesses cosign every checkpoint, so that a
scenario can describe an attack.
"""

import json
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Final, Self

from conformance.generator.edits import Edit, alter, unchanged
from conformance.generator.organization import (
    BREAK_GLASS,
    FIRST,
    GOVERNORS,
    HOLD,
    RELEASE,
    REVOKE,
    ROLES,
    SMALLEST,
    initial_policy,
    signed,
)
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import write_file, write_payload
from quorumseal.kernel.entries import Entry, Outcome, Revocation, heads_of
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import decode_base64
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.documents import (
    ARTIFACT,
    DAY,
    GOOD,
    MINUTE,
    START,
    PolicyFixture,
    approval,
    rejection,
    request,
)
from tests.harness.keys import key
from tests.harness.unchecked_log import UncheckedLog

ACCEPTED = "accepted"
USAGE = "usage"
POST_QUANTUM = "post-quantum"
CLASSICAL = "classical"
"""Like ``ACCEPTED``, but the case also states the value of ``post_quantum`` (V8)."""
BUNDLE = "bundle.json"
STATUS = "status.json"
TRUST = "trust.json"
KEPT_STATUS = "trust.status.json"
SKEW = 5 * MINUTE
WEEK = 7 * DAY
TICK = timedelta(milliseconds=1)
SECOND = timedelta(seconds=1)


class Scene(Frozen, eq=False):
    """An immutable scenario. Each step returns a new scene.

    Time advances only through ``wait``, so the steps show exactly how close a case is to a time limit.
    """

    log: UncheckedLog
    pinned: str
    asked: Request
    """The most recent request, to which the following steps apply."""
    released: Request
    """The request in the consumer's bundle."""
    files: Mapping[str, bytes]
    words: tuple[str, ...] = (ARTIFACT, "--trust", TRUST, "--bundle", BUNDLE)
    now: datetime = START
    time: str = ""
    """The exact text of the ``--at`` option, for cases that test its format."""
    outcomes: tuple[Outcome, ...] = ()
    earlier: tuple[Entry, ...] = ()
    """The entries of earlier logs."""

    @property
    def head(self) -> str:
        return heads_of(self.outcomes)[-1]

    def wait(self, time: timedelta) -> Self:
        return replace(self, now=self.now + time)

    # Ceremonies.

    def ask(self, by: str = "rita", action: str = "release", edit: Edit = unchanged, **changes: Any) -> Self:
        draft = replace(request(by, self.log.governance.policy, self.now, action), **changes)
        payload = edit(write_payload(draft))
        return replace(self, asked=replace(draft, digest=digest_of(payload))).add(signed(payload, by))

    def approve(self, labels: str, roles: str = ROLES, checks: str = "scan", edit: Edit = unchanged) -> Self:
        scene = self
        for by in labels.split():
            scene = scene.add(signed(edit(approval(by, self.asked, self.now, roles, checks).payload), by))
        return scene

    def reject(self, by: str, roles: str = ROLES, edit: Edit = unchanged) -> Self:
        return self.add(signed(edit(rejection(by, self.asked, self.now, roles).payload), by))

    def add(self, statement: Envelope) -> Self:
        return self.write("statement", body=statement.to_json())

    def write(self, kind: str, **changes: Any) -> Self:
        """Append a log entry. A statement, commit, or abort belongs to the most recent request's ceremony."""
        ceremony = self.asked.digest if kind in ("statement", "commit", "abort") else None
        log = self.log.fork()
        entry = log.append(replace(self.log.fork().write(kind, self.now, ceremony), **changes))
        if ceremony:  # This applies even if the entry itself names a different request.
            log.ceremonies[ceremony] = (*self.log.ceremonies.get(ceremony, ()), entry)
        return replace(self, log=log)

    def commit(self, witnesses: str = "alice", **changes: Any) -> Self:
        """Commit the request. The consumer receives its bundle, unless it is a revocation or a hold."""
        scene = self.write("commit", **changes)
        asked = self.asked
        revocation = Revocation(
            product=asked.product,
            version=asked.version,
            artifacts=frozenset(subject.digest.sha256 for subject in asked.artifacts),
            until=asked.signed_at + 3 * DAY if asked.action == "hold" else None,
        )
        revokes = asked.action in ("revoke", "hold")
        outcome = Outcome(commit=scene.log.entries[-1].digest, revocation=revocation if revokes else None)
        scene = replace(scene, outcomes=(*self.outcomes, outcome))
        return scene if revokes else scene.cosign(witnesses)

    def cosign(self, witnesses: str) -> Self:
        """Add cosignatures from these witnesses, and give the consumer the most recent request's bundle."""
        log = self.log.fork()
        log.cosign(witnesses, self.now)
        return replace(self, log=log, released=self.asked).having({BUNDLE: log.bundle(self.asked)})

    def release(
        self, labels: str = "alice carol", by: str = "rita", action: str = "release", **changes: Any
    ) -> Self:
        return self.ask(by, action, **changes).approve(labels).commit()

    # Policies and statuses.

    def adopt(self, governance: PolicyFixture, inherited: Sequence[Outcome] = ()) -> Self:
        by = _log_label(governance)
        if governance.policy.log.origin == self.log.checkpoint.origin:
            log = self.log.fork()
            log.by = by
            log.adopt(governance, self.now, inherited)
            return replace(self, log=log)
        log = UncheckedLog(governance, self.now, by=by, inherited=inherited)
        return replace(self, log=log, outcomes=tuple(inherited), earlier=(*self.earlier, *self.log.entries))

    def change(self, by: str = GOVERNORS, **changes: Any) -> Self:
        """Adopt the next version of the policy, which records all outcomes so far."""
        return self.adopt(self.log.governance.next(by, **{"seen": self.head, **changes}))

    def listing(self, *outcomes: Outcome) -> Self:
        """Make the coordinator report these outcomes from now on."""
        return replace(self, outcomes=outcomes)

    def status(self, witnesses: str = "alice", **changes: Any) -> Self:
        """Give the consumer a current status file, which the consumer passes to the verifier."""
        scene = self.write(changes.pop("kind", "status"), **{"body": {"head": self.head}, **changes})
        scene.log.cosign(witnesses, self.now)
        data = scene.log.status_file(scene.log.entries[-1], self.outcomes, self.now)
        return scene.having_status(data)

    def sign_status(self, edit: Edit, by: str = "log") -> Self:
        """Edit the status file's payload, and sign it again with the key ``by``."""

        def sign(envelope: Mapping[str, str]) -> object:
            return signed(edit(decode_base64(envelope["payload"])), by).to_json()

        return self.edit(STATUS, alter("status", sign))

    def with_recent(self, other: Scene) -> Self:
        """Add the last ceremony of ``other`` to the status file's recent ceremonies."""
        entries = [entry.to_json() for entry in other.log.ceremonies[other.asked.digest]]
        return self.sign_status(alter("predicate.recent", lambda known: [*known, {"entries": entries}]))

    # The consumer.

    def having(self, files: Mapping[str, bytes], *, without: str = "") -> Self:
        kept = {name: data for name, data in self.files.items() if name not in without.split()}
        return replace(self, files={**kept, **files})

    def having_status(self, data: bytes) -> Self:
        named = self if "--status" in self.words else self.option("--status", STATUS)
        return named.having({STATUS: data})

    def status_of(self, other: Scene) -> Self:
        return self.having_status(other.files[STATUS])

    def edit(self, name: str, edit: Edit) -> Self:
        return self.having({name: edit(self.files[name])})

    def trusting(self, **fields: object) -> Self:
        return self.edit(TRUST, lambda data: json.dumps({**json.loads(data), **fields}, indent=2).encode())

    def option(self, *words: str) -> Self:
        return self.typing(*self.words, *words)

    def typing(self, *words: str) -> Self:
        return replace(self, words=words)


type Table = Mapping[tuple[str, str], Mapping[str, Scene]]
"""Scenes by rule and verdict, then by description. A verdict is an error code or a constant from above."""


def _log_label(governance: PolicyFixture) -> str:
    """Return the label of the key that signs for a policy's log."""
    listed = governance.policy.log.key
    return next((label for label in ("log/2", "log/hybrid") if key(label) == listed), "log")


def under(governance: PolicyFixture) -> Scene:
    """Start a log under this policy. The consumer has the file of widget 1.0, and pins the oldest root."""
    pinned = digest_of(governance.signed.roots[0].payload)
    usual = request("rita", governance.policy, START)
    files = {ARTIFACT: GOOD, TRUST: write_file(governance.trust(root=pinned))}
    log = UncheckedLog(governance, START, by=_log_label(governance))
    return Scene(log=log, pinned=pinned, asked=usual, released=usual, files=files)


BEGUN: Final = under(FIRST)
ASKED: Final = BEGUN.ask()
APPROVED: Final = ASKED.approve("alice carol")
RELEASED: Final = APPROVED.commit()
PREPARED: Final = under(initial_policy(rules=(RELEASE, REVOKE, BREAK_GLASS, HOLD)))
"""A scene whose policy has a rule for every action."""
SMALL: Final = under(SMALLEST)
SMALL_RELEASE: Final = SMALL.release("alice")
