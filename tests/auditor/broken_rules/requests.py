# SPDX-License-Identifier: Apache-2.0
"""The rows for the rules that refuse a request."""

from collections.abc import Callable
from typing import Any, Final

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.statements.notes import Evidence, RequestNotes
from tests.auditor.broken_rules.rows import Incomplete, OnlyCoordinator, Repeats, Unreplayable, Violation
from tests.harness.documents import DAY, HOUR, START, names, need, rule, sign, signer, subject
from tests.harness.in_memory_org import POLICY, SETTINGS, InMemoryOrg
from tests.harness.publishers import PYPI, with_targets
from tests.kernel.results import FOREIGN
from tests.rules.delivery_helpers import IMAGE_TARGET

Step = Callable[[InMemoryOrg], object]

UNKNOWN: Final[dict[str, Any]] = {"future_field": 1}
OTHER_FILES: Final = (subject(content=b"other"),)
ONE_EMERGENCY: Final = {"notes": replace(SETTINGS, break_glass_per_quarter=1).to_json()}
_ONLY_A_PHONE_CAN_APPROVE: Final = {
    "signers": (signer("alice", "engineering"), signer("pia/phone", "product")),
    "rules": (rule("release", (need("engineering"), need("product")), "engineering", requester_counts=True),),
}


def request_after(*steps: Step, by: str = "rita", **changes: Any) -> Callable[[InMemoryOrg], Envelope]:
    """Return a story that takes these steps, and then signs a request."""

    def story(org: InMemoryOrg) -> Envelope:
        for step in steps:
            step(org)
        org.wait(HOUR)
        return sign(org.draft(by, **changes), by)

    return story


def release_rule(**changes: Any) -> dict[str, Any]:
    return {"rules": (replace(POLICY.rules[0], **changes), *POLICY.rules[1:])}


def _notes(**changes: Any) -> dict[str, Any]:
    return RequestNotes(**{"deadline": START + DAY, **changes}).to_json()


def _with_files(*paths: str) -> Callable[[InMemoryOrg], Envelope]:
    return request_after(artifacts=tuple(map(subject, paths)))


def _with_long_file_list(count: int) -> Callable[[InMemoryOrg], Envelope]:
    return _with_files(*(f"{number}/{'x' * 200}" for number in range(count)))


def _release(org: InMemoryOrg) -> None:
    org.release()


def _revoke(org: InMemoryOrg) -> None:
    org.release(action="revoke")


def _hold(org: InMemoryOrg) -> None:
    org.release(action="hold")


def _break_glass(org: InMemoryOrg) -> None:
    org.release(action="break-glass")


def block_security(org: InMemoryOrg) -> None:
    org.block("carol", "alice bob")
    org.block("dan", "alice bob")


def _under_earlier_policy(org: InMemoryOrg) -> Envelope:
    draft = org.draft()
    org.change()
    return sign(draft, "rita")


_EVIDENCE: Final = tuple(Evidence(name=str(number), attachment=FOREIGN) for number in range(33))

ROWS: Final = (
    Unreplayable("_current_state: log.empty", request_after(), is_first=True, error="log.policy"),
    Violation("submit: statement.too_large", _with_long_file_list(1000)),
    Violation("check_statement: statement.too_large files", _with_long_file_list(870)),
    Violation("check_statement: statement.time", request_after(signed_at=START + 2 * HOUR)),
    Unreplayable("submit: statement.policy", _under_earlier_policy, error="ceremony.chain"),
    Unreplayable(
        "_admit_request: statement.policy",
        _under_earlier_policy,
        earlier_answer="statement.policy",
        error="ceremony.chain",
    ),
    Unreplayable(
        "submit: request.expired", request_after(signed_at=START - DAY, expires=START), error="log.ceremony"
    ),
    OnlyCoordinator("check_size_quota: request.quota size", "The quota bounds what loading a version costs."),
    Incomplete("check_readable: unreadable #1", request_after(notes=UNKNOWN)),
    Incomplete("check_readable: unreadable #3", request_after(lambda org: org.change_by_newer_version())),
    Repeats("_admit_request: unreadable", same_as="check_readable: unreadable #1"),
    Repeats("check_quota: unreadable", same_as="check_readable: unreadable #3"),
    Repeats("reports_due: unreadable", same_as="check_readable: unreadable #3"),
    # Who may request what.
    Violation("_check_allowed: request.no_rule", request_after(product="gizmo")),
    Violation(
        "_check_allowed: request.not_allowed",
        request_after(by="alice"),
        policy=release_rule(requesters=names("managers")),
    ),
    Violation("_check_allowed: request.not_allowed waiver", request_after(waivers=names("scan"))),
    Violation(
        "_check_requesters: request.not_allowed blocked",
        request_after(lambda org: org.block("rita", "rita"), by="ci", on_behalf_of="rita"),
    ),
    Violation("_check_reachable: request.invalid", request_after(by="ci")),
    Violation("_check_reachable: request.unreachable", request_after(block_security)),
    Violation(
        "_check_reachable: request.unreachable revoke",
        request_after(_release, block_security, action="revoke"),
    ),
    Violation(
        "_check_reachable: request.unreachable unreviewed",
        request_after(by="alice"),
        policy=_ONLY_A_PHONE_CAN_APPROVE,
    ),
    # Deadlines.
    Violation("check_request_in_time: policy.expired", request_after(), policy={"expires": START + HOUR}),
    Violation("check_request_in_time: request.expired", request_after(notes=_notes(deadline=START))),
    Violation(
        "check_request_in_time: request.deadline", request_after(notes=_notes(deadline=START + 8 * DAY))
    ),
    Violation(
        "check_deliverable_by: request.deadline delivery",
        request_after(expires=START + 60 * DAY, notes=_notes(deadline=START + 31 * DAY)),
        policy=with_targets(PYPI),
    ),
    # Files.
    Violation("check_names: request.file_name duplicate", _with_files("a", "A")),
    Violation("_check_part: request.file_name unicode", _with_files("notes-\U000323b0.txt")),
    Violation("_check_part: request.file_name character", _with_files("a;b")),
    Violation("_check_part: request.file_name ends", _with_files(".hidden")),
    Violation("_check_part: request.file_name not_portable", _with_files("nul.txt")),
    Violation(
        "check_target_files: request.target_files #1", request_after(), policy=with_targets(IMAGE_TARGET)
    ),
    Violation("check_target_files: request.target_files #2", _with_files("a"), policy=with_targets(PYPI)),
    # Limits.
    Violation("_admit_request: request.too_large evidence", request_after(notes=_notes(evidence=_EVIDENCE))),
    Violation(
        "_admit_request: request.too_large", request_after(), limits={"rules.admission.MAX_QUORUM_BYTES": 1}
    ),
    Violation(
        "_admit_request: request.quota revocations",
        request_after(_release, action="revoke"),
        limits={"replay.log_state.MAX_REVOCATION_BYTES_PER_POLICY": 1},
    ),
    Violation(
        "_admit_request: status.full request",
        request_after(),
        limits={"replay.log_state.MAX_STATUS_BYTES": dict.fromkeys(Action, 1)},
    ),
    Violation("_check_open_requests: request.open_exists", request_after(InMemoryOrg.submit_request)),
    Violation(
        "_check_open_requests: request.quota open_requests",
        request_after(InMemoryOrg.submit_request, version="2"),
        limits={"rules.admission.MAX_OPEN_REQUESTS_PER_KEY": 1},
    ),
    Violation(
        "_check_open_requests: request.quota failed_requests",
        request_after(lambda org: org.cancel(org.submit_request(), "rita")),
        limits={"rules.admission.MAX_FAILURES_PER_DAY": 1},
    ),
    Violation(
        "_check_open_requests: request.no_witness",
        request_after(lambda org: org.release(witness=""), version="2"),
        limits={"rules.admission.MAX_UNWITNESSED_COMMITS": 1},
    ),
    # Conflicts with what was decided earlier.
    Violation(
        "check_version: request.version_used letter_case",
        request_after(lambda org: org.release("1.0-rc"), version="1.0-RC"),
    ),
    Violation("check_vetoes: request.vetoes", request_after(InMemoryOrg.veto, notes=None)),
    Violation("check_not_held: release.held", request_after(_release, _hold)),
    Violation("_check_release: request.mismatch lifts", request_after(lifts=frozenset({FOREIGN}))),
    Violation("_check_release: release.revoked", request_after(_release, _revoke)),
    Violation("_check_release: request.already_approved #1", request_after(_release, action="break-glass")),
    Violation("_check_release: request.already_approved #2", request_after(_release)),
    Violation(
        "_check_release: request.version_used other_files", request_after(_release, artifacts=OTHER_FILES)
    ),
    Violation("_check_revocation: release.unknown", request_after(action="revoke")),
    Violation(
        "_check_revocation: request.mismatch files",
        request_after(_release, action="revoke", artifacts=OTHER_FILES),
    ),
    Violation(
        "_check_revocation: request.repeated revocation", request_after(_release, _revoke, action="revoke")
    ),
    Violation(
        "_check_hold_quota: request.repeated hold", request_after(_release, _hold, _hold, action="hold")
    ),
    # Emergencies.
    Violation(
        "check_available: break_glass.report_due",
        request_after(_break_glass, lambda org: org.wait(3 * DAY), action="break-glass", version="2"),
    ),
    Violation(
        "check_quota: break_glass.quota",
        request_after(_break_glass, action="break-glass", version="2"),
        policy=ONE_EMERGENCY,
    ),
    Violation(
        "check_link: request.mismatch link",
        request_after(action="break-glass", notes=_notes(escalates=FOREIGN)),
    ),
)
