# SPDX-License-Identifier: Apache-2.0
"""The entry point of the child process that inspects a release during a review.

The process reads an ``InspectionInput`` from standard input and writes an ``InspectionResult`` to standard
output, both as JSON.
"""

import gc
import json
import os
import sys
import time

from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.parser_and_writer import canonical_json
from quorumseal.record.finding_types import Finding, critical
from signer_agent.inspection.contents.release_comparison import compare_release
from signer_agent.inspection.evidence.evaluation import evaluate_evidence
from signer_agent.inspection.findings import summarize_findings
from signer_agent.inspection.inspector_runner import (
    INSPECTED_CHECKS,
    MAX_INSPECTION_SECONDS,
    InspectionInput,
    InspectionResult,
    extra_seconds_for,
)
from signer_agent.inspection.sandbox import list_sandbox_findings
from signer_agent.inspection.sbom.comparison import evaluate_sboms


def examine(inputs: InspectionInput, *, seconds: float = MAX_INSPECTION_SECONDS) -> InspectionResult:
    """Evaluate the evidence and compare the artifacts with the previous release, within ``seconds``.

    An unexpected exception becomes a critical finding, so that a crash cannot make a release look harmless.
    """
    started = time.monotonic()
    passed = frozenset[str]()
    findings = list[Finding]()

    try:
        findings += list_sandbox_findings()
        sboms = evaluate_sboms(inputs, until=started + seconds / 4)
        findings += sboms.findings

        evaluation = evaluate_evidence(inputs, until=started + seconds / 2, has_sbom=bool(sboms.checks))
        findings += evaluation.findings
        passed = sboms.checks | evaluation.checks

        findings.extend(compare_release(inputs, until=started + seconds))
    except Exception as error:  # A malicious release may cause errors that we did not anticipate.
        findings.append(critical("not-compared", "Inspection failed with an error", [type(error).__name__]))

    arranged = summarize_findings(findings)
    failed = INSPECTED_CHECKS - passed
    return InspectionResult(findings=arranged, checks=passed, failed=failed)


def main() -> None:
    """Run one inspection and exit."""
    # The collector would repeatedly scan objects that have no reference cycles. Disabling it saves about 30%
    # of the CPU time for a large report.
    gc.disable()

    inputs = InspectionInput.read(FieldReader(json.load(sys.stdin.buffer)))
    # Stop well before the parent's deadline, so that the findings up to that point are not lost.
    seconds = 0.75 * (MAX_INSPECTION_SECONDS + extra_seconds_for(inputs))
    result = examine(inputs, seconds=seconds)

    sys.stdout.buffer.write(canonical_json(result.to_json()))
    sys.stdout.buffer.flush()
    os._exit(0)  # Skipping the interpreter's cleanup saves 13% of the CPU time of a small inspection.


if __name__ == "__main__":
    main()
