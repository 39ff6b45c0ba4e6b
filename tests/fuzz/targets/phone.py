# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the approval page's script in Node.js with responses from a malicious coordinator.

An input is a draft (see ``attacker``). Line 3 is the request that pia's link refers to. The last line is the
response, in which ``<b3>`` stands for line 3 in base64.
"""

import atexit
import json
import re
import time
import unicodedata
from base64 import b64encode
from collections.abc import Iterator
from functools import cache
from importlib.resources import files
from pathlib import Path
from subprocess import PIPE, Popen
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_payload
from quorumseal.pages.approval_page import write_page
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.record.finding_types import Finding, read_findings, write_findings
from quorumseal.record.severity import Severity
from quorumseal.statements.attachments import SALT_BYTES
from quorumseal.statements.notes import RequestNotes
from tests.fuzz.attacker import Attacker, CompromiseLevel
from tests.fuzz.target import Target, check_honest
from tests.harness.authenticators import PAGE
from tests.harness.documents import DAY, START, approval, need, rejection, request, rule, signer, with_digest
from tests.harness.in_memory_org import POLICY, ROOT

_CRITICAL: Final = Finding(
    code="script", severity=Severity.CRITICAL, message="It runs a script", details=("node setup.js",)
)
_SALT: Final = b"s" * SALT_BYTES
_QUORUM: Final = (need("engineering", 2), need("product", checks="scan"))
_POLICY: Final = with_digest(
    replace(
        POLICY,
        root=with_digest(ROOT).digest,
        expires=START + 100 * 365 * DAY,  # the page reads the clock
        signers=(
            *(
                signer(name, "engineering")
                for name in ("alice", "bob", "dan/stick", "erin/p256-stick", "rita")
            ),
            *(signer(name, "product") for name in ("pia/phone", "quinn/phone")),
        ),
        rules=tuple(
            rule(action, _QUORUM, "engineering") for action in ("release", "revoke", "break-glass", "hold")
        ),
        notes=None,
    )
)
_HONEST: Final = {"approval alice", "approval bob", "rejection dan", "approval erin", "approval quinn"}
_REQUEST_LINE: Final = 3


def _write_draft() -> bytes:
    """Return the seed input, in which alice signed a critical finding and bob signed no findings."""
    why = _SALT + b"Faster."
    found = [_SALT + write_findings(findings) for findings in ([_CRITICAL], [])]
    asked = request(
        "rita", _POLICY, START, notes=RequestNotes(deadline=START + DAY, reason=digest_of(why)).to_json()
    )
    lines = [write_payload(ROOT), write_payload(_POLICY), why, write_payload(asked), *found]
    for name, findings in zip(("alice", "bob"), found, strict=True):
        notes = {"findings": digest_of(findings), "reason": digest_of(why)}
        lines.append(approval(name, asked, START, "engineering", notes=notes).payload)
    for number, line in enumerate([*lines]):
        lines = [other.replace(digest_of(line).encode(), b"<d%d>" % number) for other in lines]
    by_devices = (
        rejection("dan/stick", asked, START, "engineering"),
        approval("erin/p256-stick", asked, START, "engineering"),
        approval("quinn/phone", asked, START, "product"),
    )
    answer = (
        '{"root":"<b0>","policy":"<b1>","request":<e3 rita>,"decisions":[<e6 alice>,<e7 bob>,DEVICES],'
        '"attachments":{"<d2>":"<b2>","<d4>":"<b4>","<d5>":"<b5>"},"state":"open",'
        '"until":"2027-01-05T09:00:00.000Z","ratifies":false,"missing":1,"pending_approvers":["pia"]}'
    )
    devices = ",".join(json.dumps(envelope.to_json(), separators=(",", ":")) for envelope in by_devices)
    return b"\n".join([*lines, answer.replace("DEVICES", devices).encode()])


_DRAFT: Final = _write_draft()
_OWNERS: Final = Attacker(CompromiseLevel.EVERYTHING)
_TRUE_LINES: Final = _OWNERS.seal(_DRAFT)
_last: Final[dict[str, Any]] = {"blocks": (), "seconds": 0}
"""The most recent response from the Node.js process."""
SCRIPT = re.findall(r'(?s)<script type="module">(.*)</script>', write_page("https://acme.example").decode())[
    0
]


@cache
def _start(script: str) -> Popen[str]:
    node = files("playwright") / "driver/node"  # the tests' own, so that nobody needs another
    words = [str(node), str(Path(__file__).with_suffix(".mjs")), PAGE]
    page = Popen(words, stdin=PIPE, stdout=PIPE, encoding="utf-8")
    atexit.register(page.communicate)
    print(json.dumps(script), file=page.stdin)
    return page


def _look(lines: list[bytes]) -> Any:
    def fill(mark: re.Match[bytes]) -> bytes:
        return b64encode(lines[int(mark[1])] if int(mark[1]) < len(lines) else b"")

    answer = b64encode(re.sub(rb"<b(\d)>", fill, lines[-1])).decode()
    page = _start(SCRIPT)
    asked = {"digest": digest_of(lines[_REQUEST_LINE]), "name": "pia", "answer": answer}
    print(json.dumps(asked), file=page.stdin, flush=True)
    _last.update(json.loads(page.stdout.readline() if page.stdout else ""))
    return _last["seen"]


def read_answer(data: bytes) -> bool:
    _last["blocks"] = ()
    theft = CompromiseLevel(sum(data[:1]) % len(CompromiseLevel))
    lines = Attacker(theft, frozenset(_OWNERS.signed)).seal(data[1:])
    if len(lines) <= _REQUEST_LINE or (seen := _look(lines)) is None:
        return False
    if seen["policy"] != _POLICY.digest:  # whoever made that link can have the page draw any organization
        return "error" not in seen
    assert "error" not in seen, seen["error"]  # pia could not even reject
    read_findings(seen["signs"].encode())
    drawn = "".join(seen["drawn"])
    offers = [label for label in seen["buttons"] if not label.startswith(("Reject", "Veto"))]
    check_honest(not any(unicodedata.category(char).startswith("C") for char in drawn), ascii(drawn))
    if theft is not CompromiseLevel.EVERYTHING:
        check_honest(
            set(seen["decisions"]) <= _HONEST | ({"rejection bob"} if theft.has(b"bob") else set()), seen
        )
        is_true_request = lines[_REQUEST_LINE] == _TRUE_LINES[_REQUEST_LINE]
        check_honest(is_true_request or theft.has(b"rita") or not offers, seen)
        if "approval alice" in seen["decisions"] and offers:
            check_honest(_CRITICAL.message in drawn and offers == ["Approve anyway…"], seen)
    return True


def drafts() -> Iterator[bytes]:
    """Yield seed inputs. Some omit the hardware-signed decisions, which any change would invalidate."""
    without_devices = re.sub(rb'(<e7 bob>),.*?(],"attachments)', rb"\1\2", _DRAFT)
    for theft in CompromiseLevel.NOTHING, CompromiseLevel.ALL_BUT_A_QUORUM:
        yield from (bytes([theft]) + draft for draft in (without_devices, _DRAFT))
    before, _, after = without_devices.rpartition(b'"action":"release"')
    for action in b"release", b"revoke", b"break-glass", b"hold":
        yield b'%c%b"action":"%b"%b' % (CompromiseLevel.EVERYTHING, before, action, after)


TARGETS: Final = {
    "phone": Target(
        read_answer, drafts, lambda: _last["blocks"], lambda: time.process_time() + _last["seconds"]
    )
}
