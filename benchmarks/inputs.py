# SPDX-License-Identifier: Apache-2.0
"""The most expensive verifier inputs that we know how to construct within the format's limits."""

import json
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, read_file, write_file
from quorumseal.kernel.entries import Outcome
from quorumseal.kernel.status_file import MAX_RECENT_CEREMONIES, StatusFile
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.strict_json.parser_and_writer import MAX_VALUES, canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from tests.harness.example_org import ExampleOrg
from tests.harness.keys import secret

_MAX_PADDING_BYTES: Final = MAX_DOCUMENT_BYTES - 50_000
_VALUES: Final = MAX_VALUES - 2_000
_WIDE: Final = "\U0001f600"
"""A single character like this one makes Python store the whole string with four bytes per character."""


class BadInput(NamedTuple):
    """An attacker's input, and the exit code that shows that the verifier read as much of it as intended."""

    title: str
    exit: int
    bundle: bytes
    status: bytes | None = None


def status_with(acme: ExampleOrg, releases: int) -> bytes:
    """Return a witnessed status file with the real outcomes, padded with fake outcomes up to ``releases``."""
    outcomes = acme.outcomes()
    outcomes += tuple(Outcome(commit=digest_of(b"%d" % number)) for number in range(releases - len(outcomes)))
    log = acme.log.fork()
    entry = log.state(outcomes, acme.now)
    log.cosign("alice carol", acme.now)
    return log.status_file(entry, outcomes, acme.now)


def without_keys() -> Iterator[BadInput]:
    """Yield the inputs of an attacker without keys, such as a mirror, who can change only unsigned parts."""
    acme = ExampleOrg()
    bundle = json.loads(acme.release())
    status = acme.status()

    def changed(**fields: Any) -> bytes:
        return canonical_json({**bundle, **fields})

    yield BadInput("too large", 3, bytes(8 * MAX_DOCUMENT_BYTES))
    yield BadInput("too deep", 3, b"[" * _MAX_PADDING_BYTES)
    yield BadInput("too many strings", 3, b"[" * 33 + b'"ab' * 4 * MAX_VALUES)
    yield BadInput("notes of one wide string", 0, changed(notes={"": _WIDE + "x" * _MAX_PADDING_BYTES}))
    yield BadInput("notes of many names", 0, changed(notes=_many_names(_MAX_PADDING_BYTES)))
    yield BadInput("notes of many objects", 0, changed(notes=_many_objects(_MAX_PADDING_BYTES)))
    signatures = [{"keyid": f"sha256:{number:064x}", "sig": ""} for number in range(64)]
    roots = [{**bundle["roots"][0], "payload": "", "signatures": signatures}] * 999
    yield BadInput("1,000 roots of 64 signatures", 3, changed(roots=[*bundle["roots"], *roots]))
    yield BadInput(
        "many unknown cosigners", 0, changed(proofs=_long_proofs(bundle["proofs"], _MAX_PADDING_BYTES))
    )
    *statements, commit = bundle["entries"]
    heavy = changed(entries=[*statements, {**commit, "body": _many_objects(_MAX_PADDING_BYTES)}])
    yield BadInput("a commit of many objects", 3, heavy, status)
    large_status = canonical_json({**json.loads(status), "notes": _many_objects(_MAX_PADDING_BYTES)})
    yield BadInput("the same, plus a large status", 7, heavy, large_status)


def with_the_logs_key() -> Iterator[BadInput]:
    """Yield the inputs of a malicious coordinator, which has the log key and real cosignatures."""
    acme = ExampleOrg()
    bundle = acme.release()
    revoked = acme.approve(
        acme.submit_request(action="revoke", version="0.9", artifacts=()), "alice/p256 bob carol dan"
    )
    entries = json.loads(acme.commit(revoked))["entries"]
    true = acme.status()
    room = _MAX_PADDING_BYTES * 3 // 4
    statement = json.loads(read_file(true, StatusFile).status.payload)

    def changed(**fields: Any) -> bytes:
        payload = canonical_json({**statement, "predicate": {**statement["predicate"], **fields}})
        envelope = sign_payload(payload, secret("log"))
        return write_file(StatusFile(signed=acme.log.governance.signed, status=envelope))

    outcomes = [{"commit": f"sha256:{number:064x}"} for number in range(room // 85)]
    yield BadInput("a status of 73,000 outcomes", 7, bundle, changed(outcomes=outcomes, notes={"": _WIDE}))
    proofs = _long_proofs(statement["predicate"]["proofs"], room)
    yield BadInput("a status with unknown cosigners", 0, bundle, changed(proofs=proofs))
    recent = [{"entries": entries}] * MAX_RECENT_CEREMONIES
    yield BadInput("100 recent ceremonies", 0, bundle, changed(recent=recent))
    heavy = changed(recent=[{"entries": [*entries[:-1], {**entries[-1], "body": _many_objects(room)}]}])
    yield BadInput("a recent commit of many objects", 0, bundle, heavy)
    noted = canonical_json({**json.loads(bundle), "notes": _many_objects(_MAX_PADDING_BYTES)})
    yield BadInput("the same, plus a large bundle", 0, noted, heavy)


def _many_names(room: int) -> dict[str, Any]:
    width = room // _VALUES - 5
    return {"": _WIDE, **{f"{number:0{width}}": 0 for number in range(_VALUES)}}


def _many_objects(room: int) -> dict[str, Any]:
    """Build nested objects, which need no commas, and a string that triggers the lone-surrogate check."""
    nested: Any = 0
    for _ in range(20):
        nested = {"x" * (room // _VALUES - 5): nested}
    return {"": [nested] * (_VALUES // 21), "text": _WIDE + "\\ud800"}


def _long_proofs(proofs: Sequence[Any], room: int) -> list[Any]:
    """Return 32 valid proofs whose checkpoints are padded with signature lines from unknown witnesses."""
    name = _WIDE + "x" * (room // (32 * 60) - 30)
    lines = "".join(f"\N{EM DASH} {name}{number} AAAAAAA=\n" for number in range(60))
    return [{**proof, "checkpoint": proof["checkpoint"] + lines} for proof in (list(proofs) * 32)[:32]]
