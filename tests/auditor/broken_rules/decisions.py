# SPDX-License-Identifier: Apache-2.0
"""The rows for the rules that refuse an approval or a rejection."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.dsse import Envelope
from tests.auditor.broken_rules.requests import UNKNOWN, release_rule
from tests.auditor.broken_rules.rows import Incomplete, Unreplayable, Violation
from tests.auditor.forced_entries import force_rejection
from tests.harness.documents import DAY, MINUTE, approval, need, rejection
from tests.harness.in_memory_org import POLICY, ROLES, InMemoryOrg
from tests.harness.key_shares import with_threshold_keys
from tests.kernel.results import OK

Opening = Callable[[InMemoryOrg], Request]

_MANY_CHECKS: Final = " ".join(f"check{number}" for number in range(500))
_ROOM_FOR_TWO_DECISIONS: Final = {"rules.admission.MAX_CEREMONY_ENTRIES": 5}
_REQUESTERS_NEVER_COUNT: Final = {
    "rules": tuple(replace(rule, requester_counts=False) for rule in POLICY.rules)
}


def _decision(
    sign: Callable[..., Envelope],
    by: str,
    opening: Opening = InMemoryOrg.submit_request,
    after: timedelta = MINUTE,
    **changes: Any,
) -> Callable[[InMemoryOrg], Envelope]:
    """Return a story that opens a request, and then signs a decision without running the timers."""

    def story(org: InMemoryOrg) -> Envelope:
        request = opening(org)
        org.now += after
        return sign(by, request, org.now, ROLES, **changes)

    return story


def _approved_by_alice(org: InMemoryOrg) -> Request:
    return org.approve(org.submit_request(), "alice")


def _rejected_by_bob(org: InMemoryOrg) -> Request:
    return org.reject(org.submit_request(), "bob")


def _with_replaced_approval(org: InMemoryOrg) -> Request:
    request = org.approve(org.submit_request(), "carol")
    org.block("carol", "carol")
    return org.approve(request, "dan")


def called_off_emergency(org: InMemoryOrg) -> Request:
    """Cancel a regular request, and leave its emergency open."""
    regular = org.submit_request()
    emergency = org.escalate(regular)
    force_rejection(org, regular, "rita")
    org.force("abort", {"ending": "cancelled"}, regular)
    return emergency


def _logged_approval(org: InMemoryOrg) -> Envelope:
    envelope = approval("alice", org.submit_request(), org.now, ROLES)
    org.submit(envelope)
    return envelope


def _blocked_approver(org: InMemoryOrg) -> Request:
    org.block("carol", "carol")
    return org.submit_request()


ROWS: Final = (
    Unreplayable(
        "check_admissible: statement.repeated", _logged_approval, earlier_answer=OK, error="ceremony.chain"
    ),
    Violation("check_statement: key.blocked", _decision(approval, "carol", _blocked_approver)),
    Violation("check_statement: statement.too_large", _decision(approval, "alice", checks=_MANY_CHECKS)),
    # Unreadable notes are allowed in a rejection, but they still count toward its size.
    Violation(
        "check_statement: statement.too_large",
        _decision(rejection, "bob", notes={"future_field": "x" * 100_000}),
    ),
    Incomplete(
        "check_readable: unreadable #2",
        _decision(approval, "alice", lambda org: org.force_request(notes=UNKNOWN)),
    ),
    Violation("check_approval_in_time: ceremony.expired", _decision(approval, "alice", after=3 * DAY)),
    Unreplayable(
        "check_not_expired: ceremony.expired",
        _decision(rejection, "bob", after=7 * DAY),
        error="log.ceremony",
    ),
    # Who may decide.
    Violation("_admit_approval: decision.final", _decision(approval, "bob", _rejected_by_bob)),
    Violation("_admit_approval: decision.unreviewed", _decision(approval, "bob/phone")),
    Violation(
        "_admit_approval: statement.passkey threshold_key",
        _decision(approval, "bob/phone", _approved_by_alice),
        policy=with_threshold_keys(widget="bob dan"),
    ),
    Violation("_check_meets_requirement: decision.not_allowed no_role", _decision(approval, "ci")),
    Violation(
        "_check_meets_requirement: decision.not_allowed requester",
        _decision(approval, "dan", lambda org: org.submit_request("dan")),
    ),
    Violation(
        "_check_meets_requirement: decision.checks",
        _decision(approval, "carol"),
        policy=release_rule(quorum=(need("engineering"), need("security", 1, "scan"))),
    ),
    Violation("_admit_rejection: decision.final", _decision(rejection, "bob", _rejected_by_bob)),
    Violation("_admit_rejection: decision.not_allowed no_role", _decision(rejection, "ci")),
    # Room in the ceremony.
    Violation(
        "_check_room_for_approval: decision.repeated", _decision(approval, "alice", _approved_by_alice)
    ),
    Violation(
        "_check_room_for_approval: ceremony.full",
        _decision(approval, "bob", _approved_by_alice),
        limits={"rules.admission.MAX_SPARE_DECISIONS": 1},
    ),
    Violation(
        "_check_room_for_approval: ceremony.full bundle_size",
        _decision(approval, "alice", _with_replaced_approval),
        limits=_ROOM_FOR_TWO_DECISIONS,
    ),
    Violation(
        "_admit_rejection: ceremony.full bundle_size",
        _decision(rejection, "bob"),
        limits=_ROOM_FOR_TWO_DECISIONS,
    ),
    # Emergencies.
    Unreplayable(
        "check_approving_key: statement.passkey",
        _decision(approval, "bob/phone", lambda org: org.submit_request(action="break-glass")),
        earlier_answer="statement.passkey",
        error="statement.passkey",
    ),
    Violation("check_approver: break_glass.called_off", _decision(approval, "carol", called_off_emergency)),
    Violation(
        "check_approver: decision.final",
        _decision(approval, "bob", lambda org: org.escalate(_rejected_by_bob(org), "rita")),
    ),
    Violation(
        "check_approver: decision.not_allowed requester",
        _decision(approval, "bob", lambda org: org.escalate(org.submit_request("bob"), "rita")),
        policy=_REQUESTERS_NEVER_COUNT,
    ),
)
