# SPDX-License-Identifier: Apache-2.0
"""What an approver's machine found and showed.  Their decision signs it, as an attachment."""

from collections.abc import Iterable, Sequence
from typing import Annotated, Final

from quorumseal.errors import require
from quorumseal.frozen import replace
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.proofs.strict_json.objects import Bounds, JsonObject, Name
from quorumseal.record.severity import Severity

MAX_FINDINGS: Final = 40
MAX_QUOTES: Final = 3
MAX_FINDING_CHARS: Final = 200
MAX_FINDINGS_BYTES: Final = 256 << 10
COLLEAGUE_WARNED: Final = "colleague-warned"
"""The code by which one signs for the warnings that only others found."""


class Finding(JsonObject):
    """One thing that one machine found out.  To everybody else, its words are foreign text."""

    code: Name
    mark: Severity
    says: str
    quotes: tuple[str, ...] = ()

    @property
    def is_warning(self) -> bool:
        """Whether an approval is given despite it."""
        return self.mark in (Severity.CRITICAL, Severity.WARNING)

    @property
    def is_calm(self) -> bool:
        """Whether a screen may fold it away."""
        return not self.is_warning and self.mark is not Severity.UNKNOWN

    def check(self) -> None:
        require(self.mark is not Severity.WAITING and self == _shorten(self), "format.malformed")


class Findings(Document):
    """The content of the attachment."""

    TYPE = "https://quorumseal.dev/findings/v1"

    findings: Annotated[tuple[Finding, ...], Bounds(0, MAX_FINDINGS)]


def arrange_findings(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Return findings as they are shown and signed: each once, short, the worst first, and not too many."""
    arranged = sorted(dict.fromkeys(map(_shorten, findings)), key=lambda finding: finding.mark.rank)
    if len(arranged) <= MAX_FINDINGS:
        return tuple(arranged)
    kept, left = arranged[: MAX_FINDINGS - 1], arranged[MAX_FINDINGS - 1 :]
    severity = Severity.FACT if left[0].is_calm else left[0].mark
    return (
        *kept,
        Finding(code="more-findings", mark=severity, says=f"{len(left):,} more findings have no room"),
    )


def as_others_read_it(finding: Finding) -> Finding:
    """What one machine has proved is, to everybody else, its owner's word."""
    return replace(finding, mark=Severity.CLAIM) if finding.mark is Severity.PROVED else finding


def write_findings(findings: Sequence[Finding]) -> bytes:
    """Return the content of the attachment."""
    return write_file(Findings(findings=arrange_findings(findings)))


def read_findings(content: bytes) -> tuple[Finding, ...]:
    require(len(content) <= MAX_FINDINGS_BYTES, "format.malformed")
    return read_file(content, Findings).findings


def _shorten(finding: Finding) -> Finding:
    quotes = tuple(map(_shorten_text, finding.quotes[:MAX_QUOTES]))
    return replace(finding, says=_shorten_text(finding.says), quotes=quotes)


def _shorten_text(text: str) -> str:
    """A file's name may hold a lone surrogate, which no document can."""
    short = text if len(text) <= MAX_FINDING_CHARS else text[: MAX_FINDING_CHARS - 1] + "…"
    return short.encode(errors="replace").decode()
