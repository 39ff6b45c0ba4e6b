# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for statement subjects (D) and for the statements of a ceremony (C1)."""

from datetime import timedelta
from typing import Any, Final

from conformance.generator.edits import Edit, alter, drop, flip_last_bit, put, swap
from conformance.generator.organization import ELSEWHERE, ROLES, rewritten, signed
from conformance.generator.scene import (
    ACCEPTED,
    APPROVED,
    ASKED,
    BEGUN,
    BUNDLE,
    PREPARED,
    RELEASED,
    SKEW,
    TICK,
    WEEK,
    Scene,
    Table,
    under,
)
from quorumseal.frozen import format_timestamp, replace
from quorumseal.kernel.documents import NOTHING
from quorumseal.proofs.signatures.dsse import Envelope
from tests.harness.documents import START, approval, rejection, sign, subject

NAMING_THE_FILE: Final = put("subject", [subject().to_json()])
TWO_FILES: Final = BEGUN.ask(artifacts=(subject(), subject("LICENSE", b"terms\n")))
HALF: Final = ASKED.approve("carol")
REQUEST: Final = sign(ASKED.asked, "rita")
YES: Final = approval("alice", ASKED.asked, START, ROLES)
NO: Final = rejection("bob", ASKED.asked, START, "")
UNOPENED: Final = replace(BEGUN, asked=ASKED.asked)
VETOED: Final = APPROVED.reject("carol").commit()


def _approved(edit: Edit, asked: Scene = ASKED) -> Scene:
    return asked.approve("carol").approve("alice", edit=edit).commit()


def _opened(**entry: Any) -> Scene:
    return UNOPENED.write("statement", **{"body": REQUEST.to_json(), **entry}).approve("alice carol").commit()


def _decided(kind: str = "statement", **entry: Any) -> Scene:
    return HALF.write(kind, **{"body": YES.to_json(), **entry}).commit()


def _recent(action: str) -> Scene:
    other = _approved(NAMING_THE_FILE, PREPARED.ask(action=action, version="0.9"))
    return PREPARED.release().status().with_recent(other)


def _broken(envelope: Envelope) -> Envelope:
    (signature,) = envelope.signatures
    return replace(envelope, signatures=(replace(signature, sig=flip_last_bit(signature.sig)),))


def _dated(late: timedelta) -> Edit:
    return put("predicate.signed_at", format_timestamp(START + late))


CASES: Final[Table] = {
    ("D", ACCEPTED): {
        "Approvals name two artifacts in their order": TWO_FILES.approve("alice carol").commit()
    },
    ("D", "statement.subjects"): {
        "An approval of a release names nothing": _approved(put("subject", [NOTHING[0].to_json()])),
        "An approval names other bytes": _approved(put("subject", [subject(content=b"evil").to_json()])),
        "An approval gives the file another name": _approved(put("subject.0.name", "gadget.tar.gz")),
        "An approval adds an address": _approved(put("subject.0.uri", "registry.example/widget")),
        "An approval lacks an artifact": _approved(drop("subject.1"), TWO_FILES),
        "An approval has the artifacts in another order": _approved(
            alter("subject", lambda both: both[::-1]), TWO_FILES
        ),
        "An approval of a break-glass names the file": _approved(
            NAMING_THE_FILE, PREPARED.ask(action="break-glass")
        ).option("--allow-break-glass"),
        "An approval of a revocation names the file": _recent("revoke"),
        "An approval of a hold names the file": _recent("hold"),
        "A request names the file": BEGUN.release(edit=NAMING_THE_FILE),
        "A request has nothing twice": BEGUN.release(edit=alter("subject", lambda one: one * 2)),
        "A request has nothing with another hash": BEGUN.release(
            edit=put("subject.0.digest.sha256", "1" * 64)
        ),
        "A rejection names the file": APPROVED.reject("bob", edit=NAMING_THE_FILE).commit(),
        "A policy names the file": under(rewritten(policy=NAMING_THE_FILE)).release(),
        "A root names the file": under(rewritten(root=NAMING_THE_FILE)).release(),
        "A status names the file": RELEASED.status().sign_status(NAMING_THE_FILE),
    },
    ("C1", ACCEPTED): {
        "A request is signed five minutes after the commit": BEGUN.release(signed_at=START + SKEW),
        "An approval is dated long after the commit": _approved(_dated(WEEK)),
        "An approval is dated before its request": _approved(_dated(-9 * SKEW)),
        "One signer approves twice in other words": APPROVED.approve("alice", "engineering").commit(),
        "Other entries of the log lie between": HALF.write("note").approve("alice").write("note").commit(),
    },
    ("C1", "ceremony.chain"): {
        "A veto is cut out of the bundle": VETOED.edit(BUNDLE, drop("entries.3")),
        "A spare approval is cut out of the bundle": BEGUN.release("bob alice carol").edit(
            BUNDLE, drop("entries.1")
        ),
        "Two entries have changed places": RELEASED.edit(
            BUNDLE, alter("entries", lambda entries: [entries[0], entries[2], entries[1], entries[3]])
        ),
        "An approval stands twice": APPROVED.approve("alice").commit(),
        "An approval is of another request": _approved(put("predicate.request", ELSEWHERE)),
        "A rejection is of another request": APPROVED.reject(
            "bob", edit=put("predicate.request", ELSEWHERE)
        ).commit(),
        "The request names another policy": BEGUN.release(edit=put("predicate.policy", ELSEWHERE)),
        "The request's entry names another policy": _opened(policy=ELSEWHERE),
        "The request's entry has a previous one": _opened(previous=ELSEWHERE),
        "A decision's entry names another policy": _decided(policy=ELSEWHERE),
        "A decision's entry names another ceremony": _decided(ceremony=ELSEWHERE),
        "A decision's entry names no ceremony": _decided(ceremony=None),
        "A decision's entry has no previous one": _decided(previous=None),
        "A decision stands in an abort": _decided("abort"),
        "The commit names another policy": APPROVED.commit(policy=ELSEWHERE),
        "The commit names another ceremony": APPROVED.commit(ceremony=ELSEWHERE),
        "The commit names another previous entry": APPROVED.commit(previous=ELSEWHERE),
        "The ceremony ends in an abort": APPROVED.write("abort").cosign("alice"),
        "The ceremony has no commit": APPROVED.approve("bob").cosign("alice"),
        "The ceremony goes on after a commit": APPROVED.write("commit").commit(),
        "The bundle brings a later policy than its request names": APPROVED.change().commit(),
    },
    ("C1", "format.unknown"): {
        "A second request stands among the decisions": APPROVED.add(
            sign(replace(ASKED.asked, version="1.1"), "rita")
        ).commit(),
        "A rejection stands in the place of the request": _opened(body=NO.to_json()),
    },
    ("C1", "statement.signature"): {
        "The request's signature is invalid": _opened(body=_broken(REQUEST).to_json()),
        "The request has two signatures": _opened(body=signed(REQUEST.payload, "rita bob").to_json()),
        "The request is signed by a colleague": BEGUN.release(by="bob", signer="rita"),
        "The request is by a stranger": BEGUN.release(by="mallory"),
        "An approval's signature is invalid": HALF.add(_broken(YES)).commit(),
        "An approval was changed after it was signed": HALF.add(
            replace(YES, payload=swap(b'"checks":[]', b'"checks":["scan"]')(YES.payload))
        ).commit(),
        "An approval has a stranger's signature, too": HALF.add(
            signed(YES.payload, "alice mallory")
        ).commit(),
        "An approval is signed by a colleague": HALF.add(signed(YES.payload, "bob")).commit(),
        "An approval is signed by a key that is not listed": ASKED.approve("alice/2 carol").commit(),
        "An approval is signed by a witness's key": ASKED.approve("alice/witness carol").commit(),
        "A spare approval is by a stranger": APPROVED.approve("mallory").commit(),
        "A harmless rejection's signature is invalid": APPROVED.add(_broken(NO)).commit(),
        "A stranger's payload is never read": APPROVED.add(signed(b"no JSON", "mallory")).commit(),
    },
    ("C1", "statement.time"): {
        "A request is signed too long after the commit": BEGUN.release(signed_at=START + SKEW + TICK),
    },
}
