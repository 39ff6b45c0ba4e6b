# SPDX-License-Identifier: Apache-2.0
"""Builders for roots of trust, policies, and statements, with defaults that keep tests short.

A list of names, roles, or key labels is passed as one space-separated string. Where a function accepts
``changes``, those keyword arguments override fields of the result.
"""

import hashlib
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import NOTHING, Predicate, Sha256, Subject, write_payload
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.policy import Action, LogConfig, Policy, RevokedKey, Root, Rule, Witness
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.signers import Signer
from quorumseal.kernel.statements import Approval, Rejection, Request
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.proofs.signatures.dsse import Envelope, join_envelopes, sign_payload
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.keys import key, owner, secret

START: Final = datetime(2027, 1, 4, 9, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
DAY = timedelta(days=1)
ARTIFACT = "widget.tar.gz"
GOOD = b"good\n"


def names(text: str) -> frozenset[str]:
    return frozenset(text.split())


def signer(labels: str, roles: str, *, machine: bool = False) -> Signer:
    """Return a signer who has the keys with these labels. The first label determines the signer's name."""
    keys = labels.split()
    return Signer(name=owner(keys[0]), machine=machine, roles=names(roles), keys=tuple(map(key, keys)))


def need(role: str, threshold: int = 1, checks: str = "") -> RoleRequirement:
    """Return a requirement for ``threshold`` approvals from a role, which must include these checks."""
    return RoleRequirement(role=role, threshold=threshold, checks=names(checks))


def rule(action: str, quorum: Sequence[RoleRequirement], requesters: str, **changes: Any) -> Rule:
    """Return a rule for the products widget and gadget.

    If the action is temporary (a hold or a break-glass release), it lasts three days, and the requester
    counts toward the quorum.
    """
    is_temporary = Action(action).is_temporary
    usual = Rule(
        action=Action(action),
        products=names("widget gadget"),
        requesters=names(requesters),
        requester_counts=is_temporary,
        quorum=tuple(quorum),
        veto=frozenset(),
        waivable=frozenset(),
        duration=3 * DAY if is_temporary else None,
    )
    return replace(usual, **changes)


def log(
    witnesses: str, threshold: int = 1, *, origin: str = "log.acme.example/1", by: str = "log"
) -> LogConfig:
    """Return a log configuration with these witnesses, whose log key has the label ``by``.

    The witness ``alice`` uses the key ``alice/witness``. A label such as ``alice/2`` means her second laptop.
    """
    listed = tuple(
        Witness(name=witness_name(laptop), key=key(f"{laptop}/witness")) for laptop in witnesses.split()
    )
    return LogConfig(origin=origin, key=key(by), witnesses=listed, threshold=threshold)


def witness_name(laptop: str) -> str:
    return f"acme.example/{laptop}"


def revoked_keys(labels: str, good_until: str = FIRST_HEAD) -> tuple[RevokedKey, ...]:
    return tuple(RevokedKey(id=key(label).id, good_until=good_until) for label in labels.split())


def subject(name: str = ARTIFACT, content: bytes = GOOD) -> Subject:
    """Return the name and digest of an artifact with this content."""
    return Subject(name=name, digest=Sha256(sha256=hashlib.sha256(content).digest()))


def with_digest[T: Predicate](draft: T) -> T:
    """Return a copy of the document whose ``digest`` matches its current content."""
    return replace(draft, digest=digest_of(write_payload(draft)))


def sign(document: Predicate, labels: str, subjects: Sequence[Subject] = NOTHING) -> Envelope:
    """Return an envelope that contains the document and a signature by each of the labeled keys."""
    payload = write_payload(document, subjects)
    return join_envelopes(sign_payload(payload, secret(label)) for label in labels.split())


class PolicyFixture(Frozen):
    """A signed policy with its chain of roots. Nothing checks that the signatures satisfy a quorum."""

    root: Root
    policy: Policy
    signed: SignedPolicy

    @classmethod
    def create_first(cls, root: Root, policy: Policy, by: str) -> PolicyFixture:
        """Return an organization's first root and policy, both signed by the keys in ``by``."""
        return cls._of(with_digest(root), (sign(root, by),), policy, by)

    def next(self, by: str, *, root: Root | None = None, root_by: str = "", **changes: Any) -> PolicyFixture:
        """Return the next policy, signed by the keys in ``by``.

        If ``root`` is given, it becomes the next root of trust, signed by ``root_by`` or, by default, ``by``.
        """
        policy = replace(self.policy, **{"history": self.policy.lineage, **changes})
        if root is None:
            return self._of(self.root, self.signed.roots, policy, by)
        root = with_digest(replace(root, previous=self.root.digest))
        return self._of(root, (*self.signed.roots, sign(root, root_by or by)), policy, by)

    @classmethod
    def _of(cls, root: Root, roots: tuple[Envelope, ...], draft: Policy, by: str) -> PolicyFixture:
        policy = with_digest(replace(draft, root=root.digest))
        return cls(root=root, policy=policy, signed=SignedPolicy(roots=roots, policy=sign(policy, by)))

    def signers_with(self, *changed: Signer, without: str = "") -> tuple[Signer, ...]:
        """Return the policy's signers, with ``changed`` added or replaced and ``without`` removed."""
        gone = names(without) | {signer.name for signer in changed}
        return (*(signer for signer in self.policy.signers if signer.name not in gone), *changed)

    def trust(self, **changes: Any) -> TrustFile:
        """Return a trust file that pins this root of trust."""
        usual = TrustFile(
            organization=self.root.organization,
            root=self.root.digest,
            status_required=False,
            max_signed_age=7 * DAY,
            max_witnessed_age=30 * DAY,
        )
        return replace(usual, **changes)


def request(by: str, policy: Policy, at: datetime, action: str = "release", **changes: Any) -> Request:
    """Return an unsigned request for widget 1.0 that expires after a week. Use ``sign`` to sign it."""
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
    """Return an approval of the request, signed with the key that has the label ``by``."""
    said = Approval(
        signer=owner(by), signed_at=at, request=asked.digest, roles=names(roles), checks=names(checks)
    )
    return sign(replace(said, **changes), by, asked.approval_subjects)


def rejection(by: str, asked: Request, at: datetime, roles: str, **changes: Any) -> Envelope:
    """Return a rejection of the request, signed with the key that has the label ``by``."""
    return sign(
        Rejection(signer=owner(by), signed_at=at, request=asked.digest, roles=names(roles), **changes), by
    )
