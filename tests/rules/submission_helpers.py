# SPDX-License-Identifier: Apache-2.0
"""What a coordinator answers.  Each refusal must leave its log alone, and an agent must have foreseen it."""

from collections.abc import Callable
from typing import Any, ParamSpec

from quorumseal.frozen import replace
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status import open_status
from quorumseal.kernel.verifier import VerificationInput, verify
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.admission import admit
from quorumseal.rules.statements import read_statement
from tests.harness.documents import approval, rejection, sign
from tests.harness.in_memory_org import POLICY, ROLES, TERMS, InMemoryOrg
from tests.harness.keys import key
from tests.kernel.results import OK, answer

_Arguments = ParamSpec("_Arguments")


def attempt(
    office: InMemoryOrg, act: Callable[_Arguments, object], *args: _Arguments.args, **named: _Arguments.kwargs
) -> str:
    size = len(office.store.entries)
    code = answer(act, *args, **named)
    assert code == OK or len(office.store.entries) == size
    return code


def sends(office: InMemoryOrg, envelope: Envelope, by: Key) -> str:
    foreseen = answer(admit, read_statement(envelope.payload), by, office.state, office.store, at=office.now)
    assert attempt(office, office.submit, envelope) == foreseen
    return foreseen


def asks(
    office: InMemoryOrg, by: str = "rita", action: str = "release", version: str = "1.0", **changes: Any
) -> str:
    return sends(office, sign(office.draft(by, action, version, **changes), by), key(by))


def approves(
    office: InMemoryOrg, asked: Request, by: str, roles: str = ROLES, checks: str = "", **changes: Any
) -> str:
    return sends(office, approval(by, asked, office.now, roles, checks, **changes), key(by))


def rejects(office: InMemoryOrg, asked: Request, by: str, roles: str = ROLES) -> str:
    return sends(office, rejection(by, asked, office.now, roles), key(by))


def declares(office: InMemoryOrg, kind: Any, by: str, **fields: Any) -> str:
    return sends(office, sign(kind(signer=by.partition("/")[0], signed_at=office.now, **fields), by), key(by))


def office_with(**terms: Any) -> InMemoryOrg:
    return InMemoryOrg(notes=replace(TERMS, **terms).to_json())


def office_releasing(**changes: Any) -> InMemoryOrg:
    """Return one with another rule for releases."""
    return InMemoryOrg(rules=(replace(POLICY.rules[0], **changes), *POLICY.rules[1:]))


def verdict(office: InMemoryOrg, asked: Request) -> str:
    """Return what ``verify`` says of a release, with the newest status."""
    files = tuple(ArtifactFile(path=each.name, sha256=each.digest.sha256) for each in asked.artifacts)
    status = open_status(office.status_file(), office.trust)
    return answer(
        verify,
        office.bundle(asked),
        office.trust,
        VerificationInput(files=files),
        status=status,
        at=office.now,
    )
