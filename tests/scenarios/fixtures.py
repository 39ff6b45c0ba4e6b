# SPDX-License-Identifier: Apache-2.0
"""Shared helpers for the scenario tests: a consumer, a team of three signers, and a key thief."""

from collections.abc import Sequence
from datetime import datetime
from typing import Any, Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.status_file import open_status
from quorumseal.kernel.verifier import VerificationInput, verify
from tests.harness.documents import (
    ARTIFACT,
    PolicyFixture,
    approval,
    log,
    names,
    need,
    request,
    revoked_keys,
    rule,
    sign,
    signer,
    subject,
)
from tests.harness.example_org import EVERY_ROLE, FIRST, ExampleOrg
from tests.harness.unchecked_log import UncheckedLog

VERIFIED: Final = "verified"
TEAM: Final = "erin sam rae"
PAIR: Final = (need("engineering", 2),)


def answer(acme: ExampleOrg, bundle: bytes, status: bytes | None = None, **trusting: Any) -> str:
    """Return a consumer's verification result. By default, a status file is required if one is given."""
    trust = replace(acme.trust, **{"status_required": status is not None, **trusting})
    inputs = VerificationInput(files=(ArtifactFile(path=ARTIFACT, sha256=subject().digest.sha256),))
    try:
        verify(bundle, trust, inputs, status=open_status(status, trust) if status else None, at=acme.now)
    except QuorumsealError as error:
        return error.code
    return VERIFIED


def team_of_three(witness_threshold: int = 1) -> ExampleOrg:
    """A release needs all three signers, a revocation or policy change needs two, and all are witnesses."""
    people = TEAM.split()
    root = replace(
        FIRST.root, quorum=(need("root", 2),), signers=tuple(signer(person, "root") for person in people)
    )
    policy = replace(
        FIRST.policy,
        signers=tuple(signer(f"{person} {person}/phone", "engineering") for person in people),
        rules=(
            rule(
                "release",
                [need("engineering", 3)],
                "engineering",
                requester_counts=True,
                veto=names("engineering"),
            ),
            rule("revoke", PAIR, "engineering", requester_counts=True),
        ),
        log=log(TEAM, witness_threshold),
    )
    return ExampleOrg(PolicyFixture.create_first(root, policy, TEAM))


def replace_sams_laptop(team: ExampleOrg, good_until: str) -> None:
    """Recover from the theft by having the two other signers sign a new root of trust and a new policy."""
    governance = team.log.governance
    team.witnesses = [witness for witness in team.witnesses if witness.laptop != "sam"]
    team.change(
        "erin rae",
        root=replace(
            governance.root, signers=tuple(signer(name, "root") for name in ("erin", "sam/2", "rae"))
        ),
        signers=governance.signers_with(signer("sam/2", "engineering")),
        log=log("erin sam/2 rae", governance.policy.log.threshold),
        revoked_keys=revoked_keys("sam sam/witness", good_until),
    )


def forged_bundle(governance: PolicyFixture, at: datetime, approvers: str, witnesses: str) -> bytes:
    """Forge a release with any date, as a thief who has the given keys, rita's key, and the log key."""
    private = UncheckedLog(governance, at)
    asked = request("rita", governance.policy, at)
    private.add(asked, sign(asked, "rita"), at)
    for by in approvers.split():
        private.add(asked, approval(by, asked, at, EVERY_ROLE, "scan"), at)
    private.commit(asked, at)
    private.cosign(witnesses, at)
    return private.bundle(asked)


def forged_status(
    governance: PolicyFixture, at: datetime, witnesses: str, outcomes: Sequence[Outcome]
) -> bytes:
    private = UncheckedLog(governance, at)
    entry = private.state(outcomes, at)
    private.cosign(witnesses, at)
    return private.status_file(entry, outcomes, at)
