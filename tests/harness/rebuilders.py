# SPDX-License-Identifier: Apache-2.0
"""An organization whose release rule needs a rebuilder, and the findings about compiled files."""

from typing import Any, Final

from quorumseal.kernel.policy import Rule
from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import NOT_INSPECTED, REBUILT, SAME_BYTES, Finding, claim, unchecked
from tests.harness.documents import names, need, rule, signer, subject
from tests.harness.findings import org_with_findings
from tests.harness.in_memory_org import POLICY, QUORUM, REQUESTER_ROLES, ROLES, InMemoryOrg

BINARY: Final = unchecked(NOT_INSPECTED, "Changed binaries", ["linux"])
MATCHING_BUILD: Final = claim(REBUILT, "An independent build matches the request")
LOCAL_COPIES: Final = claim(SAME_BYTES, "The local copies match")
PROGRAMS: Final = (subject("linux", b"1"), subject("macos", b"2"))
OTHER_PROGRAMS: Final = (subject("linux", b"hostile"), subject("macos", b"2"))


def org_with_rebuilders(needed: int = 1, builders: str = "", **changes: Any) -> InMemoryOrg:
    """Return an organization whose role builders has the machines left and right, and these people."""
    machines = [signer(name, "builders", machine=True) for name in ("left", "right")]
    people = [signer(name, f"builders {REQUESTER_ROLES}") for name in builders.split()]
    quorum = (*QUORUM, need("builders", needed))
    rules: tuple[Rule, ...] = (
        rule("release", quorum, REQUESTER_ROLES, veto=names("security"), **changes),
        *POLICY.rules[1:],
    )
    return org_with_findings(signers=(*POLICY.signers, *machines, *people), rules=rules)


def approve(org: InMemoryOrg, request: Request, by: str, *findings: Finding) -> Request:
    """Approve a request in any of the signer's roles, with these findings."""
    return org.approve(request, by, f"{ROLES} builders", notes=org.decision_notes(*findings))


def reject_emergency(org: InMemoryOrg) -> None:
    """Approve an emergency, and have the rebuilder "left" reject its ratification."""
    org.release(action="break-glass")
    org.reject(org.submit_request(), "left", "")
