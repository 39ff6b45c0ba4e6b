# SPDX-License-Identifier: Apache-2.0
"""What a coordinator answers.  Each refusal must leave its log alone, and an agent must have foreseen it."""

from collections.abc import Callable
from typing import Any, ParamSpec

from quorumseal.kernel.files import File
from quorumseal.kernel.signers import Key
from quorumseal.kernel.statements import Request
from quorumseal.kernel.status import open_status
from quorumseal.kernel.verifier import Question, verify
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.rules.admission import admit
from quorumseal.rules.statements import read_statement
from quorumseal.value import replace
from tests.kernel.answers import OK, answer
from tests.stage.documents import approval, rejection, sign
from tests.stage.keys import key
from tests.stage.office import POLICY, ROLES, TERMS, Office

_Arguments = ParamSpec("_Arguments")


def attempt(
    office: Office, act: Callable[_Arguments, object], *args: _Arguments.args, **named: _Arguments.kwargs
) -> str:
    size = len(office.store.entries)
    code = answer(act, *args, **named)
    assert code == OK or len(office.store.entries) == size
    return code


def sends(office: Office, envelope: Envelope, by: Key) -> str:
    foreseen = answer(admit, read_statement(envelope.payload), by, office.state, office.store, at=office.now)
    assert attempt(office, office.submit, envelope) == foreseen
    return foreseen


def asks(
    office: Office, by: str = "rita", action: str = "release", version: str = "1.0", **changes: Any
) -> str:
    return sends(office, sign(office.draft(by, action, version, **changes), by), key(by))


def approves(
    office: Office, asked: Request, by: str, roles: str = ROLES, checks: str = "", **changes: Any
) -> str:
    return sends(office, approval(by, asked, office.now, roles, checks, **changes), key(by))


def rejects(office: Office, asked: Request, by: str, roles: str = ROLES) -> str:
    return sends(office, rejection(by, asked, office.now, roles), key(by))


def declares(office: Office, kind: Any, by: str, **fields: Any) -> str:
    return sends(office, sign(kind(signer=by.partition("/")[0], signed_at=office.now, **fields), by), key(by))


def office_with(**terms: Any) -> Office:
    return Office(notes=replace(TERMS, **terms).to_json())


def office_releasing(**changes: Any) -> Office:
    """Return one with another rule for releases."""
    return Office(rules=(replace(POLICY.rules[0], **changes), *POLICY.rules[1:]))


def verdict(office: Office, asked: Request) -> str:
    """Return what ``verify`` says of a release, with the newest status."""
    files = tuple(File(path=each.name, sha256=each.digest.sha256) for each in asked.artifacts)
    status = open_status(office.status_file(), office.trust)
    return answer(
        verify, office.bundle(asked), office.trust, Question(files=files), status=status, at=office.now
    )
