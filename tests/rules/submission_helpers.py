# SPDX-License-Identifier: Apache-2.0
"""Helpers that submit statements, and check that errors are predictable and leave the log unchanged."""

from collections.abc import Callable
from typing import Any

from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status_file import open_status
from quorumseal.kernel.verifier import VerificationInput, verify
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.replay.statement_checks import read_statement
from quorumseal.rules.admission import check_admissible
from tests.harness.documents import approval, rejection, sign
from tests.harness.in_memory_org import POLICY, ROLES, SETTINGS, InMemoryOrg
from tests.harness.keys import key
from tests.kernel.results import OK, answer


def attempt[**P](org: InMemoryOrg, act: Callable[P, object], *args: P.args, **named: P.kwargs) -> str:
    size = len(org.store.entries)
    code = answer(act, *args, **named)
    assert code == OK or len(org.store.entries) == size
    return code


def sends(org: InMemoryOrg, envelope: Envelope, by: Key) -> str:
    foreseen = answer(
        check_admissible, read_statement(envelope.payload), by, org.state, org.store, at=org.now
    )
    assert attempt(org, org.submit, envelope) == foreseen
    return foreseen


def asks(
    org: InMemoryOrg, by: str = "rita", action: str = "release", version: str = "1.0", **changes: Any
) -> str:
    return sends(org, sign(org.draft(by, action, version, **changes), by), key(by))


def approves(
    org: InMemoryOrg, asked: Request, by: str, roles: str = ROLES, checks: str = "", **changes: Any
) -> str:
    return sends(org, approval(by, asked, org.now, roles, checks, **changes), key(by))


def rejects(org: InMemoryOrg, asked: Request, by: str, roles: str = ROLES) -> str:
    return sends(org, rejection(by, asked, org.now, roles), key(by))


def declares(org: InMemoryOrg, kind: Any, by: str, **fields: Any) -> str:
    return sends(org, sign(kind(signer=by.partition("/")[0], signed_at=org.now, **fields), by), key(by))


def force_approvals(org: InMemoryOrg, asked: Request, by: str = "alice carol") -> Request:
    """Log an approval by each key in ``by``, as a coordinator would that then withholds the commit."""
    for label in by.split():
        org.force("statement", approval(label, asked, org.now, ROLES).to_json(), asked)
    return asked


def org_with(**settings: Any) -> InMemoryOrg:
    return InMemoryOrg(notes=replace(SETTINGS, **settings).to_json())


def org_releasing(**changes: Any) -> InMemoryOrg:
    """Return an organization whose rule for releases has the given changes."""
    return InMemoryOrg(rules=(replace(POLICY.rules[0], **changes), *POLICY.rules[1:]))


def verdict(org: InMemoryOrg, asked: Request) -> str:
    """Return the result of ``verify`` for a release, given the newest status."""
    files = tuple(
        ArtifactFile(path=subject.name, sha256=subject.digest.sha256) for subject in asked.artifacts
    )
    status = open_status(org.status_file(), org.trust)
    return answer(
        verify,
        org.bundle(asked),
        org.trust,
        VerificationInput(files=files),
        status=status,
        at=org.now,
    )
