# SPDX-License-Identifier: Apache-2.0
"""Whether verified provenance covers every artifact.  Nothing else about evidence is ever proved."""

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
from quorumseal_addons.inspect.findings import alarm, warning


def judge_provenance(
    inputs: InspectionInput, signed: Sequence[bytes], artifacts: Artifacts, *, until: float
) -> Finding:
    """A proof quotes the commits that were built."""
    if inputs.source is None:
        says = "Provenance was not verified: the policy names no source for this product"
        return Finding(code="provenance-unverified", mark=Severity.UNKNOWN, says=says)
    digests = frozenset[str]().union(*artifacts.values())
    builds, errors = list[VerifiedProvenance](), list[ProvenanceError]()
    for data in signed:
        if time.monotonic() > until:
            errors.append(UnverifiableError("verifying it all takes too much time"))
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
        text = "; ".join(dict.fromkeys(build.text for build in builds))  # artifacts may be of several commits
        built = tuple(dict.fromkeys(build.commit for build in builds))
        return Finding(code="provenance", mark=Severity.PROVED, says=f"It was {text}", quotes=built)
    if failed := [str(error) for error in errors if not isinstance(error, UnverifiableError)]:
        return alarm("provenance-failed", "Its provenance does not hold", failed)
    return warning("provenance-unverified", "Nothing proves who built it", [*map(str, errors), *without])
