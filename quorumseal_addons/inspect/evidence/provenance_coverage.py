# SPDX-License-Identifier: Apache-2.0
"""Checks that verified build provenance covers every artifact of a release.

Provenance is the only kind of evidence that can produce a verified finding.
"""

import time
from collections.abc import Sequence

from quorumseal.addon_api.inspectors import InspectionInput
from quorumseal.record.findings import Finding
from quorumseal.record.severity import Severity
from quorumseal_addons.inspect.evidence.checks import Artifacts
from quorumseal_addons.inspect.evidence.provenance import (
    ProvenanceError,
    UnverifiableError,
    VerifiedProvenance,
    select_builds,
    verify_provenance,
)
from quorumseal_addons.inspect.findings import critical, warning


def evaluate_provenance(
    inputs: InspectionInput, signed: Sequence[bytes], artifacts: Artifacts, *, until: float
) -> Finding:
    """Verify the signed provenance files, and summarize the result in one finding.

    If every artifact is covered, the finding is marked as verified and quotes the commits that were built.
    Otherwise, it is critical if any provenance is invalid or contradicts the request, and a warning if not.
    Nothing is verified if the policy names no source repository.
    """
    if inputs.source is None:
        says = "Build provenance was not verified because the policy names no source for this product"
        return Finding(code="provenance-unverified", mark=Severity.UNKNOWN, says=says)
    digests = frozenset[str]().union(*artifacts.values())
    builds, errors = list[VerifiedProvenance](), list[ProvenanceError]()
    for data in signed:
        if time.monotonic() > until:
            errors.append(UnverifiableError("verifying all the provenance files took too long"))
            break
        try:
            builds += select_builds(
                verify_provenance(data, digests, inputs.source), inputs.version, inputs.job
            )
        except ProvenanceError as error:
            errors.append(error)
    proved = frozenset[str]().union(*(build.about for build in builds))
    without = [name for name, known in artifacts.items() if not known & proved]
    if builds and not without:
        text = "; ".join(dict.fromkeys(build.text for build in builds))  # There can be several commits.
        built = tuple(dict.fromkeys(build.commit for build in builds))
        return Finding(code="provenance", mark=Severity.PROVED, says=f"The release was {text}", quotes=built)
    if failed := [str(error) for error in errors if not isinstance(error, UnverifiableError)]:
        return critical("provenance-failed", "The build provenance is invalid for this release", failed)
    says = "No verified provenance shows where the release files were built"
    return warning("provenance-unverified", says, [*map(str, errors), *without])
