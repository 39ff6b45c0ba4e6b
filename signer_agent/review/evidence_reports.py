# SPDX-License-Identifier: Apache-2.0
"""What the evidence of a request says, as far as this agent can fetch and read it."""

import time
from collections.abc import Mapping, Sequence
from typing import Final

from quorumseal.evidence.checks import CheckResult
from quorumseal.evidence.provenance import VerifiedProvenance, select_builds, verify_provenance
from quorumseal.evidence.reading import read_reports
from quorumseal.evidence.report import EvidenceFile, EvidenceReport, Topic, list_jobs
from quorumseal.refusal import FileError, Refusal, VerificationError
from quorumseal.rules.statements.statements import CheckOutcome, Request
from quorumseal.value import Value, replace
from quorumseal.wire.client.answers import MAX_REQUEST_EVIDENCE_BYTES
from signer_agent.home.agent import Agent
from signer_agent.review.evidence_files import fetch_evidence

MAX_PROVENANCE_SECONDS: Final = 15
"""For all files of a request together; nothing that is left then counts."""


class FetchedEvidence(Value):
    """A file of evidence, and its bytes if the coordinator sent them."""

    file: EvidenceFile
    data: bytes = b""


def read_evidence(agent: Agent, request: Request) -> tuple[FetchedEvidence, ...]:
    """Return each file of evidence with its report, or with the reason why there is none."""
    found, size = list[FetchedEvidence](), 0
    for each in request.evidence:
        file = EvidenceFile(digest=each.digest, name=each.name, kind=each.kind)
        try:
            data = fetch_evidence(agent, each) if size <= MAX_REQUEST_EVIDENCE_BYTES else b""
        except Refusal as refusal:
            found.append(FetchedEvidence(file=replace(file, problem=str(refusal), is_missing=True)))
            continue
        size += len(data)
        if size <= MAX_REQUEST_EVIDENCE_BYTES:
            found.append(FetchedEvidence(file=file, data=data))
        else:
            found.append(FetchedEvidence(file=replace(file, problem="there is too much to read it all")))
    reports = iter(read_reports([each.data for each in found if not each.file.problem]))
    return tuple(each if each.file.problem else _add_report(each, next(reports)) for each in found)


def _add_report(found: FetchedEvidence, report: EvidenceReport | FileError) -> FetchedEvidence:
    if isinstance(report, FileError):
        return replace(found, file=replace(found.file, problem=str(report)))
    return replace(found, file=replace(found.file, report=report))


def judge_provenance(
    evidence: Sequence[FetchedEvidence],
    artifacts: Mapping[str, frozenset[str]],
    source: str | None,
    *,
    version: str,
) -> CheckResult | None:
    """Return what the signed attestations prove about all artifacts; None if there is no attestation."""
    signed = [
        each
        for each in evidence
        if each.file.report and each.file.report.topic is Topic.PROVENANCE and each.file.report.is_signed
    ]
    if not signed:
        return None
    unknown = CheckResult(name="provenance", outcome=CheckOutcome.UNKNOWN, text="")
    if source is None:
        return replace(unknown, text="the policy names no source repository for this product")
    digests = frozenset[str]().union(*artifacts.values())
    commits = {job.commit for job in list_jobs(each.file for each in evidence)}
    deadline = time.monotonic() + MAX_PROVENANCE_SECONDS
    builds, refusals = dict[str, tuple[VerifiedProvenance, ...]](), list[Refusal]()
    for each in signed:
        if time.monotonic() > deadline:
            refusals.append(FileError("provenance.form", "verifying all provenance takes too much time"))
            break
        try:
            verified = verify_provenance(each.data, digests, source)
            builds[each.file.digest] = select_builds(verified, version, commits)
        except Refusal as refusal:
            refusals.append(refusal)
    found = [build for each in builds.values() for build in each]
    proved = frozenset[str]().union(*(build.about for build in found))
    without = [name for name, known in artifacts.items() if not known & proved]
    if without:
        refusals.sort(key=lambda refusal: not isinstance(refusal, VerificationError))  # worst first
        failed = any(isinstance(refusal, VerificationError) for refusal in refusals)
        why = str(refusals[0]) if refusals else f"nothing shows who built {without[0]}"
        return replace(
            unknown,
            outcome=CheckOutcome.FAIL if failed else CheckOutcome.UNKNOWN,
            text=why,
            details=tuple(refusal.hint for refusal in refusals[:1]),
        )
    text = "; ".join(dict.fromkeys(build.text for build in found))  # artifacts may be of several commits
    return replace(unknown, outcome=CheckOutcome.PASS, text=text, evidence=tuple(builds))
