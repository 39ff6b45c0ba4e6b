# SPDX-License-Identifier: Apache-2.0
"""The organization that the cases use. It is minimal, because every bundle contains its root and policy."""

from typing import Any, Final

from conformance.generator.edits import Edit, unchanged
from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD
from quorumseal.kernel.policy import Policy, Root
from quorumseal.kernel.root_chain import SignedPolicy
from quorumseal.kernel.signers import Signer
from quorumseal.proofs.signatures.dsse import Envelope, join_envelopes, sign_payload
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.documents import DAY, START, PolicyFixture, log, names, need, rule, signer
from tests.harness.keys import secret

YEAR: Final = 365 * DAY
ELSEWHERE: Final = digest_of(b"something else")
GOVERNORS: Final = "alice bob"
ROLES: Final = "engineering security"
ASKERS: Final = "engineering managers"
PAIR: Final = (need("engineering"), need("security"))
RELEASE: Final = rule(
    "release",
    (need("engineering"), need("security", 1, "scan")),
    ASKERS,
    veto=names("security"),
    waivable=names("scan"),
)
REVOKE: Final = rule("revoke", PAIR, ASKERS)
BREAK_GLASS: Final = rule("break-glass", PAIR, ASKERS, veto=names("engineering"))
HOLD: Final = rule("hold", PAIR, ASKERS)


def root_of(*signers: Signer | str, threshold: int = 2) -> Root:
    """Build a root of trust. A string is the key label of a person with the role ``root``."""
    listed = tuple(signer(member, "root") if isinstance(member, str) else member for member in signers)
    return Root(organization="acme", quorum=(need("root", threshold),), signers=listed)


ROOT: Final = root_of("alice", "bob", "carol")
NEWCOMERS: Final = root_of("dan", "erin")
POLICY: Final = Policy(
    root=FIRST_HEAD,
    history=(),
    seen=FIRST_HEAD,
    expires=START + YEAR,
    signers=(
        signer("alice", "engineering"),
        signer("bob", "engineering"),
        signer("carol", "security"),
        signer("rita", "managers"),
    ),
    rules=(RELEASE,),
    log=log("alice carol"),
    revoked_keys=(),
    release_keys=(),
)
FIRST: Final = PolicyFixture.create_first(ROOT, POLICY, GOVERNORS)


def initial_policy(*signers: Signer, root: Root = ROOT, by: str = GOVERNORS, **changes: Any) -> PolicyFixture:
    """Return a variant of the initial policy. Each given signer is added, or replaces a namesake."""
    return PolicyFixture.create_first(
        root, replace(POLICY, **{"signers": FIRST.signers_with(*signers), **changes}), by
    )


SMALLEST: Final = initial_policy(
    root=root_of("alice", threshold=1),
    by="alice",
    signers=(signer("alice", "engineering"), signer("rita", "managers")),
    rules=(rule("release", (need("engineering"),), "managers"),),
    log=log("alice"),
)
"""A policy for cases that do not test the quorum: alice alone administers, approves, and witnesses."""


def signed(payload: bytes, labels: str) -> Envelope:
    return join_envelopes(sign_payload(payload, secret(label)) for label in labels.split())


def rewritten(
    *, root: Edit = unchanged, policy: Edit = unchanged, of: PolicyFixture = FIRST
) -> PolicyFixture:
    """Return an initial policy whose payloads were edited before the policy administrators signed them."""
    by = GOVERNORS if of.root == FIRST.root else "alice"
    root_payload = root(of.signed.roots[0].payload)
    root_digest = digest_of(root_payload)
    payload = policy(of.signed.policy.payload.replace(of.root.digest.encode(), root_digest.encode()))
    return PolicyFixture(
        root=replace(of.root, digest=root_digest),
        policy=replace(of.policy, digest=digest_of(payload)),
        signed=SignedPolicy(roots=(signed(root_payload, by),), policy=signed(payload, by)),
    )


def with_roots(governance: PolicyFixture, *roots: Envelope) -> PolicyFixture:
    return replace(governance, signed=replace(governance.signed, roots=roots))
