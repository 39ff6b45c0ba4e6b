# SPDX-License-Identifier: Apache-2.0
"""The child process that a review asks: a ``InspectionInput`` on its input, an ``InspectionResult`` on its output."""

import gc
import json
import os
import sys
import time

from quorumseal.addon_api.inspectors import MAX_INSPECTION_SECONDS, InspectionInput, InspectionResult
from quorumseal.proofs.strict_json.document import canonical_json
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.record.findings import Finding, arrange_findings
from quorumseal_addons.inspect.contents.release import compare_release
from quorumseal_addons.inspect.evidence.evaluation import EvidenceEvaluation, judge_evidence
from quorumseal_addons.inspect.findings import alarm, merge_findings
from quorumseal_addons.inspect.sandbox import list_sandbox_findings


def examine(inputs: InspectionInput, *, seconds: float = 0.75 * MAX_INSPECTION_SECONDS) -> InspectionResult:
    """Answer in time, whatever happens: silence would be calmer than an alarm."""
    began = time.monotonic()
    judged, findings = EvidenceEvaluation(), list[Finding]()
    try:
        findings += list_sandbox_findings()
        judged = judge_evidence(inputs, until=began + seconds / 2)
        findings += judged.findings
        findings.extend(compare_release(inputs, judged.packages_with_scripts, until=began + seconds))
    except Exception as error:  # an attacker may think of more than this program does
        findings.append(alarm("not-compared", "Looking into the release failed", [type(error).__name__]))
    return InspectionResult(
        findings=arrange_findings(merge_findings(findings)), checks=judged.passed, failed=judged.failed
    )


def main() -> None:
    gc.disable()  # it would search millions of values again and again, and these have no cycles
    inputs = InspectionInput.read(FieldReader(json.load(sys.stdin.buffer)))
    sys.stdout.buffer.write(canonical_json(examine(inputs).to_json()))
    sys.stdout.buffer.flush()
    os._exit(0)  # freeing everything would take as long as the work


if __name__ == "__main__":
    main()
