# SPDX-License-Identifier: Apache-2.0
"""Recognises a file of evidence, and reads it."""

from itertools import islice
from typing import Final

from quorumseal.frozen import replace
from quorumseal_addons.inspect.evidence.attestations import list_attestations, read_attestation
from quorumseal_addons.inspect.evidence.format_detection import OTHER_FORM
from quorumseal_addons.inspect.evidence.json_reader import JsonNode, UnreadableEvidenceError, read_documents
from quorumseal_addons.inspect.evidence.junit import read_junit
from quorumseal_addons.inspect.evidence.report import EvidenceFile, EvidenceKind, EvidenceReport

MAX_REPORTS: Final = 64
"""In one file of attestations."""
MAX_NAMES: Final = 1000
MAX_DETAILS: Final = 20
_MAX_SPACE_CHARS: Final = 100


def read_evidence(name: str, data: bytes | None) -> EvidenceFile:
    """Return a file with its report, or with the reason why there is none."""
    if data is None:
        return EvidenceFile(name=name, problem="it is erased or withheld")
    try:
        return EvidenceFile(name=name, report=read_file(data))
    except UnreadableEvidenceError as why:
        return EvidenceFile(name=name, problem=str(why))
    except MemoryError:
        return EvidenceFile(name=name, problem="reading it takes too much memory")
    except Exception as error:  # a reader that fails on a hostile file must not hide the others
        return EvidenceFile(name=name, problem=f"it is damaged ({type(error).__name__})")


def read_file(data: bytes) -> EvidenceReport:
    """Recognise a file by what is in it, never by its name."""
    beginning = data[:_MAX_SPACE_CHARS].removeprefix(b"\xef\xbb\xbf").lstrip()
    if beginning.startswith((b"<", b"\xfe\xff", b"\xff\xfe")):  # the last two begin UTF-16
        return _limit(read_junit(data))
    if not beginning.startswith(b"{"):
        return OTHER_FORM
    attestations = (
        node for document in read_documents(data) for node in list_attestations(JsonNode(document))
    )
    reports = [_limit(read_attestation(node)) for node in islice(attestations, MAX_REPORTS)]
    if next(attestations, None) is not None:
        raise UnreadableEvidenceError(f"it has more than {MAX_REPORTS} reports")
    reports.sort(key=lambda report: report.topic is not EvidenceKind.PROVENANCE)
    return replace(reports[0], others=tuple(reports[1:]))


def _limit(report: EvidenceReport) -> EvidenceReport:
    """Shorten what is only shown, and refuse too much of what decides."""
    if max(len(report.about), len(report.packages_with_scripts)) > MAX_NAMES:
        raise UnreadableEvidenceError(f"it names more than {MAX_NAMES} files or packages")
    return replace(
        report,
        details=report.details[:MAX_DETAILS],
        severe=report.severe[:MAX_DETAILS],
        excuses=report.excuses[:MAX_NAMES],
    )
