# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the verifier with bundles and status files from attackers who have stolen various sets of keys."""

from collections.abc import Iterator
from contextlib import suppress
from functools import cache, lru_cache, partial
from typing import Any, Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.status_file import VerifiedStatus, check_fresh, merge_statuses, open_status
from quorumseal.kernel.trust_file import TrustFile
from quorumseal.kernel.verifier import VerificationInput, VerifiedRelease, verify
from quorumseal.proofs.strict_json.values import digest_of
from tests.fuzz.attacker import CompromiseLevel, honest_drafts, seal
from tests.fuzz.target import Target, check_honest
from tests.harness.documents import ARTIFACT, DAY, MINUTE, START, subject

AT: Final = START + 60 * MINUTE
QUESTION: Final = VerificationInput(
    files=(ArtifactFile(path=ARTIFACT, sha256=subject(ARTIFACT).digest.sha256),), allow_break_glass=True
)


@lru_cache
def trust_in(root: bytes) -> TrustFile:
    ages: dict[str, Any] = {"max_signed_age": DAY, "max_witnessed_age": DAY}
    return TrustFile(organization="acme", root=digest_of(root), status_required=False, **ages)


def statuses_in(lines: list[bytes]) -> list[bytes]:
    return [line[1:] for line in lines if line.startswith(b"!")]


def _says(proved: VerifiedRelease | VerifiedStatus, theft: CompromiseLevel) -> object:
    """Return the verified facts that an attacker at this compromise level must be unable to change."""
    if isinstance(proved, VerifiedStatus):
        witnessed = proved.policy.digest, proved.as_of, proved.commits, proved.heads
        return (proved, witnessed, proved.policy.digest)[theft]
    approved = proved.commit.ceremony.policy.digest, proved.commit.ceremony.request, proved.artifacts
    logged = approved, proved.commit, proved.tally, proved.witnessed_at
    return (logged, logged, approved)[theft]


@cache
def _honest(theft: CompromiseLevel) -> list[object]:
    said: list[object] = []
    for draft in honest_drafts().values():
        _, lines = seal(b"0" + draft)
        trust = trust_in(lines[0])
        said += [_says(open_status(status, trust), theft) for status in statuses_in(lines)]
        with suppress(QuorumsealError):
            said.append(_says(verify(lines[-1], trust, QUESTION, status=None, at=AT), theft))
    return said


@cache
def _honest_root() -> bytes:
    return seal(b"0" + honest_drafts()["release"])[1][0]


def judge(data: bytes) -> str:
    """Sign and verify a draft, and return the error code, or an empty string if verification succeeds."""
    theft, lines = seal(data)
    trust = trust_in(lines[0])
    proved = list[VerifiedRelease | VerifiedStatus]()
    try:
        statuses = [open_status(status, trust) for status in statuses_in(lines)]
        proved += statuses
        status = merge_statuses(statuses) if statuses else None
        if status is not None:
            with suppress(QuorumsealError):
                check_fresh(status, trust, at=AT)
        proved.append(verify(lines[-1], trust, QUESTION, status=status, at=AT))
    except QuorumsealError as error:
        code = error.code
    else:
        code = ""
    if theft is not CompromiseLevel.EVERYTHING and lines[0] == _honest_root():
        for proved_item in proved:
            check_honest(_says(proved_item, theft) in _honest(theft), proved_item)
    return code


def _seeds(*, with_status: bool) -> Iterator[bytes]:
    for draft in honest_drafts().values():
        if (b"\n!" in draft) == with_status:
            yield from (b"%d%b" % (theft, draft) for theft in CompromiseLevel)
            _, lines = seal(b"0" + draft)  # and sealed, so that envelopes and proofs are changed, too
            yield b"\n".join([b"0" + lines[0], *(b"!" + status for status in statuses_in(lines)), lines[-1]])


TARGETS: Final = {
    "bundle": Target(lambda data: not judge(data), partial(_seeds, with_status=False)),
    "status": Target(lambda data: not judge(data), partial(_seeds, with_status=True)),
}
