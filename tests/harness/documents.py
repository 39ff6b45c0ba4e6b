# SPDX-License-Identifier: Apache-2.0
"""Roots, policies and statements in few words.  Lists of names and labels are written with spaces."""

import hashlib
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final, TypeVar

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import NOTHING, Predicate, Sha256, Subject, write_payload
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.policy import Action, LogConfig, Policy, RevokedKey, Root, Rule, Witness
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Approval, Rejection, Request
from quorumseal.kernel.trust import TrustFile
from quorumseal.proofs.signatures.dsse import Envelope, join_envelopes, sign_payload
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.keys import key, owner, secret

START: Final = datetime(2027, 1, 4, 9, tzinfo=UTC)
MINUTE, HOUR, DAY = timedelta(minutes=1), timedelta(hours=1), timedelta(days=1)
ARTIFACT, GOOD = "widget.tar.gz", b"good\n"

_Predicate = TypeVar("_Predicate", bound=Predicate)


def names(text: str) -> frozenset[str]:
    return frozenset(text.split())


def signer(labels: str, roles: str, *, machine: bool = False) -> Signer:
    keys = labels.split()
    return Signer(name=owner(keys[0]), machine=machine, roles=names(roles), keys=tuple(map(key, keys)))


def need(role: str, threshold: int = 1, checks: str = "") -> RoleRequirement:
    return RoleRequirement(role=role, threshold=threshold, checks=names(checks))


def rule(action: str, quorum: Sequence[RoleRequirement], requesters: str, **changes: Any) -> Rule:
    """Return a rule for widget and gadget; a temporary one lasts three days, and its requester counts."""
    is_temporary = Action(action).is_temporary
    usual = Rule(
        action=Action(action),
        products=names("widget gadget"),
        requesters=names(requesters),
        requester_counts=is_temporary,
        quorum=tuple(quorum),
        veto=frozenset(),
        waivable=frozenset(),
        lasts=3 * DAY if is_temporary else None,
    )
    return replace(usual, **changes)


def log(
    witnesses: str, threshold: int = 1, *, origin: str = "log.acme.example/1", by: str = "log"
) -> LogConfig:
    """The witness ``alice`` has the key ``alice/witness``; ``alice/2`` is her next laptop."""
    listed = tuple(Witness(name=witness_name(each), key=key(f"{each}/witness")) for each in witnesses.split())
    return LogConfig(origin=origin, key=key(by), witnesses=listed, threshold=threshold)


def witness_name(laptop: str) -> str:
    return f"acme.example/{laptop}"


def revoked_keys(labels: str, good_until: str = FIRST_HEAD) -> tuple[RevokedKey, ...]:
    return tuple(RevokedKey(id=key(each).id, good_until=good_until) for each in labels.split())


def subject(name: str = ARTIFACT, content: bytes = GOOD) -> Subject:
    return Subject(name=name, digest=Sha256(sha256=hashlib.sha256(content).digest()))


def with_digest(draft: _Predicate) -> _Predicate:
    return replace(draft, digest=digest_of(write_payload(draft)))


def sign(document: Predicate, labels: str, subjects: Sequence[Subject] = NOTHING) -> Envelope:
    payload = write_payload(document, subjects)
    return join_envelopes(sign_payload(payload, secret(each)) for each in labels.split())


class PolicyFixture(Frozen):
    """A policy with its chain of roots, signed by whoever was named: nothing is checked."""

    root: Root
    policy: Policy
    signed: SignedPolicy

    @classmethod
    def found(cls, root: Root, policy: Policy, by: str) -> "PolicyFixture":
        return cls._of(with_digest(root), (sign(root, by),), policy, by)

    def next(
        self, by: str, *, root: Root | None = None, root_by: str = "", **changes: Any
    ) -> "PolicyFixture":
        """Return the next policy; with ``root``, under a next root that ``root_by`` or else ``by`` sign."""
        policy = replace(self.policy, **{"history": self.policy.lineage, **changes})
        if root is None:
            return self._of(self.root, self.signed.roots, policy, by)
        root = with_digest(replace(root, previous=self.root.digest))
        return self._of(root, (*self.signed.roots, sign(root, root_by or by)), policy, by)

    @classmethod
    def _of(cls, root: Root, roots: tuple[Envelope, ...], draft: Policy, by: str) -> "PolicyFixture":
        policy = with_digest(replace(draft, root=root.digest))
        return cls(root=root, policy=policy, signed=SignedPolicy(roots=roots, policy=sign(policy, by)))

    def signers_with(self, *changed: Signer, without: str = "") -> tuple[Signer, ...]:
        gone = names(without) | {each.name for each in changed}
        return (*(each for each in self.policy.signers if each.name not in gone), *changed)

    def trust(self, **changes: Any) -> TrustFile:
        usual = TrustFile(
            organisation=self.root.organisation,
            root=self.root.digest,
            status_required=False,
            max_signed_age=7 * DAY,
            max_witnessed_age=30 * DAY,
        )
        return replace(usual, **changes)


def request(by: str, policy: Policy, at: datetime, action: str = "release", **changes: Any) -> Request:
    """Return a request about widget 1.0, which is open for a week; ``sign`` signs it."""
    usual = Request(
        signer=owner(by),
        signed_at=at,
        policy=policy.digest,
        action=Action(action),
        product="widget",
        version="1.0",
        artifacts=(subject(),),
        expires=at + 7 * DAY,
        waivers=frozenset(),
        lifts=frozenset(),
    )
    return with_digest(replace(usual, **changes))


def approval(by: str, asked: Request, at: datetime, roles: str, checks: str = "", **changes: Any) -> Envelope:
    said = Approval(
        signer=owner(by), signed_at=at, request=asked.digest, roles=names(roles), checks=names(checks)
    )
    return sign(replace(said, **changes), by, asked.approval_subjects)


def rejection(by: str, asked: Request, at: datetime, roles: str) -> Envelope:
    return sign(Rejection(signer=owner(by), signed_at=at, request=asked.digest, roles=names(roles)), by)
