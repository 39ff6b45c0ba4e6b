# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the code, other than the verifier, that reads bundles and status files."""

from collections.abc import Iterator
from contextlib import chdir, redirect_stdout, suppress
from functools import cache
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final
from unittest.mock import Mock, patch

from auditor.log_verification.context import AuditContext
from auditor.log_verification.replay import Replay
from auditor.log_verification.split_views import compare_document
from auditor.log_verification.temporary_store import open_temporary_store
from quorumseal.audit.period import Period
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.kernel.status_file import StatusFile
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.release_key.signing_protocol import SignRequest
from quorumseal.verification import images as verification
from quorumseal.verification.result import VerifyOptions
from quorumseal.verification.trust_context import load_trust_context, read_trust_file
from signer_agent.release_key import signing_host
from tests.auditor.harness import auditable_org
from tests.fuzz.attacker import Attacker, CompromiseLevel, honest_drafts, seal
from tests.fuzz.target import Target, check_honest, check_shown, refusing
from tests.fuzz.targets.verifier import AT, _honest_root, statuses_in, trust_in
from tests.harness.keys import secret

_UNSET: Final[dict[str, Any]] = dict.fromkeys(["bundle", "status", "product", "version"])
_DEMANDS: Final = VerifyOptions(
    at=AT, renamed=False, allow_break_glass=False, allow_demo=False, offline=True, **_UNSET
)
_ORG: Final = auditable_org()
_BUNDLE: Final = _ORG.bundle(_ORG.release()).strip()
_ORG.release(action="revoke")
_STATUS: Final = _ORG.status_file().strip()


def _verify_image(status: str | None) -> set[object]:
    trust_context = load_trust_context("trust", status, offline=True)
    bundles = [Path("bundle").read_bytes()]
    registry = Mock(fetch_manifest=lambda _: Mock(digest=digest_of(b"image")))
    with patch.multiple(
        verification, Repository=lambda *_, **__: registry, fetch_attachments=lambda *_: bundles
    ):
        found = verification.verify_image_reference("acme.example/widget:1", trust_context, _DEMANDS)
    return {(found.request, found.release.artifacts)}


def _ask_machine(_: str | None) -> set[object]:
    signing_host.create_host_state(Path(), read_trust_file("trust"))
    question = SignRequest(bundle=Path("bundle").read_bytes(), status=Path("status").read_bytes())
    return {*signing_host.handle_sign_request(question, Path(), secret("release-key"), at=AT).signatures}


def _use(user: int, lines: list[bytes]) -> set[object]:
    """Pass the files to the selected consumer, and return what that consumer reports as verified."""
    status = b"".join(statuses_in(lines)[-1:])
    with TemporaryDirectory() as directory, chdir(directory), redirect_stdout(StringIO()) as screen:
        for name, data in (
            ("trust", write_file(trust_in(lines[0]))),
            ("status", status),
            ("bundle", lines[-1]),
        ):
            Path(name).write_bytes(data)
        vouched = (_ask_machine if user == 2 else _verify_image)("status" if status else None)
    check_shown(*screen.getvalue().split("\n"))
    return vouched


@cache
def _honest(user: int) -> set[object]:
    vouched = set[object]()
    for draft in honest_drafts().values():
        with suppress(QuorumsealError):
            vouched |= _use(user, seal(b"0" + draft)[1])
    return vouched


def _audit(theft: CompromiseLevel, draft: bytes) -> None:
    """Audit a forged draft. No signatures are replayed, because the honest drafts belong to another log."""
    with open_temporary_store() as store, TemporaryDirectory() as directory, chdir(directory):
        audit = AuditContext(Replay(_ORG.export(), store, at=AT), Period())
        lines = Attacker(theft).seal(draft)
        Path("file").write_bytes((statuses_in(lines) or lines)[-1])
        compare_document(audit, "file")
    check_shown(*audit.gaps, *(violation.message for violation in audit.violations))
    check_honest(theft >= CompromiseLevel.LOG_KEY or not audit.violations, audit.violations)


def use_files(data: bytes) -> None:
    """Run one input. The first byte selects the code that reads the files, and the rest is a draft."""
    user = sum(data[:1]) % 4
    if user == 3:
        return _audit(CompromiseLevel(sum(data[1:2]) % len(CompromiseLevel)), data[2:])
    theft, lines = seal(data[1:])
    vouched = _use(user, lines)
    if theft < CompromiseLevel.EVERYTHING and lines[0] == _honest_root():
        check_honest(vouched <= _honest(user), vouched)
    return None


def drafts() -> Iterator[bytes]:
    for theft in b"0", b"3":
        for name in "release,status", "revoke,release-that-lifts,status":
            yield from (user + theft + honest_drafts()[name] for user in (b"1", b"2"))
    yield b"13" + honest_drafts()["release-by-phone"]
    yield b"31" + honest_drafts()["release"]
    yield from (b"30" + document for document in (_BUNDLE, _STATUS))
    status = read_file(_STATUS, StatusFile).status
    yield b"31%b\n%b" % (status.payload, _STATUS.replace(canonical_json(status.to_json()), b"<e0 log>"))


TARGETS: Final = {"uses": Target(refusing(use_files), drafts)}
